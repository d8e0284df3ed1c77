// A "raw" string has one character for each byte, so it compares as bytes do.
import type { Bytes, Version } from "../../../console/verifier/index.js";

export function rawOf(data: Bytes): string;
export function bytesOf(raw: string): Uint8Array;
/** The text that the bytes spell, or null if they are not UTF-8. */
export function textOf(raw: string): string | null;
export function hex(raw: string): string;
/** Quotes foreign text for a message: short, and printable ASCII. */
export function show(text: string): string;
/** Writes a string as canonical JSON (§2). */
export function quote(text: string): string;

export const LOG: 1;
export const WITNESS: 4;
export const MLDSA: 6;
/** Parses a verifier key strictly, or throws a ProofError. `raw` is the type byte followed by the public key. */
export function parseKey(vkey: string): { vkey: string; name: string; id: string; label: string; type: number; raw: string };

export class SHA256 {
  update(bytes: Uint8Array): this;
  digest(): Uint8Array;
}

// Events (docs/format.md §54). Their modules explain these. Keys, lines, fields and values are raw, and times are nanoseconds since 1970.

export const MAX_BATCH: number;
export const NOT_PROVEN: string;
export function nanosOf(time: string): bigint;
export function spellTime(nanos: bigint): string;
export function detached(raw: string): string;

export class EventLine {
  constructor(line: string);
  readonly line: string;
  readonly isJSON: boolean;
  some(field: string, test: (value: string, isString: boolean) => boolean): boolean;
  values(field: string): string[];
}

export interface TimeRules {
  version: number;
  doubted: number;
  field: string;
  zone: string;
  layout: string;
  year: string;
  arrived: bigint;
  offset: bigint;
  repeated: boolean;
}

interface Lead {
  time: bigint;
  unsure: boolean;
  zoneless: boolean;
}

export interface EventTime extends Lead {
  untimed: boolean;
  continued: boolean;
  lead: Lead | null;
}

export const END_OF_TIME: bigint;
export function readTime(event: EventLine, rules: TimeRules, lead: Lead | null): EventTime;
export function readBatch(batch: { key: string; type: string; n: number }): TimeRules;
export function unpack(batch: { key: string; type: string; n: number }, value: Uint8Array): Promise<Uint8Array>;

export interface Query {
  stream: string;
  from?: string;
  before?: string;
  where?: string[];
  text?: string[];
  any?: string[][];
  anyText?: string[][];
  aliases?: string[];
}

/** What a search has read. */
export interface Tally {
  matches: number;
  /** In the hours that were read, without those of erased batches. */
  events: number;
  /** The batches that have these events. */
  batches: number;
  /** Other batches, which a record has shredded, disposed of or written off. */
  erased: number;
  /** Events that have no time of their own. */
  untimed: number;
  /** Events whose year or date was guessed. */
  unsure: number;
  /** Events whose time was read as UTC for lack of a zone, or occurs twice in its zone. */
  zoneless: number;
  /** Lines that take the time of an earlier line. */
  continued: number;
  /** Always 0. Only the search of a saved proof counts the events that are not JSON objects. */
  text: number;
  /** Events that a search without dates has ruled out by their bytes. */
  undated: number;
}

/** Events that are filed outside the hours of a search, and may yet have happened within them. */
export interface Elsewhere {
  untimed: number;
  unsure: number;
  zoneless: number;
  /** Batches that may have more such events. */
  unexamined: number;
}

export class Undecided extends Error {}

export class Search {
  constructor(query: Query);
  readonly tally: Tally;
  readonly dated: boolean;
  readonly keys: { prefix: string; from: string; to: string };
  checkMet(): void;
  proven(position: number, elsewhere: Elsewhere | null): string[];
}

export interface BatchRange {
  prefix: string;
  from: Uint8Array;
  to: Uint8Array;
  limit: number;
  reverse: boolean;
}

export interface BatchSource {
  list(range: BatchRange): Promise<{ entries: Version[]; more: boolean }>;
  values(range: BatchRange, entries: Version[]): Promise<(Uint8Array | null)[]>;
}

export function withAliases(query: Query): Query;
export function stepsOf(
  search: Search,
  source: BatchSource,
  how: { reverse: boolean; mayStop: boolean },
): AsyncGenerator<{ seq: number; key: string; matches: Iterable<{ line: string; time: bigint; number: number }>; endsHour: boolean }, void>;

export class NewestFirst<T extends { line: string; time: bigint }> {
  constructor(room: number, weigh: (match: T) => number);
  add(match: T, batch: number): void;
  sorted(): T[];
}
