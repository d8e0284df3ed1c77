// Reports from a read ledger, whose keys and events docs/format.md has in section 20.
import { idOf } from '../verifier/index.js';
import { ask, listVaults } from './lib/api.js';
import { deriveFrom, reveal } from './lib/forms.js';
import { growing, ifAllowed, query, start } from './lib/page.js';
import { methodText, requestText } from './lib/readtext.js';
import { $, fill, foreign, formatKey, fromBase64, h, keyLink, link, number, parseKey, recordLink, textOf, time, utf8, word } from './lib/show.js';
import { origins } from './lib/trusted.js';
import { openVault } from './lib/vault.js';

const FAILED = utf8('elsewhere');

const under = (folder, bytes) => new Uint8Array([...utf8(folder), ...bytes]);

/** The keys of the read ledger whose histories are a report. */
function keysOf(report, of) {
  if (report === 'refused' || report === 'gap') return [utf8(report)];
  if (of.length === 0) throw new Error('Enter a key or a reader for this report.');
  if (report === 'actor') return [under('actor/', of)];
  const ranges = Array.from({ length: Math.min(of.length, 1018) + 1 }, (_, n) => under('range/', of.subarray(0, n)));
  return [of.length > 1020 ? utf8(`long/${idOf(of).slice(7)}`) : under('key/', of), ...ranges, utf8('log'), FAILED];
}

/** Whether a failed request that named no key may have shown data. internal/server/reads/shown.go has the same rule. */
function mayShowAnyKey({ count, how, query: asked = '' }) {
  const [, route] = asked.split('/');
  const otherPath = asked.startsWith('/') && route !== 'sql' && !route.includes('%');
  const mayBeSQLProof = how === 'GET' && !otherPath;
  return count > 0 || mayBeSQLProof;
}

function what(event) {
  const named = (name) => (event[`${name}64`] ? fromBase64(event[`${name}64`]) : event[name] !== undefined && utf8(event[name]));
  if (event.answers) return [`up to ${number(event.answers)} reads may be unrecorded, starting at `, time(event.from)];
  if (event.self) return 'the read ledger';
  if (named('key')) return keyLink(named('key'));
  if (named('prefix')) return named('prefix').length > 0 ? ['keys with the prefix ', foreign(named('prefix'))] : 'all keys';
  return event.query ? h('span', { title: event.query }, foreign(requestText(event.how, event.query))) : 'the log';
}

/** The events under some keys, the newest first. */
async function* events(ledger, keys) {
  const at = ledger.size - 1;
  const histories = await Promise.all(keys.map(async (key) => {
    const versions = ledger.versions(key, at, true);
    return { key, versions, version: (await versions.next()).value };
  }));
  for (let next; ([next] = histories.filter((k) => k.version).sort((a, b) => b.version.seq - a.version.seq)).length > 0; ) {
    const { key, version } = next;
    const { record } = version;
    const event = JSON.parse(textOf(version.bytes ?? (await ledger.value(version))));
    if (key !== FAILED || mayShowAnyKey(event)) yield [recordLink(version.seq, ledger.name), time(record.time), foreign(record.actor), foreign(methodText(event.how ?? '')), what(event), foreign(event.purpose ?? ''), foreign(event.outcome ?? 'answered')];
    next.version = (await next.versions.next()).value;
  }
}

/** Each key below a folder has as many versions as there were reads. */
async function* counts(ledger, report) {
  const prefix = utf8(`${report}/`);
  let from;
  do {
    const { entries } = await ledger.list({ prefix, from, limit: 26 });
    for (const { key, n, seq } of entries.slice(0, 25)) {
      const of = key.subarray(prefix.length);
      yield [link('reads', { report, of: formatKey(of) }, foreign(of)), number(n), recordLink(seq, ledger.name)];
    }
    from = entries[25]?.key;
  } while (from);
}

/** Names the periods that no report covers. */
async function showUnrecorded(ledger) {
  const { unrecorded } = await ask('Periods without records', null, `/policy/${ledger.name}`).then((answer) => answer.json()).catch(() => ({}));
  const periods = unrecorded?.map(({ text }) => h('p', {}, 'The server says that ', foreign(text), '.'));
  fill($('unrecorded'), periods ?? h('p', {}, 'The server did not say whether reads were always recorded, so a report may be incomplete.'));
}

/** Whether the server says that a vault records no reads and has no read ledger. A ledger that this browser has seen must still exist. */
async function recordingIsOff(name) {
  if (origins.get(`${name}.reads`)) return false;
  const { vaults, gap } = await listVaults();
  const names = new Set(vaults.map((v) => v.name));
  if (gap || !names.has(name) || names.has(`${name}.reads`)) return false;
  const answer = await ifAllowed(ask('Vault policy', null, `/policy/${encodeURIComponent(name)}`));
  return Boolean(answer) && !JSON.parse((await answer.json()).document).reads;
}

start(async () => {
  const { vault } = document.body.dataset;
  const form = $('form');
  deriveFrom(form, () => reveal(form.of, !['refused', 'gap'].includes(form.report.value)));
  const ledger = await openVault(`${vault}.reads`).catch(async (error) => {
    if (!error.code && (await recordingIsOff(vault))) return null;
    throw error.code ? error : new Error(`The server shows you no record of the reads of the vault ${vault}. Viewing one requires the audit role for the whole vault. Reads are recorded only after an operator turns recording on (graven policy set --reads strict).`, { cause: error });
  });
  if (!ledger) {
    $('form').hidden = $('source').hidden = true;
    fill($('report'), h('p', { class: 'empty' }, 'This vault does not record reads. ', word(), h('br', {}), 'An operator can turn recording on with ', h('code', {}, `graven --vault ${vault} policy set --reads strict`), '.'));
    return;
  }
  await showUnrecorded(ledger);
  if (!query.report && query.of) form.report.value = (await ledger.key(under('actor/', parseKey(query.of)))).version ? 'actor' : 'key'; // the summary of one name is its report
  const report = query.report || (query.of && form.report.value);
  if (report) {
    await growing($('report'), 'Reads', ['Record', 'Time', 'Reader', 'Method', 'Data requested', 'Purpose', 'Outcome'], events(ledger, keysOf(report, parseKey(query.of ?? ''))));
    return;
  }
  const [readers, keys] = [h('div', {}), h('div', {})];
  fill($('report'), h('div', { class: 'halves' }, h('section', {}, h('h2', {}, 'Readers'), readers), h('section', {}, h('h2', {}, 'Keys requested by name'), keys)));
  await growing(readers, 'Readers', ['Reader', 'Reads', 'Record of latest read'], counts(ledger, 'actor'), 20);
  await growing(keys, 'Keys', ['Key', 'Reads', 'Record of latest read'], counts(ledger, 'key'), 20);
});
