import type { LogRecord, Result, Version } from "./index.js";

/** A version with the transaction that wrote it. `prev` is the record of the version before, or 0. */
export interface RecordedVersion extends Version { prev: number; record: LogRecord }

/**
 * Joins verified proofs to a part of a key's history, the newest version first, or throws a ProofError. `key` is the result of
 * `file`, a proof of the key now or in the past. `ops` are those of the op that wrote that version and of the ones before
 * it, under the same checkpoint. `previous` is the last version of the page that this one must continue.
 */
export function historyPage(key: Result, file: string, ops: Result[], previous?: RecordedVersion): RecordedVersion[];
