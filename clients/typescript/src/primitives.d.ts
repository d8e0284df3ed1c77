// A "raw" string has one character for each byte, so it compares as bytes do.
import type { Bytes, Result, Version } from "../../../internal/console/verifier/index.js";

export function rawOf(data: Bytes): string;
export function bytesOf(raw: string): Uint8Array;
/** The text that the bytes spell, or null if they are not UTF-8. */
export function textOf(raw: string): string | null;
export function hex(raw: string): string;
/** Quotes foreign text for a message: short, and printable ASCII. */
export function show(text: string): string;
/** Writes a string as canonical JSON (§2). */
export function quote(text: string): string;

/** Faster code for a platform. It must give the same answers as the verifier's own. */
export interface Native {
  /** SHA-256, or undefined to leave it to the verifier. */
  hash?(raw: string): string | undefined;
  text?(raw: string): string | null;
  /** Checks a signature of 64 bytes, followed by a key of 32 and the message. */
  ed25519?(raw: string): boolean;
}
export const native: Native;

export const LOG: 1;
export const WITNESS: 4;
export const MLDSA: 6;
/** Parses a verifier key strictly, or throws a ProofError. `raw` is the type byte followed by the public key. */
export function parseKey(vkey: string): { vkey: string; name: string; id: string; label: string; type: number; raw: string };

export class SHA256 {
  update(bytes: Uint8Array): this;
  digest(): Uint8Array;
}

// The state tree (docs/format.md §9). Keys are raw, and begin with their space.

export class Reader {
  constructor(raw: string);
  byte(): number;
}
export function base64(text: string): string;
export function readClosed(r: Reader): { hash: string; height: number };
export function readWord(r: Reader, base: string): string;
export function readLeaf(text: string): { hash: string; height: number; key: string };
/** For the entries of a list: all leaves in its range, in key order. That of a deleted key has no op. */
export const leavesOf: WeakMap<Version[], { key: string; seq: number; n: number; op?: { prev?: number } }[]>;

// Events (docs/format.md §54). Their modules explain these. Keys, lines, fields and values are raw, and times are nanoseconds since 1970.

export const MAX_BATCH: number;
export const SECOND: bigint;
export const HOUR: bigint;
export const RANKED_FIELDS: string[];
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
export function readBatch(batch: { key: string; type: string; n: number }): TimeRules & { hour: bigint; span: Span };
export function unpack(batch: { key: string; type: string; n: number }, value: Uint8Array): Promise<Uint8Array>;

interface Dates {
  from: bigint;
  before: bigint;
}

export type Span = Dates[];
export const OPEN: bigint;
export const ALL_TIMES: Dates;
export const MAX_RANGES: number;
export const POINTER_TYPE: string;
export function datesAt(from: bigint, length?: bigint): Dates;
export function widened(dates: Dates, margin: bigint): Dates;
export function covers(outer: Span, inner: Span): boolean;
export function merged(span: Span, unit: bigint): Span;
export function othersOf(read: EventTime): Span;
export function reachOf(hour: bigint, span: Span): string;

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
  /** Those among them that may also have happened outside the dates. */
  possible: number;
  /** In the batches that were read. */
  events: number;
  /** The batches that have these events. */
  batches: number;
  /** Other batches, and events of shared ones, which a record has shredded, disposed of or written off. */
  erased: number;
}

export class Undecided extends Error {}

export class Search {
  constructor(query: Query);
  readonly tally: Tally;
  readonly prefix: string;
  checkMet(): void;
  verdict(position: number, extent: { newest: boolean; paged: boolean; limited: boolean }, tally: Tally): string[];
}

export interface BatchRange {
  prefix: string;
  from: Uint8Array;
  to: Uint8Array;
  limit: number;
  reverse: boolean;
}

export interface BatchSource {
  declared(key: string): Promise<string>;
  list(range: BatchRange): Promise<{ entries: Version[]; more: boolean }>;
  values(range: BatchRange, entries: Version[]): Promise<(Uint8Array | null)[]>;
}

export function withAliases(query: Query): Query;
export function stepsOf(
  search: Search,
  source: BatchSource,
  how: { reverse: boolean; mayStop: boolean; end?: string },
): AsyncGenerator<{ seq: number; key: string; matches: Iterable<{ line: string; time: bigint; possible: boolean; number: number }>; endsHour: boolean }, void>;

export class NewestFirst<T extends { line: string; time: bigint }> {
  constructor(room: number, weigh: (match: T) => number);
  add(match: T, batch: number): void;
  sorted(): T[];
}

// Shared batches (docs/format.md §58).

export const MAX_LINES: number;
export function isShared(type: unknown): boolean;
export function hasSealedLines(version: { type?: unknown; enc?: unknown }): boolean;
export function countErased(lines: string): number;

export class FullKey {
  constructor(text: string);
  readonly valueKey: string;
  readonly enc: string;
  readonly hasLines: boolean;
  readonly sealed: string[];
  seal(plaintext: Uint8Array): Uint8Array;
}

export class ErasedKeys {
  unproven(dataKeys: string[], files: string[], verify: (file: string) => Promise<Result>): Promise<string[]>;
}
