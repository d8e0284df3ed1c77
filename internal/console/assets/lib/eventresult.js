// What a search has found so far, within the memory of a tab.
import { rawOf } from '../../verifier/bytes.js';
import { NewestFirst, detached } from '../../verifier/eventpages.js';
import { valuesOf } from '../../verifier/eventterms.js';

/** @import { EventLine } from '../../verifier/eventlines.js' */
/** @import { Step } from '../../verifier/eventpages.js' */
/** @typedef {{ line: string, time: bigint, possible: boolean, seq: number }} Found its line is raw */

const keptBytes = 100e6; // of matches, and again of counted values
const keptBesideCounts = 10e6; // of matches, because a count often matches the whole stream
const mostBuckets = 120_000; // of the histogram; no stream has as many days
const weigh = (/** @type {Found} */ { line }) => line.length + 100;

/** How many matches have each value of a field. A match counts once for a value, however often it has that. */
export class Counts {
  /** @type {Map<string, number>} by raw values */
  values = new Map();
  without = 0;
  /** Whether every value has found room. The counts of those that have are exact. */
  complete = true;
  #room = keptBytes;
  #field;

  /**
   * @param {string} name
   * @param {string} alias
   */
  constructor(name, alias) {
    this.#field = { name: rawOf(name), alias: rawOf(alias) };
  }

  /** @param {EventLine} event */
  add(event) {
    const values = valuesOf(event, this.#field);
    if (values.length === 0) this.without++;
    for (const value of values.length > 1 ? new Set(values) : values) {
      const count = this.values.get(value);
      if (count) this.values.set(value, count + 1);
      else if ((this.complete &&= (this.#room -= value.length + 100) >= 0)) this.values.set(detached(value), 1);
    }
  }

  /** Returns the values with their counts, the largest first. */
  sorted() {
    return [...this.values].sort(([a, m], [b, n]) => n - m || (a < b ? -1 : 1));
  }
}

export class Result {
  /** @type {Found[]} in the order in which they are shown */
  found = [];
  /** Whether every match has found room. */
  complete = true;
  /** @type {Map<number, number>} the matches in each bucket, by its first second */
  seconds = new Map();
  #width = 1; // of a bucket, in seconds
  #room;
  #batches = 0;
  /** @type {NewestFirst<Found> | null} the matches of an hour that has not ended */
  #hour;

  /**
   * @param {boolean} newestFirst
   * @param {Counts | null} counts
   */
  constructor(newestFirst, counts) {
    this.#room = counts ? keptBesideCounts : keptBytes;
    this.#hour = newestFirst ? new NewestFirst(this.#room, weigh) : null;
    this.counts = counts;
  }

  /** @param {Step} step */
  take({ matches, seq, endsHour }) {
    for (const { line, time, possible, event } of matches) {
      this.#countAt(Number(time / 1_000_000_000n));
      this.counts?.add(event);
      if (!this.complete) continue;
      const match = { line: detached(line), time, possible, seq };
      if (this.#hour) this.#hour.add(match, this.#batches);
      else this.#keep(match);
    }
    this.#batches++;
    if (!this.#hour || !endsHour) return;
    for (const match of this.#hour.sorted()) this.#keep(match);
    this.complete &&= !this.#hour.cut;
    this.#hour = new NewestFirst(this.#room, weigh);
  }

  /** @param {Found} match */
  #keep(match) {
    this.complete &&= this.#room > 0;
    this.#room -= weigh(match);
    if (this.complete) this.found.push(match);
  }

  /**
   * So many buckets span far more than the histogram has bars, so wider ones change no bar.
   * @param {number} second
   */
  #countAt(second) {
    const add = (/** @type {number} */ at, /** @type {number} */ n) => this.seconds.set(at - (at % this.#width), (this.seconds.get(at - (at % this.#width)) ?? 0) + n);
    add(second, 1);
    if (this.seconds.size <= mostBuckets) return;
    const narrow = this.seconds;
    this.seconds = new Map();
    this.#width = this.#width === 1 ? 600 : 86_400;
    for (const [at, n] of narrow) add(at, n);
  }
}
