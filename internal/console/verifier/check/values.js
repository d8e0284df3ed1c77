// The files of an entry: its value, its ciphertext (§25) and its evidence record.
import { base64, bytesOf, hash, hex, need, orNull, rawOf } from "../bytes.js";
import { SHA256, SHA512 } from "../third_party/noble.js";
import { within, wrong } from "./errors.js";
import { checkChains, readEvidence } from "./evidence.js";

/** @import { Chain } from "./evidence.js" */
/** @import { Op } from "./types.js" */
/** @import { Consumer, Files } from "./files.js" */

/**
 * Checks the next file, which must have the stored bytes of an op.
 * @param {Files} files
 * @param {string} name
 * @param {Op} op
 * @param {Consumer} [consume]
 */
export async function readStored(files, name, op, consume) {
  const stream = await files.open(name);
  const id = "sha256:" + (await files.finish(stream, consume));
  if (id !== op.value || stream.blob.size !== op.size) {
    throw wrong(name, `it is not the value that its record names: it has ${stream.blob.size} bytes and the hash ${id}, expected ${op.size} and ${op.value}`);
  }
}

/**
 * Checks the next file, which must have the plaintext of an op, by encrypting it again. Unlike the verifier's
 * `verifyPlaintext`, it holds one chunk in memory at a time.
 * @param {Files} files
 * @param {string} name
 * @param {Op} op
 * @param {string} valueKey
 * @param {Consumer} [consume]
 */
export async function readPlaintext(files, name, op, valueKey, consume) {
  const raw = orNull(() => base64(valueKey)) ?? "";
  if (raw.length !== 64 || op.enc !== `ctr1.${hex(raw.slice(0, 16))}`) throw wrong(name, "the trail lacks the key of this encrypted value");
  need(globalThis.crypto?.subtle, "version", "this browser cannot check encrypted values here; open the page from a file, or use graven verify");
  const secret = raw.slice(32);
  const key = await crypto.subtle.importKey("raw", bytesOf(secret), "AES-CTR", false, ["encrypt"]);
  const stored = new SHA256().update(bytesOf(`GRVNENC1${raw.slice(0, 32)}${hash(secret)}`));
  await files.finish(await files.open(name), async (chunk, offset) => {
    const counter = new DataView(new ArrayBuffer(16));
    counter.setBigUint64(8, BigInt(offset / 16));
    stored.update(new Uint8Array(await crypto.subtle.encrypt({ name: "AES-CTR", counter, length: 128 }, key, chunk)));
    await consume?.(chunk, offset);
  });
  if ("sha256:" + hex(rawOf(stored.digest())) !== op.value) throw wrong(name, "it is not the plaintext of the value that its record names, or its value key is wrong");
}

/**
 * Checks the next file, which must be an evidence record for the stored bytes of an op, and returns its first time.
 * @param {Files} files
 * @param {string} name
 * @param {Op} op
 * @param {string} stored the file that has these bytes
 * @param {(chains: Chain[]) => unknown} checkTokens
 */
export async function readStamps(files, name, op, stored, checkTokens) {
  const raw = await files.read(name);
  const chains = within(name, () => readEvidence(raw));
  const sha256 = op.value.slice("sha256:".length).replace(/../g, (digits) => String.fromCharCode(parseInt(digits, 16)));
  let sha512 = "";
  if (chains.some(({ stamps }) => stamps[0].Hash === SHA512)) {
    const [stream, state] = [await files.open(stored), new SHA512()];
    if ("sha256:" + (await stream.sum((chunk) => state.update(chunk))) !== op.value) throw wrong(stored, "the file changed while it was being verified");
    sha512 = rawOf(state.digest());
  }
  const time = within(name, () => checkChains(chains, (Hash) => (Hash === SHA512 ? sha512 : sha256)));
  await checkTokens(chains);
  return time;
}
