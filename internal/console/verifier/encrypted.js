// Encrypted values (§25). A proof is about the stored bytes, so a plaintext is verified by encrypting it again.
// encrypted.d.ts describes these functions. AES comes from WebCrypto, which keeps this entry point small.
import { ProofError, base64, bytesOf, hash, hex, idOf, need, rawOf } from "./bytes.js";

/** @typedef {Uint8Array | string} Bytes */

export const OVERHEAD = 72;

export const hasWebCrypto = () => Boolean(globalThis.crypto?.subtle);

/**
 * @param {Bytes} plaintext
 * @param {string} valueKey
 */
export async function encrypt(plaintext, valueKey) {
  /** @type {string} */
  const raw = base64(valueKey);
  need(raw.length === 64, "format", `a value key has ${raw.length} bytes, expected 64`);
  if (!hasWebCrypto()) throw new ProofError("version", "an encrypted value cannot be verified without WebCrypto, which browsers offer only over HTTPS and on localhost");
  const secret = raw.slice(32);
  const key = await crypto.subtle.importKey("raw", bytesOf(secret), "AES-CTR", false, ["encrypt"]);
  const data = typeof plaintext === "string" ? bytesOf(rawOf(plaintext)) : /** @type {Uint8Array<ArrayBuffer>} */ (plaintext);
  const body = new Uint8Array(await crypto.subtle.encrypt({ name: "AES-CTR", counter: new Uint8Array(16), length: 128 }, key, data));
  const stored = new Uint8Array(OVERHEAD + body.length);
  // The header commits to the secret, so no other key can make another plaintext fit.
  stored.set(bytesOf(`GRVNENC1${raw.slice(0, 32)}${hash(secret)}`));
  stored.set(body, OVERHEAD);
  return stored;
}

/**
 * @param {{ value?: unknown, size?: unknown, enc?: unknown }} version
 * @param {Bytes} plaintext
 * @param {string} valueKey
 */
export async function verifyPlaintext(version, plaintext, valueKey) {
  need(version.enc, "proof", "a value key was given for a value that is not encrypted");
  need(/^ctr1\./.test(String(version.enc)), "version", "the value has an unknown kind of encryption");
  const stored = await encrypt(plaintext, valueKey);
  need(version.enc === `ctr1.${hex(rawOf(stored.subarray(8, 24)))}`, "proof", "the value key belongs to another data key than the one that the record names");
  need(stored.length === version.size && idOf(stored) === version.value, "proof", `the plaintext and its value key do not give the stored value ${version.value}`);
}
