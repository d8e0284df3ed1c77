// AES-256 (FIPS 197) in counter mode, for many short texts that each have their own key. A call of WebCrypto costs more than
// encrypting such a text here. The table lookups do not take constant time, so this is only for checking a known plaintext.

const [ROUNDS, KEY_WORDS] = [14, 8];

const double = (/** @type {number} */ b) => (b << 1) ^ (b & 0x80 ? 0x11b : 0);

function substitutionBox() {
  const powers = [1]; // of 3, which generates the field
  for (let i = 0; i < 255; i++) powers.push(powers[i] ^ double(powers[i]));
  const box = new Uint8Array(256).fill(0x63);
  for (let i = 0; i < 255; i++) {
    const twice = powers[255 - i] * 0x101; // the inverse, repeated so that a shift rotates it
    box[powers[i]] ^= twice ^ (twice >> 4) ^ (twice >> 5) ^ (twice >> 6) ^ (twice >> 7);
  }
  return box;
}

const BOX = substitutionBox();

/** SubBytes and MixColumns of a byte in each row. */
const [T0, T1, T2, T3] = [0, 8, 16, 24].map((bits) =>
  Int32Array.from(BOX, (s) => {
    const column = (double(s) << 24) | (s << 16) | (s << 8) | (double(s) ^ s);
    return (column >>> bits) | (column << (32 - bits));
  }));

/**
 * Returns the substitutes of one byte of each word.
 * @type {(a: number, b: number, c: number, d: number) => number}
 */
const substituted = (a, b, c, d) => (BOX[a >>> 24] << 24) | (BOX[(b >>> 16) & 255] << 16) | (BOX[(c >>> 8) & 255] << 8) | BOX[d & 255];

/** Keeps its buffers from one text to the next. */
export class CounterMode {
  #schedule = new Int32Array(4 * (ROUNDS + 1));
  #block = new Int32Array(4);

  /**
   * Encrypts a text in place. The counter starts at 0.
   * @param {Uint8Array} key 32 bytes
   * @param {Uint8Array} text
   */
  encrypt(key, text) {
    this.#expand(key);
    const block = this.#block;
    for (let at = 0; at < text.length; at++) {
      if ((at & 15) === 0) this.#encryptCounter(at >>> 4);
      text[at] ^= block[(at >> 2) & 3] >>> (24 - 8 * (at & 3));
    }
  }

  /** @param {Uint8Array} key */
  #expand(key) {
    const w = this.#schedule;
    for (let i = 0; i < KEY_WORDS; i++) w[i] = (key[4 * i] << 24) | (key[4 * i + 1] << 16) | (key[4 * i + 2] << 8) | key[4 * i + 3];
    for (let i = KEY_WORDS; i < w.length; i++) {
      let word = w[i - 1];
      if (i % 4 === 0) word = substituted(word, word, word, word);
      if (i % KEY_WORDS === 0) word = ((word << 8) | (word >>> 24)) ^ (1 << (23 + i / KEY_WORDS));
      w[i] = w[i - KEY_WORDS] ^ word;
    }
  }

  /** @param {number} counter */
  #encryptCounter(counter) {
    const w = this.#schedule;
    let a = w[0], b = w[1], c = w[2], d = w[3] ^ counter;
    for (let i = 4; i < 4 * ROUNDS; i += 4) {
      const first = T0[a >>> 24] ^ T1[(b >>> 16) & 255] ^ T2[(c >>> 8) & 255] ^ T3[d & 255] ^ w[i];
      const second = T0[b >>> 24] ^ T1[(c >>> 16) & 255] ^ T2[(d >>> 8) & 255] ^ T3[a & 255] ^ w[i + 1];
      const third = T0[c >>> 24] ^ T1[(d >>> 16) & 255] ^ T2[(a >>> 8) & 255] ^ T3[b & 255] ^ w[i + 2];
      d = T0[d >>> 24] ^ T1[(a >>> 16) & 255] ^ T2[(b >>> 8) & 255] ^ T3[c & 255] ^ w[i + 3];
      a = first;
      b = second;
      c = third;
    }
    const block = this.#block;
    block[0] = substituted(a, b, c, d) ^ w[4 * ROUNDS];
    block[1] = substituted(b, c, d, a) ^ w[4 * ROUNDS + 1];
    block[2] = substituted(c, d, a, b) ^ w[4 * ROUNDS + 2];
    block[3] = substituted(d, a, b, c) ^ w[4 * ROUNDS + 3];
  }
}
