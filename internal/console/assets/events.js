// A search of an event stream (docs/format.md §54), which this browser makes itself.
import { bytesOf, rawOf } from '../verifier/bytes.js';
import { spellTime } from '../verifier/eventbatch.js';
import { stepsOf, unwrapped, withAliases } from '../verifier/eventpages.js';
import { EventLine } from '../verifier/eventlines.js';
import { NOT_PROVEN, describeSearch } from '../verifier/events.js';
import { FullSearch } from '../verifier/eventterms.js';
import { quote } from '../verifier/json.js';
import { ask, asciiJSON } from './lib/api.js';
import { save } from './lib/download.js';
import { prepareForm, queryOfForm } from './lib/eventform.js';
import { Counts, Result } from './lib/eventresult.js';
import { BatchSource } from './lib/eventsource.js';
import { absentStream, describeDates, downTo, spanOf, unsearchedView } from './lib/eventspan.js';
import { histogram } from './lib/histogram.js';
import { rightsIn } from './lib/manage.js';
import { button, growing, query, start } from './lib/page.js';
import { readsAll } from './lib/refusal.js';
import { $, fill, foreign, h, link, number, recordLink, table, time, visible, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

/** @import { Step } from '../verifier/eventpages.js' */
/** @import { Query } from '../verifier/events.js' */
/** @import { Found } from './lib/eventresult.js' */
/** @import { Vault } from './lib/eventsource.js' */
/** @import { Span } from './lib/eventspan.js' */

const shownLength = 4000; // characters of an event
const rowsAtOnce = 50;
const drawEvery = 250; // milliseconds, while a search runs

/** @param {string} line raw */
const textOfLine = (line) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(bytesOf(line));

/**
 * A line of JSON Lines. A possible match is marked as graven events search -o json does, and any other line stays as it is.
 * @param {Found} match
 */
function jsonRow({ line, possible }) {
  if (!possible) return bytesOf(`${line}\n`);
  const members = new EventLine(line).isJSON ? line.replace(/^[ \t\r]*\{[ \t\r]*/, '').trimEnd() : `"line":${rawOf(quote(textOfLine(line)))}}`;
  return bytesOf(`{"@possible":true${members === '}' ? '' : ','}${members}\n`);
}

/**
 * A row as graven events search -o csv writes it. No cell is a formula.
 * @param {Found} match
 * @param {boolean} dated whether it has the column "possible"
 */
function csvRow({ line, time: nanos, possible, seq }, dated) {
  const cell = /^'*[=+\-@\t\r]/.test(line) ? `'${line}` : line;
  return bytesOf(`${spellTime(nanos).replace(/\.?0*Z$/, 'Z')},${seq},${/[,"\r;\t]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell}${dated ? `,${possible}` : ''}\r\n`);
}

/**
 * @param {Vault} vault
 * @param {Query} asked
 * @param {number} at
 * @param {Found[] | null} found null if they are too many
 * @param {boolean} dated whether the search that found them has dates
 */
function downloads(vault, asked, at, found, dated) {
  const folder = `${asked.stream}-proof`;
  const path = `/packages/${vault.name}?${new URLSearchParams({ events: asciiJSON(asked), seq: String(at), zip: 'true', folder })}`;
  return [
    h('p', { class: 'actions' },
      found && button('Save as JSON Lines', () => save(`${asked.stream}.jsonl`, found.map(jsonRow))),
      found && button('Save as CSV', () => save(`${asked.stream}.csv`, [`time,record,event${dated ? ',possible' : ''}\r\n`, ...found.map((match) => csvRow(match, dated))])),
      button('Save the proof', async () => save(`${folder}.zip`, [await (await ask('Proof of the search', null, path)).blob()]))),
    h('p', { class: 'quiet' }, 'The proof also contains the other events of the batches that may have these dates, and requires the audit role. To check it, give the zip file as it is to ', link('verify', {}, 'Verify a file'), ' or to graven verify.'),
  ];
}

/** @param {string} raw */
const eventText = (raw) => h('code', { class: 'event' }, h('bdi', { dir: 'ltr' }, visible(textOfLine(raw.slice(0, shownLength)) + (raw.length > shownLength ? '…' : ''))));

/** @param {Found} match */
const timeCell = ({ time: nanos, possible }) => h('span', {}, time(spellTime(nanos)), possible && [' ', h('mark', { class: 'possible', title: 'Its time is uncertain, and may be outside the dates.' }, 'possible match')]);

/** @param {Found[]} found */
const eventTable = (found) => table('Events', ['Time', 'Record', 'Event'], found.map((match) => [timeCell(match), recordLink(match.seq), eventText(match.line.replace(/\r$/, ''))]));

/** @param {number} n */
const matches = (n) => `${number(n)} ${n === 1 ? 'match' : 'matches'}`;

/** @param {Counts} counts */
async function countsView(counts) {
  function* rows() {
    for (const [value, count] of counts.sorted()) yield [number(count), eventText(value)];
  }
  const list = h('div', {});
  await growing(list, 'Counts', ['Matches', 'Value'], rows(), 20);
  return h('section', { id: 'counts' },
    h('h2', {}, 'Matches by ', foreign(query.count)),
    !counts.complete && h('p', { class: 'problem' }, `Only the first ${number(counts.values.size)} values fit in this page. Narrow the search, or use graven events search --count-by.`),
    list,
    counts.without > 0 && h('p', { id: 'without' }, `Matches without this field: ${number(counts.without)}.`));
}

/** One search, from its first batch for as far as the viewer wants to go. */
class Run {
  /** @type {Step | null} the last one that was read */
  #step = null;
  #ended = false;
  #shown = rowsAtOnce;

  /**
   * @param {Vault} vault
   * @param {number} at
   * @param {Query} chosen
   * @param {Span} span
   */
  constructor(vault, at, chosen, span) {
    this.vault = vault;
    this.at = at;
    this.span = span;
    this.newestFirst = query.order === 'newest';
    this.asked = chosen;
    this.search = new FullSearch(this.asked);
    this.source = new BatchSource(vault, at);
    this.result = new Result(this.newestFirst, query.count ? new Counts(query.count, unwrapped(query.count)) : null);
    /** Counts, and a search of all time, need every hour. */
    this.mayStop = this.newestFirst && !query.count && !query.all;
    this.steps = stepsOf(this.search, this.source, { reverse: this.newestFirst, mayStop: this.mayStop });
  }

  /** Reads until it has the rows to show, or to the end, and shows them. */
  async show() {
    const hasEnough = () => this.mayStop && this.#step?.endsHour && (this.result.found.length >= this.#shown || !this.result.complete);
    if (!this.#ended && !hasEnough()) {
      const draw = this.#incompleteView();
      while (!this.#ended && !hasEnough()) {
        const { value: step } = await this.steps.next();
        if (step) this.result.take((this.#step = step));
        this.#ended = !step || step.last;
        draw();
      }
      if (this.#ended) this.search.checkMet();
    }
    fill($('progress'));
    await this.#showVerdict();
  }

  /** Replaces the verdict by a warning, which stays if the search fails. Returns the function that shows what has been found since. */
  #incompleteView() {
    const rows = h('div', {});
    fill($('result'), h('p', { class: 'doubt', id: 'incomplete' }, 'Incomplete: the search has not finished, so matches may be missing.'), rows);
    let [drawn, due] = [0, 0];
    return () => {
      const { tally } = this.search;
      const count = Math.min(this.result.found.length, this.#shown);
      if (performance.now() < due && (drawn > 0 || count === 0)) return; // the first matches do not wait
      fill($('progress'), `Read ${number(tally.events)} events so far, with ${matches(tally.matches)}.`);
      if (count > drawn) fill(rows, eventTable(this.result.found.slice(0, count)));
      [drawn, due] = [count, performance.now() + drawEvery];
    };
  }

  async #showVerdict() {
    const { vault, at, search, source } = this;
    const { found, complete, seconds, counts } = this.result;
    const saved = this.#step && !this.#ended ? downTo(this.asked, this.#step.hour) : this.asked;
    const [first, ...more] = search.verdict(at, { newest: this.newestFirst, limited: !this.#ended }).slice(0, -1);
    const unsearched = unsearchedView(search, this.span);
    const hasMore = found.length > this.#shown || (!this.#ended && complete);
    fill($('result'),
      h('h2', {}, `${this.#ended ? '' : 'The newest '}${matches(search.tally.matches)} among `, foreign(describeSearch(this.asked))),
      h('p', { class: more.length > 0 || !this.#ended ? 'doubt' : 'good', id: 'proven' }, '✓ ', this.#ended && `${describeDates(this.asked)} `, first, more.map((sentence) => ` ${sentence}`),
        source.disposed && [' That the disposed blocks held these batches is ', word(), ' here; the saved proof shows it.']),
      !this.#ended && h('p', { class: 'doubt', id: 'stopped' }, 'The search stopped because it had enough matches. ', complete && 'Select More below the events to read earlier hours.'),
      unsearched,
      h('p', { class: 'quiet' }, `Not proven: ${NOT_PROVEN}`),
      seconds.size > 0 && histogram(seconds),
      counts && await countsView(counts),
      !complete && h('p', { class: 'problem' }, `Only the ${this.newestFirst ? 'newest' : 'first'} ${matches(found.length)} fit in this page. Narrow the search, save the proof, or use graven events search.`),
      downloads(vault, saved, at, complete ? found : null, search.dated),
      h('div', { id: 'events' }, eventTable(found.slice(0, this.#shown)),
        hasMore && h('p', {}, button('More', () => this.#showMore()))));
  }

  async #showMore() {
    this.#shown += rowsAtOnce;
    const { scrollY } = window;
    await this.show();
    /** @type {HTMLElement | null} */ (document.querySelector('#events > p > button') ?? document.querySelector('#events > .scroll'))?.focus({ preventScroll: true });
    scrollTo(0, scrollY);
  }
}

start(async () => {
  prepareForm();
  const vault = await openVault();
  const streams = await vault.saidStreams();
  fill($('streams'), streams.map(({ name }) => h('option', { value: name })));
  if (!query.stream) {
    const rows = streams.map((s) => [link('events', { stream: s.name, order: 'newest' }, foreign(s.name)), foreign(s.time ?? 'automatic'), foreign(s.subject ?? ''), foreign(s.class ?? ''), foreign(s.last_arrival?.slice(0, 19).replace('T', ' ') ?? '')]);
    const seesAll = readsAll(await rightsIn(vault));
    fill($('result'), h('h2', {}, 'Streams ', word()), !seesAll && h('p', { class: 'doubt' }, 'Only the streams that you may read are listed. Your access covers only a part of the vault.'), table('Streams', ['Stream', 'Time field', 'Data subject', 'Class', 'Last arrival (UTC)'], rows));
    return;
  }
  const [stream, at] = [streams.find(({ name }) => name === query.stream), vault.size - 1];
  const chosen = withAliases(queryOfForm());
  const span = await spanOf(vault, chosen.stream, at);
  if (span) await new Run(vault, at, chosen, span).show();
  else fill($('result'), absentStream(chosen.stream, Boolean(stream)));
});
