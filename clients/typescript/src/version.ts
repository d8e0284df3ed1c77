import { Digest, type Stored, encOf } from "./digest.js";
import type { Message } from "./message.js";
import type { Session } from "./session.js";
import { type Op, type Result, type StoredVersion, hasSealedLines, rawOf, textOf } from "./verifier.js";

/** In base64. The full key of a shared batch is longer. */
const VALUE_KEY_LENGTH = 88;

interface Written {
  key: Uint8Array;
  /** The key as text, or null if it is not UTF-8. */
  keyText: string | null;
  /** The record that wrote this version. */
  seq: number;
  /** The number of this version, from 1. */
  n: number;
}

/** A proven version of a key that has a value. */
export interface Version extends Written {
  deleted: false;
  /** "sha256:" and the hash of the stored bytes, which for an encrypted value are its ciphertext. */
  id: string;
  /** The number of stored bytes. Encryption adds 72, and 75 for each line of a shared batch of events. */
  size: number;
  /** The media type, or "". */
  type: string;
  /** How the value is encrypted, or null. */
  enc: string | null;
}

/** A proven deletion of a key. */
export interface Deletion extends Written {
  deleted: true;
}

export function versionOf({ key, seq, n, value, size, type, enc }: StoredVersion): Version | Deletion {
  const written = { key, keyText: textOf(rawOf(key)), seq, n };
  return value === null ? { ...written, deleted: true } : { ...written, deleted: false, id: value, size, type, enc: enc ?? null };
}

/** Returns the version that a proof about one key shows, or null if the key has none. */
export const provenVersion = (result: Result): Version | Deletion | null => ("version" in result && result.version ? versionOf(result.version) : null);

/** Returns the value that a put or an append carries, or null for another op. */
export function storedOf({ op, key, value, size, type, enc }: Op): Stored | null {
  return op === "put" || op === "append" ? { id: value as string, size: size as number, enc: (enc as string | undefined) ?? null, type: type as string | undefined, key } : null;
}

/**
 * Hashes the values in an answer, and returns a function that finds the plaintext of a proven version among them.
 * Ciphertext cannot pass as the plaintext of an encrypted value, nor can a plain value be replaced by its decryption.
 * Shared batches are left to `sharedIn`.
 */
export async function valuesIn({ platform }: Session, answer: Message): Promise<(version: Stored) => Uint8Array | null> {
  const values = new Map<string, Uint8Array>();
  const add = async (value: Uint8Array, valueKey: string | null) => {
    const enc = valueKey === null ? null : encOf(valueKey);
    const digest = await Digest.start(platform.sha256(), valueKey);
    await digest.update(value);
    values.set(`${digest.id()} ${enc}`, value);
  };
  for (const value of answer.byteStrings("values")) await add(value, null);
  for (const entry of answer.messages("decrypted")) {
    if (entry.text("valueKey").length <= VALUE_KEY_LENGTH) await add(entry.bytes("value"), entry.text("valueKey"));
  }
  return (version) => (hasSealedLines(version) ? null : (values.get(`${version.id} ${version.enc}`)?.slice() ?? null));
}
