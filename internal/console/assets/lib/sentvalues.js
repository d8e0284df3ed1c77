// The values that come with a proof. Each is found by the stored bytes that it gives, so only a proven one is ever used.
import { hex, idOf, rawOf } from '../../verifier/bytes.js';
import { hasWebCrypto } from '../../verifier/encrypted.js';
import { isShared } from '../../verifier/eventtype.js';
import { FullKey, storedBytes } from '../../verifier/sealedlines.js';

/** @typedef {{ values?: Uint8Array<ArrayBuffer>[], decrypted?: { value: Uint8Array, valueKey: string }[], erasures?: string[] }} Answer */
/** @typedef {{ unprovenErasures(dataKeys: string[], files: string[]): Promise<string[]> }} Vault what this module needs of the class in vault.js */

/** @param {Uint8Array<ArrayBuffer>} bytes */
const fastIdOf = async (bytes) => (hasWebCrypto() ? `sha256:${hex(rawOf(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))))}` : idOf(bytes));

/**
 * Returns a function that finds the plaintext of a proven version in an answer. That of a shared batch must come with its full key,
 * and with a proof of erasure for each empty line.
 * @param {Vault} vault
 * @param {Answer} answer
 * @returns {Promise<(version: { value: string, size: number, type?: string, enc?: string }) => Uint8Array | null>}
 */
export async function valuesIn(vault, { values = [], decrypted = [], erasures = [] }) {
  /** @type {Map<string, Uint8Array>} */
  const found = new Map();
  for (const bytes of values) found.set([await fastIdOf(bytes), bytes.length, '', false].join(), bytes);
  for (const { value: plaintext, valueKey } of hasWebCrypto() ? decrypted : []) {
    const key = new FullKey(valueKey);
    const stored = /** @type {Uint8Array<ArrayBuffer>} */ (await storedBytes(plaintext, key));
    const [unproven] = await vault.unprovenErasures(key.sealed, erasures);
    if (unproven) throw new Error(`The server says that the events under data key ${unproven} are erased, but gives no proof. If its ledger lacks the record, run graven keyring write-off.`);
    found.set([await fastIdOf(stored), stored.length, key.enc, key.hasLines].join(), plaintext);
  }
  return ({ value, size, type, enc = '' }) => found.get([value, size, enc, Boolean(enc) && isShared(type)].join()) ?? null;
}
