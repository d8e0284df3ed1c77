// The lines of a shared batch are encrypted one by one, and then together as a value (§58.1). lines.go in
// graven/record/encryption does the same.
import { CounterMode } from "./aes.js";
import { base64, bytesOf, hex, need, rawOf } from "./bytes.js";
import { OVERHEAD, encrypt } from "./encrypted.js";
import { SHA256 } from "./third_party/noble.js";

export const MAX_LINES = 1024;
const MAGIC = bytesOf("GRVNENC1");
const [ID, SALT, SECRET, LENGTH] = [16, 16, 32, 4]; // their sizes
const VALUE_KEY = ID + SALT + SECRET;
const OPEN_LINE = 1; // the first byte of its key; that of a sealed line is 0
const LINE_FEED = 10;

/**
 * Returns the part of a full key that starts at an offset and belongs to one line.
 * @param {Uint8Array} key
 * @param {number} at
 */
function partAt(key, at) {
  const open = key[at] === OPEN_LINE;
  const size = open ? 1 + ID + SECRET : LENGTH + ((key[at + 1] << 16) | (key[at + 2] << 8) | key[at + 3]);
  const part = key.subarray(at, at + size);
  const valid = open || (part[0] === 0 && size >= LENGTH + OVERHEAD && MAGIC.every((byte, i) => part[LENGTH + i] === byte));
  need(valid && part.length === size, "format", "the key of a line is malformed");
  return part;
}

/** A value key, which the keys of lines follow if it is the full key of a shared batch. */
export class FullKey {
  /** @type {string[]} the data key, in hex, of each line that stays sealed. A reader must require a proof that it is erased. */
  sealed = [];
  /** @type {Uint8Array[]} */
  #lines = [];
  #salt;

  /** @param {string} text in base64; a malformed key is a ProofError of the code "format" */
  constructor(text) {
    const key = bytesOf(base64(text));
    need(key.length >= VALUE_KEY, "format", `a value key has ${key.length} bytes, expected at least ${VALUE_KEY}`);
    /** The key of the whole value (§25). */
    this.valueKey = btoa(rawOf(key.subarray(0, VALUE_KEY)));
    /** As the op of the value has it. */
    this.enc = `ctr1.${hex(rawOf(key.subarray(0, ID)))}`;
    /** It is false for a value key alone, under which the plaintext of a shared batch is only its sealed lines. */
    this.hasLines = key.length > VALUE_KEY;
    this.#salt = key.subarray(ID, ID + SALT);
    for (let at = VALUE_KEY; at < key.length; ) {
      const part = partAt(key, at);
      need(this.#lines.push(part) <= MAX_LINES, "format", `a key has more than ${MAX_LINES} lines`);
      if (part[0] !== OPEN_LINE) this.sealed.push(hex(rawOf(part.subarray(LENGTH + MAGIC.length).subarray(0, ID))));
      at += part.length;
    }
  }

  /** Returns the data key of each line in hex, and whether the line stays sealed. */
  dataKeys() {
    return this.#lines.map((part) => {
      const isSealed = part[0] !== OPEN_LINE;
      return { dataKey: hex(rawOf(part.subarray(isSealed ? LENGTH + MAGIC.length : 1).subarray(0, ID))), isSealed };
    });
  }

  /**
   * Returns what `valueKey` encrypts: the sealed lines, or the plaintext itself if the key has no lines. A plaintext with other
   * lines than the key's is a ProofError of the code "proof".
   * @param {Uint8Array} plaintext
   * @returns {Uint8Array}
   */
  seal(plaintext) {
    if (!this.hasLines) return plaintext;
    const all = new Uint8Array(this.#lines.reduce((sum, part) => sum + (part[0] === OPEN_LINE ? LENGTH + OVERHEAD : part.length) - 1, plaintext.length));
    const [view, cipher] = [new DataView(all.buffer), new CounterMode()];
    const lines = splitLines(plaintext, this.#lines);
    let at = 0;
    this.#lines.forEach((part, i) => {
      const append = (/** @type {Uint8Array} */ bytes) => {
        all.set(bytes, at);
        at += bytes.length;
      };
      if (part[0] !== OPEN_LINE) return append(part);
      const secret = part.subarray(1 + ID);
      view.setUint32(at, OVERHEAD + lines[i].length);
      at += LENGTH;
      append(MAGIC);
      append(part.subarray(1, 1 + ID));
      append(this.#salt);
      view.setUint32(at - 4, view.getUint32(at - 4) ^ (i + 1));
      append(new SHA256().update(secret).digest());
      append(lines[i]);
      cipher.encrypt(secret, all.subarray(at - lines[i].length, at));
    });
    return all;
  }
}

/**
 * Returns one line for each part of a key, without its line feed. Exactly the sealed ones must be empty.
 * @param {Uint8Array} plaintext
 * @param {Uint8Array[]} parts
 */
function splitLines(plaintext, parts) {
  const mismatch = "the plaintext of a shared batch does not have the lines of its key";
  let at = 0;
  const lines = parts.map((part) => {
    const [start, end] = [at, plaintext.indexOf(LINE_FEED, at)];
    need(part[0] === OPEN_LINE ? end > start : end === start, "proof", mismatch);
    at = end + 1;
    return plaintext.subarray(start, end);
  });
  need(at === plaintext.length, "proof", mismatch);
  return lines;
}

/**
 * Returns the bytes that a vault stores for a plaintext. It requires WebCrypto.
 * @param {Uint8Array} plaintext
 * @param {FullKey} key
 */
export const storedBytes = async (plaintext, key) => encrypt(key.seal(plaintext), key.valueKey);
