// A search of an event stream (docs/format.md §54), which this browser makes itself.
import { ProofError, bytesOf, rawOf } from '../verifier/bytes.js';
import { MAX_BATCH, spellTime } from '../verifier/eventbatch.js';
import { linesOf } from '../verifier/eventgzip.js';
import { NOT_PROVEN, Search, describeSearch } from '../verifier/events.js';
import { leavesOf } from '../verifier/range.js';
import { ApiError, ask, asciiJSON } from './lib/api.js';
import { provenErasure } from './lib/erased.js';
import { absentStream, describeDates, spanOf, unsearchedView, withDefaultDates } from './lib/eventspan.js';
import { histogram } from './lib/histogram.js';
import { button, growing, ifAllowed, query, start } from './lib/page.js';
import { $, fill, foreign, h, link, number, recordLink, recordTime, table, time, utf8, visible, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

/** @import { Elsewhere, Match, Query } from '../verifier/events.js' */
/** @typedef {Awaited<ReturnType<typeof openVault>> & { name: string }} Vault */
/** @typedef {{ key: Uint8Array, seq: number, n: number, value: string, size: number, type?: string, enc: string | undefined, op: undefined }} Version */
/** @typedef {Match & { seq: number }} Found */

const keptBytes = 100e6; // of matches, in a tab
const shownLength = 4000; // characters of an event
const atOnce = 6; // requests

/** @param {string} line raw */
const textOfLine = (line) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesOf(line));

/**
 * @param {Vault} vault
 * @returns {Promise<{ name: string, time?: string, subject?: string, class?: string, last_arrival?: string }[]>}
 */
async function saidStreams(vault) {
  const answer = await ifAllowed(ask('List of streams', ['--vault', vault.name, 'events', 'list'], `/events/${vault.name}`));
  return (await answer?.json())?.streams ?? [];
}

/**
 * Returns the server's count of the events in other hours that may belong to those of a query, or null.
 * @param {Vault} vault
 * @param {Query} asked
 * @returns {Promise<Elsewhere | null>}
 */
async function saidElsewhere(vault, { stream, from, before }) {
  const more = { 'Graven-Census': asciiJSON({ stream, from, before }) };
  const answer = await ask('Count of other hours', null, `/events/${vault.name}`, undefined, { more }).catch((error) => (error instanceof ApiError ? null : Promise.reject(error)));
  const said = (await answer?.json())?.elsewhere;
  return ['untimed', 'unsure', 'zoneless', 'unexamined'].every((name) => Number.isSafeInteger(said?.[name])) ? said : null;
}

/**
 * Yields the batches of a search, a few at a time.
 * @param {Vault} vault
 * @param {Search} search
 * @param {number} at
 * @returns {AsyncGenerator<Version[]>}
 */
async function* batches(vault, search, at) {
  for (let from = utf8(search.keys.from), more = true; more; ) {
    const page = await vault.list({ ...search.keys, from, limit: 1000, at });
    if (leavesOf.get(page.entries).length !== page.entries.length) throw new ProofError('proof', 'A batch of events of these hours was deleted.');
    for (let i = 0; i < page.entries.length; i += atOnce) yield page.entries.slice(i, i + atOnce);
    if ((more = page.more)) from = Uint8Array.of(...page.entries.at(-1).key, 0);
  }
}

/**
 * Reads and filters all batches of a search.
 * @param {Vault} vault
 * @param {Search} search
 * @param {number} at
 */
async function run(vault, search, at) {
  /** @type {{ found: Found[], complete: boolean, seconds: Map<number, number>, disposed: boolean }} */
  const result = { found: [], complete: true, seconds: new Map(), disposed: false };
  const read = async (/** @type {Version} */ version) => {
    if (version.size > MAX_BATCH + 72) return ''; // which is no batch
    return vault.value(version).then(rawOf, async (error) => {
      if (!error.erased) throw error;
      if ((await provenErasure(vault, version, error.erased)).disposed) result.disposed = true;
      return null;
    });
  };
  let kept = 0;
  for await (const versions of batches(vault, search, at)) {
    const values = await Promise.all(versions.map(read));
    for (const [i, version] of versions.entries()) {
      const batch = { ...version, key: rawOf(version.key) };
      for (const match of search.scan(batch, await linesOf(batch, values[i]))) {
        const second = Number(match.time / 1_000_000_000n);
        result.seconds.set(second, (result.seconds.get(second) ?? 0) + 1);
        result.complete &&= (kept += match.line.length + 100) <= keptBytes;
        if (result.complete) result.found.push({ line: rawOf(bytesOf(match.line)), time: match.time, seq: version.seq }); // a slice would keep its batch
      }
    }
    fill($('progress'), `Read ${number(search.tally.events)} events so far.`);
  }
  fill($('progress'));
  return result;
}

/**
 * @param {string} name
 * @param {BlobPart[]} parts
 */
function save(name, parts) {
  const href = URL.createObjectURL(new Blob(parts, { type: 'application/octet-stream' }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/**
 * A row as graven events search -o csv writes it. No cell is a formula.
 * @param {Found} match
 */
function csvRow({ line, time: nanos, seq }) {
  const cell = /^'*[=+\-@\t\r]/.test(line) ? `'${line}` : line;
  return bytesOf(`${spellTime(nanos).replace(/\.?0*Z$/, 'Z')},${seq},${/[,"\r;\t]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell}\r\n`);
}

/**
 * @param {Vault} vault
 * @param {Query} asked
 * @param {number} at
 * @param {Found[] | null} found null if they are too many
 */
function downloads(vault, asked, at, found) {
  const path = `/packages/${vault.name}?${new URLSearchParams({ events: asciiJSON(asked), seq: String(at) })}`;
  return [
    h('p', {},
      found && button('Save as JSON Lines', () => save(`${asked.stream}.jsonl`, found.map(({ line }) => bytesOf(`${line}\n`)))),
      found && button('Save as CSV', () => save(`${asked.stream}.csv`, ['time,record,event\r\n', ...found.map(csvRow)])),
      button('Save the proof', async () => save(`${asked.stream}-proof.tar`, [await (await ask('Proof of the search', null, path)).blob()]))),
    h('p', { class: 'quiet' }, 'The proof contains all events of these hours, and requires the audit role. Unpack it, and check it with its index.html or with graven verify.'),
  ];
}

/** @param {Found[]} found */
function* rowsOf(found) {
  for (const { line, time: nanos, seq } of found) {
    const text = textOfLine(line.slice(0, shownLength)) + (line.length > shownLength ? '…' : '');
    yield [time(spellTime(nanos)), recordLink(seq), h('code', { class: 'event' }, h('bdi', { dir: 'ltr' }, visible(text)))];
  }
}

/** @returns {Query} what the form asks for */
function queryOfForm() {
  const where = [query.where, query.and].filter(Boolean);
  const asked = { stream: query.stream, where, text: [query.text].filter(Boolean), from: query.from ? recordTime(query.from) : undefined, before: query.before ? recordTime(query.before) : undefined };
  try {
    new Search({ ...asked, from: undefined, before: undefined });
    if (asked.from && asked.before && asked.from >= asked.before) throw new Error('it ends before it begins');
  } catch (error) { // a mistake in the form is no alarm
    throw new Error(`The search cannot be made: ${/** @type {Error} */ (error).message}.`, { cause: error });
  }
  return asked;
}

start(async () => {
  const vault = /** @type {Vault} */ (await openVault());
  const streams = await saidStreams(vault);
  fill($('streams'), streams.map(({ name }) => h('option', { value: name })));
  if (!query.stream) {
    const rows = streams.map((s) => [link('events', { stream: s.name }, foreign(s.name)), foreign(s.time ?? 'automatic'), foreign(s.subject ?? ''), foreign(s.class ?? ''), foreign(s.last_arrival?.slice(0, 19).replace('T', ' ') ?? '')]);
    fill($('result'), h('h2', {}, 'Streams ', word()), table('Streams', ['Stream', 'Time field', 'Data subject', 'Class', 'Last arrival (UTC)'], rows));
    return;
  }
  const [chosen, at] = [queryOfForm(), vault.size - 1];
  const span = await spanOf(vault, chosen.stream, at);
  if (!span) {
    fill($('result'), absentStream(chosen.stream, streams.some(({ name }) => name === chosen.stream)));
    return;
  }
  const asked = withDefaultDates(chosen, span);
  const search = new Search(asked);
  const unsearched = unsearchedView(search, span, asked !== chosen);
  const { found, complete, seconds, disposed } = await run(vault, search, at);
  const [first, ...more] = search.proven(at, await saidElsewhere(vault, asked));
  const rows = h('div', {});
  await growing(rows, 'Events', ['Time', 'Record', 'Event'], rowsOf(found), 50);
  fill($('result'),
    h('h2', {}, `${number(search.tally.matches)} ${search.tally.matches === 1 ? 'match' : 'matches'} among `, foreign(describeSearch(asked))),
    h('p', { class: more.length > 0 || asked !== chosen ? 'doubt' : 'good', id: 'proven' }, '✓ ', describeDates(asked, Boolean(unsearched)), ' ', first, more.map((sentence) => ` ${sentence}`),
      disposed && [' That the disposed blocks held these batches is ', word(), ' here; the saved proof shows it.']),
    unsearched,
    h('p', { class: 'quiet' }, `Not proven: ${NOT_PROVEN}`),
    seconds.size > 0 && histogram(seconds),
    !complete && h('p', { class: 'problem' }, `Only the first ${number(found.length)} matches fit in this page. Narrow the search, save the proof, or use graven events search.`),
    downloads(vault, asked, at, complete ? found : null), rows);
});
