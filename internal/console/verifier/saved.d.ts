// "graven-verifier/saved" has the API of index.d.ts, for files that people have saved, pasted or mailed.
// Its functions accept a byte order mark, CRLF, UTF-16 with a mark, a missing final newline and trailing
// blank lines, and proofs in armor. A proof or a checkpoint that has lost its layout is a ProofError with the
// code "format", a `line`, and a `reason` such as "reformatted" or "truncated".
import type { Bytes, Checkpoint, Result } from "./index.js";

export * from "./index.js";

/** Each of `vkeys`, and `actor`, is a key or the content of a key file, whose first key counts. */
export function verify(file: Bytes, vkeys: Bytes[], options?: { subject?: string; actor?: Bytes; within?: object; newOrigins?: object }): Result;
export function openCheckpoint(note: Bytes, vkeys: Bytes[]): Checkpoint;
/** The origin that a proof or a checkpoint names, to choose a key by. Nothing is verified. */
export function originOf(file: Bytes): string;

/** Returns what `use` returns for the exact bytes of a proof, and explains what it throws. `use` may be called twice. */
export function readProof<T>(file: Bytes, use: (bytes: Uint8Array) => T): T;
/** The first verifier key in a file that has one of the types: 1 for a log, 4 for a witness, 6 for ML-DSA-44. */
export function readVKey(file: Bytes, types?: number[]): string;
/** Any text file of at most 1 MiB, with one line feed after each line and no blank lines at the end. */
export function readText(file: Bytes): string;
