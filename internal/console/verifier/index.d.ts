// Tree hashes are base64, ids "sha256:<hex>", times RFC 3339 with nine digits of fraction, spaces
// two hex digits ("6b": users' keys). Keys never include their space.
//
// These functions accept only the exact bytes, as a server sends them. For files that people have saved,
// pasted or mailed, import the same names from "graven-verifier/saved": see saved.d.ts.

/** A string stands for its UTF-8. */
export type Bytes = Uint8Array | string;

export class ProofError extends Error {
  constructor(code: ProofError["code"], message: string);
  /** README.md says what each means. */
  code: "format" | "version" | "unverified" | "signature" | "origin" | "proof" | "subject" | "damaged" | "rollback" | "fork" | "value" | "stale";
  /** On the error that raised it; also if the storage had no room for it. */
  alarm?: Alarm;
  /** From "graven-verifier/saved": the line, from 1, at which the file was damaged in transit. */
  line?: number;
}

export interface Signature {
  name: string;
  /** Eight hex digits. */
  id: string;
  /** If false, anybody can have written this line. */
  checked: boolean;
  /** Guessed by the length if the key was not given. */
  algorithm: "Ed25519" | "ML-DSA-44" | "unknown";
  /** POSIX time that a cosignature states. */
  seconds?: number;
}

export interface Checkpoint { origin: string; size: number; root: string; note: string; signatures: Signature[] }
export interface Commit { seq: number; time: string; height: number; epoch: number; state: string }

/** A deletion is not live, and has value null, size 0 and type "". */
export interface Version { key: Uint8Array; seq: number; n: number; live: boolean; value: string | null; size: number; type: string; enc?: string }

/** A node of the state: its routing key, the way taken, and the other child. */
export interface Step { key: Uint8Array; side: "left" | "right"; sibling: { hash: string; live: number; height: number } }

export interface Op { op: "put" | "delete" | "append" | "if"; space?: string; key?: Uint8Array; from?: Uint8Array; to?: Uint8Array; [field: string]: unknown }

/** The fields of the line; of an unknown kind or version only the first four. */
export interface LogRecord {
  v: number;
  kind: string;
  seq: number;
  time: string;
  ops?: Op[];
  wide?: { lines: string; size: number; count: number; root: string };
  [field: string]: unknown;
}

/** `at` is the position that the claim is about; 0: now. */
export type StateClaim = { space: string; commit: Commit } & (
  | { kind: "present" | "absent"; key: Uint8Array; version: Version | null; /** From the root down. */ steps: Step[] }
  | { kind: "past"; key: Uint8Array; at: number; version: Version | null }
  | { kind: "history"; key: Uint8Array; at: number; /** The newest first. */ versions: Version[] }
  | { kind: "list"; at: number; entries: Version[]; /** The limit was reached. */ more: boolean }
  | { kind: "count"; at: number; count: number }
);

export type Result = { subject: string; checkpoint: Checkpoint } & (
  | StateClaim
  | { kind: "record"; seq: number; line: string; record: LogRecord; leaf: string; /** From the leaf up. */ path: string[] }
  | { kind: "consistency"; size: number; root: string }
  | { kind: "op"; seq: number; number: number; line: string; op: Op; record: LogRecord }
  | { kind: "signed"; seq: number; line: string; record: LogRecord; ops: Op[]; /** The actor's key was given. */ checked: boolean }
  | { kind: "handover"; number: number; seq: number; logKey: string; predecessors?: Predecessor[] }
  // `from` is the state root before the group; `before` and `line` are the commit lines around it.
  | { kind: "transition"; commit: Commit; size: number; records: number; writes: number; from: string; before: string | null; line: string }
  // Unless `whole`, these are only the rows of the range that `subject` names.
  | { kind: "rows"; commit: Commit; at: number; whole: boolean; table: string; columns: string[]; rows: (string | null)[][] }
);

/** The statement with which a log left an origin: its last recovered checkpoint, and the newest lost one if that is known. */
export interface Predecessor {
  origin: string;
  size: number;
  root: string;
  lost?: { size: number; root: string };
  reason: string;
}

/**
 * Returns what a file proves under the keys of a log and its cosigners, or throws a ProofError.
 * `subject` is what it must be about; `actor` the verifier key that must have signed its transaction.
 */
export function verify(file: Bytes, vkeys: string[], options?: { subject?: string; actor?: string; within?: object; newOrigins?: object }): Result;
/** Returns a checkpoint that its log has signed, or throws a ProofError. */
export function openCheckpoint(note: Bytes, vkeys: string[]): Checkpoint;
/** The origin that a proof or a checkpoint names, to choose a key by. Nothing is verified. */
export function originOf(file: Bytes): string;
/** Parses a line without its line feed, strictly. That it is in a log is not shown by this. */
export function parseRecord(line: Bytes): LogRecord;
/** The ops of a wide transaction, if the bytes are the artifact that it names. */
export function wideOps(record: LogRecord, bytes: Bytes): Op[];
export function idOf(bytes: Bytes): string;
export function leafHash(line: Bytes): string;

/** Computes the root of a log as it grows. */
export class Tree {
  /** `edge` has the roots of the largest whole subtrees of the first `size` records, from the left. */
  constructor(size?: number, edge?: string[]);
  readonly size: number;
  append(line: Bytes): void;
  root(): string;
}

/** At most one of `at` and `time`. What is 0 or empty is left out. */
export interface Scope { space?: string; at?: number; time?: string }
export interface Range extends Scope { prefix?: Bytes; from?: Bytes; to?: Bytes }

/** Texts to ask a server for, and to give to verify. */
export const subjects: {
  key(key: Bytes, scope?: { space?: string }): string;
  past(key: Bytes, scope: Scope): string;
  history(key: Bytes, scope?: Scope): string;
  list(range?: Range & { limit?: number; reverse?: boolean; compact?: boolean }): string;
  count(range?: Range): string;
};

/** `known` and `shown` are signed notes; `proof`, under `shown`, has another root at the size of `known`. */
export interface Alarm { code: "rollback" | "fork"; message: string; known: string; shown: string; proof?: string }

/** Fetches a proof of consistency for each of at most 16 sizes, all under one checkpoint. Its errors pass through. */
export type Prove = (sizes: number[]) => Promise<Bytes[]>;

/** As localStorage. The names of Memory's items begin with "graven1 ". */
export interface Items {
  readonly length: number;
  key(index: number): string | null;
  getItem(name: string): string | null;
  setItem(name: string, value: string): void;
  removeItem(name: string): void;
}

/** Keeps key and newest checkpoint of each log. Calls may overlap, also in tabs that share the storage. */
export class Memory {
  constructor(storage: Items);
  known(origin: string): { vkey: string; checkpoint: Checkpoint | null; alarm: Alarm | null } | null;
  origins(): string[];
  /** Pins the key of a log. Throws "signature" if another is pinned. */
  trust(vkey: string): void;
  /** Removes key, checkpoint and alarm. */
  forget(origin: string): void;
  /**
   * Resolves if the checkpoint is of the known history. `since` is the size that was known when the
   * question was asked; by default the one known now. A rollback or a fork stores an alarm, with
   * which accept and follow then fail until the log is forgotten.
   */
  accept(checkpoint: Checkpoint, options: { since?: number; prove: Prove }): Promise<void>;
  /** Pins and returns the key that a handover leads to, if it is of the known history. */
  follow(file: Bytes, prove: Prove, newOrigins?: object): Promise<string>;
}
