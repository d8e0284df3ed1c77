// The batches of a stream, as a search reads them: proven lists, and values that have the listed hashes.
import { hex, idOf, rawOf } from '../../verifier/bytes.js';
import { encrypt, hasWebCrypto } from '../../verifier/encrypted.js';
import { provenErasure } from './erased.js';

/** @import { Entry, Range } from '../../verifier/eventpages.js' */
/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */

const atOnce = 6; // requests for single values

/** @param {Uint8Array<ArrayBuffer>} bytes */
const fastIdOf = async (bytes) => (hasWebCrypto() ? `sha256:${hex(rawOf(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes))))}` : idOf(bytes));

/**
 * Returns the plaintexts in an answer by the id, the size and the encryption of their stored form.
 * @param {{ values?: Uint8Array<ArrayBuffer>[], decrypted?: { value: Uint8Array, valueKey: string }[] }} answer
 */
async function byStoredForm({ values = [], decrypted = [] }) {
  /** @type {Map<string, Uint8Array>} */
  const found = new Map();
  for (const bytes of values) found.set(`${await fastIdOf(bytes)} ${bytes.length} `, bytes);
  for (const { value: plaintext, valueKey } of hasWebCrypto() ? decrypted : []) {
    const stored = /** @type {Uint8Array<ArrayBuffer>} */ (await encrypt(plaintext, valueKey));
    found.set(`${await fastIdOf(stored)} ${stored.length} ctr1.${hex(rawOf(stored.subarray(8, 24)))}`, plaintext);
  }
  return found;
}

/** A vault right after one of its commits. */
export class BatchSource {
  /** Whether some erased batch was in a disposed block, which only a saved proof shows. */
  disposed = false;
  #vault;
  #at;
  /** @type {Set<string | undefined>} the encryptions whose data key is proven to be shredded */
  #shredded = new Set();

  /**
   * @param {Vault} vault
   * @param {number} at
   */
  constructor(vault, at) {
    this.#vault = vault;
    this.#at = at;
  }

  /**
   * A server of 0.5.0 refuses this to most callers. Its streams have no pointers.
   * @param {string} key
   */
  async declared(key) {
    const proven = await this.#vault.declaration(key).catch((/** @type {{ code?: string }} */ error) => (error.code === 'permission_denied' ? null : Promise.reject(error)));
    return proven?.version?.type ?? '';
  }

  /** @param {Range} range */
  list(range) {
    return this.#vault.list({ ...range, at: this.#at });
  }

  /**
   * Gets the values with one request. One that the answer lacks is requested by itself, which tells why.
   * @param {Range} range
   * @param {Entry[]} entries
   */
  async values(range, entries) {
    const compressed = entries.every(({ type }) => type?.endsWith('; gzip=1'));
    const answer = await this.#vault.saidValues({ ...range, at: this.#at }, compressed).catch((error) => (error.erased ? {} : Promise.reject(error)));
    const sent = await byStoredForm(answer);
    /** @type {(Uint8Array | null)[]} */
    const values = entries.map(({ value, size, enc }) => sent.get(`${value} ${size} ${enc ?? ''}`) ?? null);
    const missing = [...values.keys()].filter((i) => !values[i]);
    while (missing.length > 0) await Promise.all(missing.splice(0, atOnce).map(async (i) => (values[i] = await this.#value(entries[i]))));
    return values;
  }

  /** @param {Entry} entry */
  async #value(entry) {
    if (this.#shredded.has(entry.enc)) return null;
    return this.#vault.value({ enc: undefined, op: undefined, ...entry }).catch(async (error) => {
      if (!error.erased) throw error;
      const { disposed, lost } = await provenErasure(this.#vault, entry, error.erased);
      if (disposed) this.disposed = true;
      else if (!lost) this.#shredded.add(entry.enc); // a key that was written off may be back
      return null;
    });
  }
}
