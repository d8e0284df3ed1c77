import { bytesOf } from "../bytes.js";
import { SHA256 } from "../third_party/noble.js";

/**
 * Compares two multisets in constant memory. It adds the hashes of one and subtracts those of the other (§31.5).
 * Whoever knew the seed in advance could search for two multisets with one sum, so the seed is the hash of SHA256SUMS,
 * which depends on every element.
 */
export class Tally {
  #seed;
  #sum = 0n;
  added = 0;
  removed = 0;

  /** @param {string} seed */
  constructor(seed) {
    this.#seed = seed;
  }

  /**
   * Returns a hash that has begun with the raw start of an element.
   * @param {string} raw
   */
  element(raw) {
    return new SHA256().update(bytesOf(this.#seed + raw));
  }

  /**
   * @param {SHA256} element
   * @param {1n | -1n} sign
   */
  #apply(element, sign) {
    const words = new BigUint64Array(Uint8Array.from(element.digest()).buffer);
    this.#sum += sign * words.reduce((number, word) => (number << 64n) | word, 0n);
  }

  /** @param {SHA256} element */
  add(element) {
    this.added++;
    this.#apply(element, 1n);
  }

  /** @param {SHA256} element */
  remove(element) {
    this.removed++;
    this.#apply(element, -1n);
  }

  get balanced() {
    return this.#sum === 0n && this.added === this.removed;
  }
}
