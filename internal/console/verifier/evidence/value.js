// Compares a document with a proven value.
import { base64, hex, orNull, rawOf } from '../bytes.js';
import { hasWebCrypto } from '../encrypted.js';
import { SHA256 } from '../third_party/noble.js';

/** @import { Hash } from '../check/evidence.js' */

const CHUNK = 1 << 20;

/** @param {string} what is to be checked */
export function requireWebCrypto(what) {
  if (!hasWebCrypto()) throw new Error(`Checking ${what} needs cryptography that browsers offer only over HTTPS or on localhost. Open the console that way, or use the command graven verify.`);
}

/** The `enc` of the values that a value key can belong to, or null if the text is no value key. @param {string} valueKey */
export function encOf(valueKey) {
  const raw = orNull(() => base64(valueKey));
  return raw?.length === 64 ? `ctr1.${hex(raw.slice(0, 16))}` : null;
}

/** The raw hash of a file of any size. @type {(blob: Blob, Hash: Hash) => Promise<string>} */
export async function digest(blob, Hash) {
  const state = new Hash();
  for (let at = 0; at < blob.size; at += CHUNK) state.update(new Uint8Array(await blob.slice(at, at + CHUNK).arrayBuffer()));
  return rawOf(state.digest());
}

/** @type {(blob: Blob, version: { value?: unknown, size?: unknown }) => Promise<boolean>} */
export const isValue = async (blob, { value, size }) => blob.size === size && `sha256:${hex(await digest(blob, SHA256))}` === value;
