// Reads the batches of a search from a server, in pages. The console and the TypeScript client share it.
import { bytesOf, need, rawOf, show } from "./bytes.js";
import { MAX_BATCH, countErased, hourKeys, readBatch } from "./eventbatch.js";
import { isShared } from "./eventtype.js";
import { unpack } from "./eventgzip.js";
import { Hours, hasPointers } from "./eventpointers.js";
import { skim } from "./eventskim.js";
import { ALL_TIMES, touches } from "./eventspans.js";
import { leavesOf } from "./range.js";

/** @import { Keys } from "./eventbatch.js" */
/** @import { Match, Query, Search } from "./events.js" */
/** @typedef {{ key: Uint8Array, seq: number, n: number, value: string, size: number, type?: string, enc?: string }} Entry of a proven list */
/** @typedef {{ prefix: string, from: Uint8Array, to: Uint8Array, limit: number, reverse: boolean }} Range as subjects.list takes it */
/**
 * @typedef {object} Source A vault at one commit. All that it returns is verified.
 * @property {(key: string) => Promise<string>} declared the media type of a key in space 00, at this commit or a later one; "" if it is absent, or if the caller may not see it
 * @property {(range: Range) => Promise<{ entries: Entry[], more: boolean }>} list
 * @property {(range: Range, entries: Entry[]) => Promise<(Uint8Array | null)[]>} values the plaintext of a range's entries, or null where one is erased; in an encrypted shared batch, each empty line is erased
 */
/**
 * @typedef {object} Step One batch.
 * @property {number} seq the record that wrote it
 * @property {string} key raw
 * @property {Iterable<Match & { number: number }>} matches they must be taken before the next step
 * @property {string} hour as its key has it, such as 2027-03-01T14
 * @property {boolean} endsHour no further batch has that hour
 * @property {boolean} last
 */
/** @typedef {Omit<Step, "seq" | "key" | "matches"> & { entry: Entry, endsRun: boolean }} Listed endsRun says that other keys may lie between it and the next one */

const ENCRYPTION_OVERHEAD = 72;
const USUAL_BATCH = 256 << 10;
const PAGE_KEYS = 1000;
/** A request asks for values until they have so many bytes. One answer of a server has room for 3 MiB. */
const PAGE_BYTES = 1 << 20;

/** @param {Entry} entry */
const hourOf = ({ key }) => rawOf(key).split("/")[2];

/** @param {Entry} entry */
const batchOf = (entry) => ({ ...entry, key: rawOf(entry.key) });

/**
 * Yields the batches or the pointers of a range. The first request asks for at most `limit` keys.
 * @param {Source} source
 * @param {Keys & { prefix: string, limit?: number, reverse?: boolean }} keys
 */
async function* entriesOf(source, { prefix, from, to, limit = PAGE_KEYS, reverse = false }) {
  const range = { prefix, from: bytesOf(from), to: bytesOf(to), limit, reverse };
  for (; ; range.limit = PAGE_KEYS) {
    const { entries, more } = await source.list({ ...range });
    need(leavesOf.get(entries).length === entries.length, "proof", "a batch of events of these hours was deleted");
    yield* entries;
    if (!more) return;
    const { key } = entries[entries.length - 1];
    if (reverse) range.to = key;
    else range.from = Uint8Array.of(...key, 0);
  }
}

/**
 * Returns the ranges of keys that have every batch which a search needs, in order (§54.9).
 * @param {Search} search
 * @param {Source} source
 */
async function rangesOf(search, source) {
  const { prefix, stream } = search;
  if (!search.dated || !hasPointers(await source.declared(`events/${stream}`))) return [hourKeys(prefix, ALL_TIMES)];
  const hours = new Hours(search);
  const { done: hasNone } = await entriesOf(source, { prefix, from: `${prefix}~`, to: `events/${stream}0`, limit: 1 }).next();
  for (const keys of hasNone ? [] : hours.pointerKeys()) {
    for await (const entry of entriesOf(source, { prefix, ...keys })) hours.add(batchOf(entry));
  }
  return hours.keys();
}

/**
 * Reports whether a search must read a batch, by its key.
 * @param {Search} search
 * @param {Entry} entry
 */
function isNeeded({ dated, dates }, entry) {
  if (!dated) return true;
  const { counted, span } = readBatch(batchOf(entry));
  return !counted || touches(span, dates);
}

/**
 * @param {Search} search
 * @param {Source} source
 * @param {boolean} reverse
 * @param {string} end no key is listed from this one on
 * @returns {AsyncGenerator<Listed>}
 */
async function* listed(search, source, reverse, end) {
  const ranges = (await rangesOf(search, source)).filter(({ from }) => from < end);
  let previous;
  for (const { from, to } of reverse ? ranges.reverse() : ranges) {
    let skipped = true;
    for await (const entry of entriesOf(source, { prefix: search.prefix, from, to: to < end ? to : end, limit: reverse ? 64 : PAGE_KEYS, reverse })) {
      if (!isNeeded(search, entry)) {
        skipped = true;
        continue;
      }
      need(entry.size <= MAX_BATCH + ENCRYPTION_OVERHEAD, "proof", `the key ${show(rawOf(entry.key))} is in the stream, but is too long for a batch of events`);
      const hour = hourOf(entry);
      if (previous) yield { ...previous, endsHour: hour !== previous.hour, endsRun: skipped, last: false };
      [previous, skipped] = [{ entry, hour }, false];
    }
  }
  if (previous) yield { ...previous, endsHour: true, endsRun: true, last: true };
}

/**
 * Divides batches into requests for adjacent keys. If the reader may stop early, a request goes beyond its first hour only as far
 * as earlier requests have gone together.
 * @param {AsyncIterable<Listed>} batches
 * @param {boolean} mayStop
 */
async function* pagesOf(batches, mayStop) {
  /** @type {Listed[]} */
  let page = [];
  let [bytes, before] = [0, 0];
  for await (const batch of batches) {
    page.push(batch);
    bytes += batch.entry.size;
    const full = bytes >= PAGE_BYTES || page.length === PAGE_KEYS;
    if (!full && !batch.endsRun && !(mayStop && batch.endsHour && page.length >= before)) continue;
    yield { page, full };
    [page, bytes, before] = [[], 0, before + page.length];
  }
}

/**
 * Yields the batches of a search in the order of their keys, or in the reverse order. It keeps the values of at most two requests.
 * @param {Search} search
 * @param {Source} source
 * @param {{ reverse: boolean, mayStop: boolean, end?: string }} how `end` is a key before which the search stays
 * @returns {AsyncGenerator<Step, void>}
 */
export async function* stepsOf(search, source, { reverse, mayStop, end = `${search.prefix}~` }) {
  const pages = pagesOf(listed(search, source, reverse, end), mayStop);
  const space = new Uint8Array(USUAL_BATCH);
  const fetchNext = async () => {
    const { value: next } = await pages.next();
    if (!next) return null;
    const entries = next.page.map(({ entry }) => entry);
    const [low, high] = [entries[reverse ? entries.length - 1 : 0], entries[reverse ? 0 : entries.length - 1]];
    const range = { prefix: search.prefix, from: low.key, to: Uint8Array.of(...high.key, 0), limit: entries.length, reverse: false };
    return { ...next, values: await source.values(range, entries) };
  };
  for (let fetched = await fetchNext(); fetched; ) {
    const ahead = fetched.full ? fetchNext() : null;
    ahead?.catch(() => {}); // its failure counts only if the reader comes that far
    for (const [i, { entry, ...place }] of fetched.page.entries()) {
      const [batch, value] = [batchOf(entry), fetched.values[i]];
      need(entry.enc || !value || !isShared(entry.type) || countErased(rawOf(value)) === 0, "proof", `the batch ${show(batch.key)} is misfiled: a line is empty`);
      yield { ...place, seq: entry.seq, key: batch.key, matches: skim(search, batch, value && (await unpack(batch, value, space))) };
    }
    fetched = await (ahead ?? fetchNext());
  }
}

/**
 * Returns a copy of a part of a batch. The part itself would keep the whole batch in memory.
 * @param {string} raw
 * @returns {string}
 */
export const detached = (raw) => rawOf(bytesOf(raw));

/**
 * Sorts the matches of one hour, whose batches come in reverse order. Of two events with the same time, the later arrival is newer.
 * @template {{ line: string, time: bigint }} T
 */
export class NewestFirst {
  /** Whether older matches were dropped for lack of room. */
  cut = false;
  /** @type {{ match: T, batch: number, number: number }[]} */
  #kept = [];
  #added = 0;
  #weight = 0;
  #room;
  #weigh;

  /**
   * @param {number} room the most that the matches may weigh together. Up to twice as much is kept in between.
   * @param {(match: T) => number} weigh
   */
  constructor(room, weigh) {
    this.#room = room;
    this.#weigh = weigh;
  }

  /**
   * @param {T} match
   * @param {number} batch how many batches came before that of the match
   */
  add(match, batch) {
    this.#kept.push({ match, batch, number: this.#added++ });
    this.#weight += this.#weigh(match);
    if (this.#weight > 2 * this.#room) this.#trim();
  }

  #trim() {
    this.#kept.sort((a, b) => Number(b.match.time - a.match.time) || a.batch - b.batch || b.number - a.number);
    let fitting = 0;
    for (this.#weight = 0; fitting < this.#kept.length && this.#weight < this.#room; fitting++) this.#weight += this.#weigh(this.#kept[fitting].match);
    this.cut ||= fitting < this.#kept.length;
    this.#kept.length = fitting;
  }

  /** Returns the newest matches that fill the room. */
  sorted() {
    this.#trim();
    return this.#kept.map(({ match }) => match);
  }
}

/**
 * Returns a query in which a field of a list's elements also matches once each element is an event: eventName for
 * Records.eventName. It knows the lists of CloudTrail, Azure Monitor and CloudWatch Logs.
 * @param {Query} query
 * @returns {Query}
 */
export function withAliases(query) {
  const fields = new Set([...(query.where ?? []), ...(query.any ?? []).flat()].map((condition) => condition.replace(/!?=.*/s, "")));
  const aliases = [...fields].filter(unwrapped).map((field) => `${field}=${unwrapped(field)}`);
  return aliases.length > 0 ? { ...query, aliases } : query;
}

/**
 * Returns the name of a field without its list, or "".
 * @param {string} field
 */
export const unwrapped = (field) => /^(?:Records|records|logEvents)\.(.*)/s.exec(field)?.[1] ?? "";
