// Reads values that package encryption has encrypted, one line of JSON each.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { encrypt, hasWebCrypto, verifyPlaintext } from "../encrypted.js";

const cases = [];
for await (const line of createInterface(process.stdin)) cases.push(JSON.parse(line));
assert.ok(cases.length > 0);

/** @param {Buffer} bytes @param {number} at */
const flipped = (bytes, at) => bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));

for (const { version, key, ...given } of cases) {
  const plain = Buffer.from(given.plain, "base64");
  assert.deepEqual(Buffer.from(await encrypt(plain, key)), Buffer.from(given.stored, "base64"));
  await verifyPlaintext(version, plain, key);

  const refuses = (code, ...args) => assert.rejects(verifyPlaintext(...args), { name: "ProofError", code });
  await refuses("proof", version, Buffer.concat([plain, Buffer.of(0)]), key);
  if (plain.length > 0) await refuses("proof", version, flipped(plain, plain.length - 1), key);
  for (const at of [0, 16, 32]) await refuses("proof", version, plain, flipped(Buffer.from(key, "base64"), at).toString("base64"));
  await refuses("proof", version, Buffer.from(given.other, "base64"), given.otherKey); // the same ciphertext under another key
  await refuses("proof", { ...version, enc: undefined }, plain, key);
  await refuses("proof", { ...version, enc: `ctr1.${"0".repeat(32)}` }, plain, key);
  await refuses("version", { ...version, enc: version.enc.replace("ctr1", "ctr2") }, plain, key);
  await refuses("format", version, plain, key.slice(4));
  await refuses("format", version, plain, "not base64");
}

const [{ version, key, plain }] = cases;
await verifyPlaintext(version, Buffer.from(plain, "base64").toString(), key);
Object.defineProperty(globalThis, "crypto", { value: {} });
assert.equal(hasWebCrypto(), false);
await assert.rejects(verifyPlaintext(version, "", key), { code: "version", message: /WebCrypto/ });
