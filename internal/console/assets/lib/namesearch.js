// The search by name, author and date. The server finds the versions, and this browser verifies those that it shows.
import { ProofError } from '../../verifier/index.js';
import { actorView, markIf, writersOf } from './author.js';
import { offerCSV } from './csv.js';
import { button, query } from './page.js';
import { dayRange } from './parameters.js';
import { $, fill, foreign, formatKey, h, keyLink, number, parseKey, quiet, recordLink, row, size, table, time, word } from './show.js';
import { legend, marks } from './status.js';
import { plainSize } from './value.js';
import { changeOf, provenVersion, requireFolder, saidPage, versionListing } from './versions.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {import('./versions.js').SaidVersion} SaidVersion */

const shownRows = 25;

export const asksByName = () => ['name', 'actor', 'first', 'last', 'prefix', 'status'].some((field) => field in query);

/** @param {SaidVersion} hit */
const lie = ({ key, seq }) => new ProofError('proof', `The server's report of ${formatKey(key)} in record ${seq} contradicts the log.`);

/**
 * The proven version of a hit, if the access token gets a proof.
 * @param {Vault} vault @param {SaidVersion} hit @param {number} at The record that the search is about.
 */
async function prove(vault, hit, at) {
  const now = hit.newest ? await provenVersion(vault, hit.key) : undefined;
  const current = now && (now.version?.seq ?? 0) <= at; // else it was written again during the search
  const proven = current ? now : await provenVersion(vault, hit.key, hit.seq);
  if (proven && proven.version?.seq !== hit.seq) throw lie(hit);
  return { version: proven?.version, current };
}

/** @param {Vault} vault @param {SaidVersion[]} hits @param {number} at */
async function verifiedRows(vault, hits, at) {
  const outside = hits.find(({ seq }) => !Number.isSafeInteger(seq) || seq < 1 || seq > at);
  if (outside) throw lie(outside);
  const [writers, proofs] = await Promise.all([writersOf(vault, hits), Promise.all(hits.map((hit) => prove(vault, hit, at)))]);
  return hits.map((hit, i) => {
    const [writer = { ...hit, said: true }, { version, current }] = [writers[i], proofs[i]];
    if (writer.actor !== hit.actor || Date.parse(writer.time) !== Date.parse(hit.time)) throw lie(hit);
    const shown = version ?? hit;
    const marked = shown.live ? marks(hit.status) : [];
    const cells = [
      [keyLink(hit.key, current ? undefined : hit.seq), marked], [changeOf(shown), markIf(!version)], time(writer.time), actorView(writer),
      shown.live && size(plainSize(shown)), [number(shown.n), current && quiet(' (newest)')], writer.said ? number(hit.seq) : recordLink(hit.seq),
    ];
    return { row: row(cells), said: Boolean(writer.said), marked: marked.length > 0 };
  });
}

/** Runs the search in the URL. @param {Vault} vault */
export async function searchByName(vault) {
  const at = vault.size - 1;
  const prefix = parseKey(query.prefix ?? '');
  const search = {
    name: query.name, actor: query.actor?.trim(), ...dayRange(query.first, query.last), prefix, history: query.versions !== 'current', seq: at,
    unaccent: true, patterns: true, status: query.status, matter: query.status === 'held' && query.matter,
  };
  /** @type {Awaited<ReturnType<typeof verifiedRows>>} */
  const rows = [];
  /** @type {string | undefined} */
  let cursor;
  const more = async () => {
    fill($('progress'), 'Searching… ', h('progress', { 'aria-label': 'Searching' }));
    const hits = [];
    let page;
    try {
      do {
        page = await saidPage({ ...search, status: search.status || 'any', cursor: page?.cursor ?? cursor, limit: shownRows - hits.length });
        hits.push(...page.versions);
      } while (page.cursor && hits.length < shownRows);
      rows.push(...(await verifiedRows(vault, hits, at)));
    } finally {
      fill($('progress'));
    }
    ({ cursor } = page);
    if (rows.length === 0) await requireFolder(prefix);
    const said = rows.some((it) => it.said);
    const current = [search.name?.trim() && ' Only names were searched, not contents.', !search.history && ' Deleted documents and earlier versions were not searched.'].filter(Boolean);
    const within = page.prefix.length > prefix.length && [' Your access token covers only the keys that begin with ', foreign(page.prefix), '.'];
    fill($('summary'), h('h2', {}, cursor ? `The first ${number(rows.length)} matches` : `${number(rows.length)} ${rows.length === 1 ? 'match' : 'matches'}`), rows.length === 0
      ? h('p', { class: 'doubt' }, h('strong', {}, 'Not verified by this browser.'), ' The server reports that nothing matches.', current, within)
      : h('p', {}, said ? 'This browser verified what is not marked. Your access token gets no authors, and no proofs of times.' : '✓ Each match below is verified, with its time and author.',
        ' The server did the search. That it omits no match is ', word(), '.', current, within, rows.some((it) => it.marked) && [' ', legend()]));
    fill($('hits'), rows.length > 0 && table('Matches', ['Document', 'Change', ['Time', markIf(said)], ['Author', markIf(said)], 'Size', 'Version', 'Record'], rows.map((it) => it.row)),
      cursor && h('p', {}, button('More', async () => {
        await more();
        /** @type {HTMLElement | null | undefined} */ ($('hits')?.querySelector('p > button') ?? $('hits')?.firstChild)?.focus();
      })));
  };
  await more();
  if (rows.length > 0) offerCSV(() => versionListing('search', search));
}
