// Verification of files, without a server and without a saved checkpoint.
import { concat } from "./bytes.js";
import { Source, type Value } from "./content.js";
import { Digest, type Stored } from "./digest.js";
import { VerificationError, checked } from "./errors.js";
import { checkInteger, checkOptions } from "./input.js";
import { openHandover } from "./logkey.js";
import { WitnessPolicy } from "./policy.js";
import { readFullKey, storedForm } from "./sharedbatch.js";
import { type Bytes, type Checkpoint, LOG, ProofError, type Result, SHA256, hasSealedLines, newOrigins, openCheckpoint, openSavedCheckpoint, parseKey, rawOf, readProof, readVKey, show, textOf, verify, within } from "./verifier.js";
import { provenVersion, storedOf } from "./version.js";

/** Whose signatures count: a verifier key or a key file, several of them, or a policy with its logs and witnesses. */
export type Trusted = Bytes | Bytes[] | WitnessPolicy;

export interface VerifyCheckpointOptions {
  /** A proof of a handover, which leads from the given key to the one that has signed the file. */
  handover?: Bytes;
  /** Refuse a checkpoint with fewer records. */
  minSize?: number | bigint;
  /** Accept only the exact bytes, as a server sends them, and no armor, CRLF, UTF-16 or byte order mark. */
  exact?: boolean;
}

export interface VerifyProofOptions extends VerifyCheckpointOptions {
  /** What the proof must be about; see `subjects`. Without it, a true proof of anything passes. */
  subject?: string;
  /** The verifier key that must have signed the transaction. */
  actor?: Bytes;
}

function keysOf(trusted: Trusted, { handover, exact }: VerifyCheckpointOptions): string[] {
  const given = trusted instanceof WitnessPolicy ? [...trusted.logs, ...trusted.witnesses] : [trusted].flat();
  const keys = given.map((key) => (exact ? parseKey(textOf(rawOf(key)) ?? "").vkey : readVKey(key)));
  if (handover === undefined) return keys;
  const { logKey, checkpoint } = readProof(handover, (bytes) => openHandover(bytes, keys));
  return [logKey, ...keys.filter((key) => parseKey(key).type !== LOG || parseKey(key).name !== checkpoint.origin)];
}

function checkCheckpoint(checkpoint: Checkpoint, trusted: Trusted, keys: string[], minSize: number | bigint = 0): void {
  if (checkpoint.size < checkInteger(minSize, "minSize")) throw new VerificationError("rollback", `the checkpoint has ${checkpoint.size} records, expected at least ${minSize}`);
  if (trusted instanceof WitnessPolicy) trusted.check(checkpoint, keys.filter((key) => parseKey(key).type === LOG));
}

/** Returns what a proof file proves, or throws. It reads files as people save, paste and mail them. */
export function verifyProof(file: Bytes, trusted: Trusted, options: VerifyProofOptions = {}): Result {
  const { subject, actor, minSize, exact } = checkOptions(options, "subject", "actor", "handover", "minSize", "exact");
  return checked(() => {
    const keys = keysOf(trusted, options);
    const open = (bytes: Bytes) => {
      // Encrypting the rows again would have to wait for WebCrypto.
      if (rawOf(bytes.slice(0, 14)) === "graven-rows 2\n") throw new ProofError("version", "the rows are encrypted; use graven verify, the console or the Python client");
      return verify(bytes, keys, { subject, newOrigins, within, actor: actor === undefined ? undefined : readVKey(actor) });
    };
    const result = exact ? open(file) : readProof(file, open);
    checkCheckpoint(result.checkpoint, trusted, result.kind === "handover" ? [result.logKey] : keys, minSize);
    return result;
  });
}

/** Returns a checkpoint that its log has signed, or throws. */
export function verifyCheckpoint(note: Bytes, trusted: Trusted, options: VerifyCheckpointOptions = {}): Checkpoint {
  const { minSize, exact } = checkOptions(options, "handover", "minSize", "exact");
  return checked(() => {
    const keys = keysOf(trusted, options);
    const checkpoint = exact ? openCheckpoint(note, keys) : openSavedCheckpoint(note, keys);
    checkCheckpoint(checkpoint, trusted, keys, minSize);
    return checkpoint;
  });
}

async function verifyShared(stored: Stored, value: Value, valueKey: string): Promise<void> {
  const parts = [];
  for await (const part of new Source(value).parts(undefined)) parts.push(part);
  const { id, enc } = await storedForm(new SHA256(), concat(parts), readFullKey(valueKey));
  if (id !== stored.id || enc !== stored.enc) throw new VerificationError("value", `the lines and their key give the id ${id}, but the proof says ${stored.id}`);
}

/** Resolves if `value` is the value of the key or the op that a verified proof is about. An encrypted one requires its `valueKey`. */
export async function verifyValue(proof: Result, value: Value, valueKey: string | null = null): Promise<void> {
  const version = provenVersion(proof);
  const stored = proof.kind === "op" ? storedOf(proof.op) : version?.deleted === false && version;
  if (!stored) throw new VerificationError("value", `the proof of ${show(proof.subject)} shows no single value`);
  if (hasSealedLines(stored)) return verifyShared(stored, value, valueKey ?? "");
  const digest = await Digest.of(new SHA256(), stored, valueKey ?? "");
  (await digest.consume(new Source(value).parts(undefined))).expect(stored);
}
