// A proof is about the stored bytes of a value. For an encrypted value the server sends the plaintext and the value's
// key, and the client encrypts it again. The ciphertext commits to its key, so no other pair gives the proven id.
import { type Hash, finish, fromBase64 } from "./bytes.js";
import { UnsupportedError, VerificationError } from "./errors.js";
import { OVERHEAD, encrypt, hasWebCrypto, hex, rawOf, show } from "./verifier.js";

const BLOCK = 16;

/** What a proof says about the stored bytes of a value. */
export interface Stored {
  id: string;
  size: number;
  /** How the value is encrypted, or null. */
  enc: string | null;
  /** These two tell a shared batch of events, and where to find its plaintext. */
  type?: string;
  key?: Uint8Array;
}

/** Returns the `enc` of the values that a value key encrypts. */
export function encOf(valueKey: string): string {
  if (!/^[A-Za-z0-9+/]{85}[AQgw]==$/.test(valueKey)) throw new VerificationError("value", "the value is encrypted, but its value key is missing or malformed");
  return `ctr1.${hex(rawOf(fromBase64(valueKey).subarray(0, 16)))}`;
}

/** Takes the plaintext of a value in parts, and computes the id of its stored form. */
export class Digest {
  /** The bytes of plaintext so far. */
  size = 0;
  readonly #hash: Hash;
  readonly #key: CryptoKey | null;

  private constructor(hash: Hash, key: CryptoKey | null) {
    this.#hash = hash;
    this.#key = key;
  }

  /** Starts the digest of a value that is stored as it is, or encrypted with `valueKey`. */
  static async start(hash: Hash, valueKey: string | null): Promise<Digest> {
    if (valueKey === null) return new Digest(hash, null);
    if (!hasWebCrypto()) throw new UnsupportedError("an encrypted value cannot be verified without WebCrypto, which browsers offer only over HTTPS and on localhost");
    hash.update(await encrypt("", valueKey)); // the header
    const secret = fromBase64(valueKey).slice(32);
    return new Digest(hash, await crypto.subtle.importKey("raw", secret, "AES-CTR", false, ["encrypt"]));
  }

  /** Starts the digest of a proven value, with the key that the server offers for it. */
  static async of(hash: Hash, { enc, size }: Stored, valueKey: string): Promise<Digest> {
    if (enc === null) return Digest.start(hash, null);
    if (!/^ctr1\.[0-9a-f]{32}$/.test(enc)) throw new UnsupportedError(`the value has the unknown encryption ${show(enc)}; a newer client may be able to read it`);
    if (size < OVERHEAD) throw new VerificationError("damaged", `an encrypted value cannot have ${size} bytes`);
    if (encOf(valueKey) !== enc) throw new VerificationError("value", `the value is encrypted with ${enc}, but the value key belongs to another data key`);
    return Digest.start(hash, valueKey);
  }

  async update(plaintext: Uint8Array): Promise<void> {
    this.#hash.update(this.#key ? await this.#encrypt(this.#key, plaintext) : plaintext);
    this.size += plaintext.length;
  }

  async consume(parts: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): Promise<this> {
    for await (const part of parts) await this.update(part);
    return this;
  }

  /** Ends the digest, and returns the id. */
  id(): string {
    return finish(this.#hash);
  }

  /** Ends the digest, and throws unless the bytes are the proven ones. */
  expect(stored: Stored): void {
    const id = this.id();
    if (id === stored.id && this.size === plainSize(stored)) return;
    throw new VerificationError("value", `got ${this.size} bytes with the id ${id}, but the proof says ${plainSize(stored)} bytes with the id ${stored.id}`);
  }

  // WebCrypto has no streaming cipher, so each part starts at the counter of its first block.
  async #encrypt(key: CryptoKey, plaintext: Uint8Array): Promise<Uint8Array> {
    const skipped = this.size % BLOCK;
    const aligned = new Uint8Array(skipped + plaintext.length);
    aligned.set(plaintext, skipped);
    const counter = new Uint8Array(BLOCK);
    new DataView(counter.buffer).setBigUint64(8, BigInt((this.size - skipped) / BLOCK));
    return new Uint8Array(await crypto.subtle.encrypt({ name: "AES-CTR", counter, length: 128 }, key, aligned), skipped);
  }
}

export const plainSize = ({ size, enc }: Stored): number => size - (enc === null ? 0 : OVERHEAD);
