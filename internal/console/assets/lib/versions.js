// Versions of keys: as the server's search reports them, and as proofs show them.
import { ask } from './api.js';
import { keyCell, timeCell } from './csv.js';
import { ifAllowed } from './page.js';
import { queryString } from './parameters.js';
import { formatKey, fromBase64 } from './show.js';
import { Snapshot } from './snapshot.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {import('./snapshot.js').Version} Version */
/** @typedef {import('./parameters.js').Query} Query */
/** @typedef {Version & { newest: boolean, time: string, actor?: string, status?: import('./status.js').Status }} SaidVersion */

/** One page of a search. Nothing in it is verified. @param {Query} search */
export async function saidPage(search) {
  const said = await (await ask('Search by name, author and date', null, `/versions/${document.body.dataset.vault}?${queryString(search)}`)).json();
  /** @type {SaidVersion[]} */
  const versions = said.versions.map((/** @type {any} */ v) => ({
    key: fromBase64(v.key64), seq: Number(v.seq), n: Number(v.n), live: !v.deleted, value: v.value ?? null, size: Number(v.size), type: String(v.type ?? ''),
    newest: Boolean(v.newest), time: String(v.time), actor: v.actor === undefined ? undefined : String(v.actor), status: v.status,
  }));
  const selectsByStatus = search.status && search.status !== 'any';
  if (selectsByStatus && versions.some((v) => !v.status)) throw new Error('The node that answered cannot search by status. Upgrade all nodes of the cluster.');
  if (search.patterns && !said.patterns && /[^\p{L}\p{M}\p{N} ./_]/u.test(`${search.name ?? ''}${search.actor ?? ''}`)) {
    throw new Error('The node that answered can search only for plain words, without wildcards, quotes, apostrophes or dashes. Leave those out, or upgrade all nodes of the cluster.');
  }
  return { versions, prefix: fromBase64(said.prefix64 ?? ''), cursor: /** @type {string | undefined} */ (said.cursor) };
}

/** Refuses a folder that never had a document, where an empty result would look like an answer. @param {Uint8Array} prefix */
export async function requireFolder(prefix) {
  const page = prefix.length > 0 && (await ifAllowed(saidPage({ prefix, deleted: true, limit: 1 })));
  if (page && page.versions.length === 0 && !page.cursor) throw new Error(`The server knows no folder "${formatKey(prefix)}". Check its spelling and its letter case.`);
}

/** All pages of a search, which names its record in `seq`. @param {Query} search */
export async function* saidPages(search) {
  let cursor;
  do {
    const page = await saidPage({ ...search, cursor });
    yield page.versions;
    ({ cursor } = page);
  } while (cursor);
}

/** What a version did to its key. @param {Version} version */
export const changeOf = ({ live, n }) => (!live ? 'deleted' : n === 1 ? 'created' : 'changed');

/** Whether the value of a version still exists today. @param {SaidVersion} version */
function contentOf({ live, status }) {
  if (!live) return null;
  if (!status) return 'unknown';
  if (status.state === 'writtenOff') return 'lost';
  if (status.erased) return 'erased';
  return status.state === 'missing' ? 'missing' : 'kept';
}

/** The whole result of a search, for a CSV file. @param {string} name @param {Query} search @returns {import('./csv.js').Listing} */
export function versionListing(name, search) {
  /** @param {SaidVersion} v */
  const cells = (v) => [
    keyCell(v.key), changeOf(v), timeCell(v.time), v.actor ?? null, { number: v.n }, { number: v.seq }, v.live ? { number: v.size } : null, v.type || null, v.value, contentOf(v),
  ];
  async function* pages() {
    for await (const versions of saidPages({ ...search, status: search.status || 'any' })) yield versions.map(cells);
  }
  return { name, heads: ['key', 'change', 'time (UTC)', 'author', 'version', 'record', 'stored bytes', 'type', 'hash', 'content'], pages: pages(), proven: false };
}

/** @param {Snapshot} snapshot @param {Uint8Array} key */
async function versionIn(snapshot, key) {
  const { entries: [first], file } = await snapshot.list({ prefix: key, limit: 1, deleted: true });
  return { version: first?.key.length === key.length ? first : null, file };
}

/**
 * The proven version of a key after a record, or now. It is undefined if the access token gets no proof of it.
 *
 * A grant for a prefix gets no proof of a key's past, but lists as of a commit. Those of the two commits around the
 * record decide, unless the key was written several times between them.
 * @param {Vault} vault @param {Uint8Array} key @param {number} [at]
 * @returns {Promise<{ version: Version | null, file: string } | undefined>}
 */
export async function provenVersion(vault, key, at) {
  const proven = await ifAllowed(vault.key(key, at));
  const around = !proven && at && (await ifAllowed(Snapshot.around(vault, at, key)));
  if (!around) return proven;
  const after = await versionIn(around[1], key);
  if (!after.version || after.version.seq <= at) return after;
  const before = await versionIn(around[0], key);
  return (before.version?.n ?? 0) === after.version.n - 1 ? before : undefined;
}
