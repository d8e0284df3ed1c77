// What keeps evidence from being verified without showing that it was changed: a missing input, a key that the viewer
// does not trust, an unmet requirement. A check records such a gap and continues, so that no gap hides a forgery.
import { need } from '../bytes.js';
import { showsTampering } from '../check/errors.js';

export class Gaps {
  /** @type {Set<string>} */
  sentences = new Set();
  /** Whether checks have continued under a key that the viewer does not trust. Their failures then accuse no log. */
  unknownKey = false;

  /** @param {boolean} strict a gap is a failure, as for evidence that is checked against its own claims */
  constructor(strict = false) {
    this.strict = strict;
  }

  /** @param {string} sentence says what is missing, and what to do */
  add(sentence) {
    need(!this.strict, 'proof', sentence);
    this.sentences.add(sentence);
  }

  /** @param {string} sentence */
  addUnknownKey(sentence) {
    this.add(sentence);
    this.unknownKey = true;
  }

  /**
   * Runs a check. An error that shows no tampering becomes a gap, and the result is then undefined.
   * @template T
   * @param {() => T | Promise<T>} check
   */
  async attempt(check) {
    try {
      return await check();
    } catch (error) {
      if (showsTampering(error)) throw error;
      this.add(/** @type {Error} */ (error).message);
      return undefined;
    }
  }
}
