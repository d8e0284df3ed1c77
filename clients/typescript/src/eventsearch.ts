// Searches a stream. The client reads and filters the batches itself, so the server cannot leave a match out, and learns only the hours.
import { Download } from "./download.js";
import { ErasedError, NoEventsError, UndecidedError, checked, hasCode, rethrowChecked } from "./errors.js";
import { type Cursor, hourOf, parseCursor, precedes, spellCursor } from "./eventcursor.js";
import { checkStream } from "./eventinput.js";
import { checkInteger, checkText, checkTime } from "./input.js";
import { ErasureClaim } from "./refusal.js";
import type { Session } from "./session.js";
import { OPEN_LINES, sharedIn } from "./sharedbatch.js";
import {
  type BatchRange, type BatchSource, NewestFirst, type Query, Search, type StoredVersion, type Tally, Undecided,
  bytesOf, detached, hasSealedLines, rawOf, spellTime, stepsOf, subjects, withAliases,
} from "./verifier.js";
import { type Version, valuesIn, versionOf } from "./version.js";
import type { Signal } from "./waiting.js";

const MAX_TERM = 1024;
const AT_ONCE = 6; // requests for single values

/** All parts must hold. Case counts. */
export interface SearchEventsOptions {
  /** The start of the dates. An event matches if it may have happened within them. */
  from?: Date | string;
  /** The end of the dates, which is not one of them. */
  before?: Date | string;
  /** Conditions of the form FIELD=VALUE or FIELD!=VALUE. A dot in a field leads into an object. */
  where?: string[];
  /** Texts that the line must contain, as it is written or with the escapes of JSON replaced. */
  text?: string[];
  /** Groups of alternatives, written like `where`. One condition of each group must hold. */
  any?: string[][];
  /** The same for `text`. */
  anyText?: string[][];
  /** Yield the matches by descending time. Otherwise they come by hour, and then by arrival. */
  newestFirst?: boolean;
  /** End after so many matches. The default is all. */
  limit?: number;
  /** The `nextCursor` of the previous page. It requires `newestFirst`. */
  cursor?: string | null;
  signal?: AbortSignal;
}

export interface EventMatch {
  /** The event's bytes, without a line feed. */
  line: Uint8Array;
  /** The same as text, in which bytes that are not UTF-8 are U+FFFD. */
  text: string;
  /** The time under which the event is filed, in RFC 3339 with nanoseconds. It is that of its arrival if it has none. */
  time: string;
  /** Its time is uncertain, and may also be outside the dates of the search. */
  possible: boolean;
  /** The record that wrote its batch. */
  seq: number;
}

/** What a search has verified. */
export interface SearchResult {
  /** What was read. If the search was `limited`, it is incomplete, and `matches` and `possible` count what was yielded. */
  tally: Tally;
  /** The last record that the search covers. */
  position: number;
  /** It stopped at its limit, so more events may match. */
  limited: boolean;
  /** The `cursor` of the next page. It is null unless the search was `newestFirst` and `limited`. */
  nextCursor: string | null;
  /** Says in sentences what the search proves, and what it does not prove. */
  verdict: string[];
}

type Found = Cursor & { line: string; possible: boolean; seq: number };

function checkTerms(terms: string[], what: string, areConditions: boolean): string[] {
  if (!Array.isArray(terms)) throw new TypeError(`${what} must be a list of strings`);
  return terms.map((term) => {
    const { length } = rawOf(checkText(term, `a term of ${what}`));
    if (length === 0 || length > MAX_TERM) throw new RangeError(`a term of ${what} has ${length} bytes, expected 1 to ${MAX_TERM}`);
    if (areConditions && !/^(?!!=)[^=]+=/.test(term)) throw new TypeError(`a term of ${what} is not FIELD=VALUE or FIELD!=VALUE`);
    return term;
  });
}

function checkGroups(groups: string[][], what: string, areConditions: boolean): string[][] {
  if (!Array.isArray(groups) || !groups.every((group) => Array.isArray(group) && group.length > 0)) throw new TypeError(`${what} must be a list of lists that are not empty`);
  return groups.map((group) => checkTerms(group, what, areConditions));
}

export function queryOf(stream: string, { from, before, where = [], text = [], any = [], anyText = [] }: SearchEventsOptions): Query {
  const [first, end] = [from, before].map((time) => (time === undefined ? undefined : checkTime(time)));
  if (first && end && first >= end) throw new RangeError("the search ends before it begins");
  return {
    stream: checkStream(stream), from: first, before: end,
    where: checkTerms(where, "where", true), text: checkTerms(text, "text", false), any: checkGroups(any, "any", true), anyText: checkGroups(anyText, "anyText", false),
  };
}

/** The batches of a vault as of one commit. */
export class Source implements BatchSource {
  /** How many erasures `trustErasures` has accepted. */
  unprovenErasures = 0;
  readonly #session: Session;
  readonly #at: number;
  readonly #signal: Signal;

  constructor(session: Session, at: number, signal: Signal) {
    this.#session = session;
    this.#at = at;
    this.#signal = signal;
  }

  /** A server of 0.5.0 refuses this to most callers. Its streams have no pointers. */
  async declared(key: string): Promise<string> {
    try {
      const { result } = await this.#session.prove<"present" | "absent">(subjects.key(key, { space: "00" }), { signal: this.#signal });
      return result.version?.type ?? "";
    } catch (error) {
      if (hasCode(error, "permission_denied")) return "";
      throw error;
    }
  }

  async list(range: BatchRange) {
    return (await this.#session.prove<"list">(subjects.list({ ...range, at: this.#at }), { signal: this.#signal })).result;
  }

  /** Gets the values with one request. One that the answer lacks is requested by itself, which tells why. */
  async values(range: BatchRange, entries: StoredVersion[]): Promise<(Uint8Array | null)[]> {
    const { transport } = this.#session;
    const hasShared = entries.some(hasSealedLines);
    // With Range, which a POST otherwise ignores, fetch asks for no compression.
    const headers = hasShared ? OPEN_LINES : entries.every(({ type }) => type.endsWith("; gzip=1")) ? { Range: "bytes=0-" } : undefined;
    const body = transport.encode({ subject: subjects.list({ ...range, at: this.#at }), values: true, knownSize: String(this.#at + 1) });
    const answer = await transport.post("Prove", { body, headers, signal: this.#signal }).catch((error) => (error instanceof ErasureClaim ? null : Promise.reject(error)));
    const versions = entries.map(versionOf) as Version[];
    const values = versions.map(answer ? await valuesIn(this.#session, answer) : () => null);
    const opened = answer && hasShared ? versions.map(await sharedIn(this.#session, answer, this.#signal)) : [];
    for (const [i, batch] of opened.entries()) {
      if (!batch || !hasSealedLines(versions[i])) continue;
      values[i] = batch.value;
      this.unprovenErasures += batch.unproven;
    }
    const missing = [...values.keys()].filter((i) => !values[i]);
    while (missing.length > 0) await Promise.all(missing.splice(0, AT_ONCE).map(async (i) => (values[i] = await this.#value(versions[i]))));
    return values;
  }

  async #value(version: Version): Promise<Uint8Array | null> {
    try {
      const download = Download.ofVersion(this.#session, version);
      const value = await download.bytes(this.#signal);
      this.unprovenErasures += download.unprovenErasures;
      return value;
    } catch (error) {
      if (!(error instanceof ErasedError)) throw error;
      this.unprovenErasures += Number(!error.proven);
      return null;
    }
  }
}

/** The matches of a search. It can be iterated once, and sends its first request then. */
export class EventSearch implements AsyncIterable<EventMatch> {
  readonly #session: Session;
  readonly #query: Query;
  readonly #search: Search;
  readonly #newestFirst: boolean;
  readonly #limit: number;
  readonly #after: Cursor | null;
  readonly #signal: Signal;
  #started = false;
  #result: SearchResult | null = null;

  /** @internal */
  constructor(session: Session, stream: string, options: SearchEventsOptions) {
    this.#session = session;
    this.#query = queryOf(stream, options);
    this.#search = checked(() => new Search(withAliases(this.#query)));
    this.#newestFirst = Boolean(options.newestFirst);
    this.#limit = options.limit === undefined ? Infinity : checkInteger(options.limit, "limit", 1);
    this.#signal = options.signal;
    const { cursor = null } = options;
    if (cursor !== null && !this.#newestFirst) throw new TypeError("invalid cursor: it requires newestFirst");
    this.#after = cursor === null ? null : parseCursor(cursor, stream);
  }

  /** What the search has verified. It exists only once the iteration has ended by itself, without an error. */
  get result(): SearchResult {
    if (!this.#result) throw new TypeError("the search has no result, because it has not come to its end; iterate over all its matches, or give it a limit");
    return this.#result;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<EventMatch, void> {
    if (this.#started) throw new TypeError("a search can be iterated only once");
    this.#started = true;
    const search = this.#search;
    const { result: whole } = await this.#session.prove<"count">(subjects.count({ prefix: search.prefix }), { signal: this.#signal });
    const [position, decoder] = [whole.commit.seq, new TextDecoder("utf-8", { ignoreBOM: true })];
    const source = new Source(this.#session, position, this.#signal);
    let [matches, possible] = [0, 0];
    let nextCursor: string | null = null;
    try {
      for await (const found of this.#found(search, source)) {
        const [line, { time, seq }] = [bytesOf(found.line), found];
        yield { line, text: decoder.decode(line), time: spellTime(time), possible: found.possible, seq };
        if (found.possible) possible++;
        if (++matches < this.#limit) continue;
        if (this.#newestFirst) nextCursor = spellCursor(found);
        break;
      }
      if (matches < this.#limit) search.checkMet();
    } catch (error) {
      if (error instanceof Undecided) throw new UndecidedError(error.message);
      rethrowChecked(error);
    }
    if (whole.count === 0) throw new NoEventsError(this.#query.stream); // after the list, which tells of deleted batches
    const [limited, tally] = [matches === this.#limit, { ...search.tally, matches, possible }];
    const verdict = search.verdict(position, { newest: this.#newestFirst, paged: this.#after !== null, limited }, tally);
    if (source.unprovenErasures > 0) verdict.splice(-1, 0, `NOT VERIFIED: erasures that only the server claims, which trustErasures has accepted: ${source.unprovenErasures}.`);
    this.#result = { tally, position, limited, nextCursor, verdict };
  }

  async *#found(search: Search, source: Source): AsyncGenerator<Found, void> {
    const after = this.#after;
    const end = after ? `${hourOf(after, this.#query.stream)}0` : undefined;
    let [left, batches] = [this.#limit, 0];
    let hour = new NewestFirst<Found>(left, () => 1);
    for await (const { matches, seq, key, endsHour } of stepsOf(search, source, { reverse: this.#newestFirst, mayStop: left < Infinity, end })) {
      this.#signal?.throwIfAborted();
      for (const { line, time, possible, number } of matches) {
        if (after && !precedes(after, { time, key, number })) continue;
        if (this.#newestFirst) hour.add({ line: detached(line), time, possible, seq, key, number }, batches);
        else yield { line, time, possible, seq, key, number };
      }
      batches++;
      if (!endsHour) continue;
      const sorted = hour.sorted();
      yield* sorted;
      hour = new NewestFirst<Found>((left -= sorted.length), () => 1);
    }
  }
}
