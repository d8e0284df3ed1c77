// The batches of a stream, as a search reads them: proven lists, and values that have the listed hashes.
import { subjects } from '../../verifier/index.js';
import { provenErasure } from './erased.js';
import { valuesIn } from './sentvalues.js';

/** @import { Entry, Range } from '../../verifier/eventpages.js' */
/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */

const atOnce = 6; // requests for single values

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
    const answer = await this.#vault.saidValues(subjects.list({ ...range, at: this.#at }), compressed).catch((error) => (error.erased ? {} : Promise.reject(error)));
    const values = entries.map(await valuesIn(this.#vault, answer));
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
