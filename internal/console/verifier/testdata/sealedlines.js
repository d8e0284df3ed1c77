// Checks sealedlines.js against the vectors of §58, and aes.js against OpenSSL.
import assert from "node:assert/strict";
import { createCipheriv, createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { CounterMode } from "../aes.js";
import { FullKey, MAX_LINES, storedBytes } from "../sealedlines.js";

const { stored, cases } = JSON.parse(readFileSync(new URL("../../../../testdata/format/retention/lines.json", import.meta.url)));
assert.deepEqual(new Set(cases.map(({ result }) => result)), new Set(["stored", "other", "malformed"]));
for (const { name, plain, key: text, result, sealed } of cases) {
  if (result === "malformed") {
    assert.throws(() => new FullKey(text), { name: "ProofError", code: "format" }, name);
    continue;
  }
  const key = new FullKey(text);
  assert.deepEqual(key.sealed, sealed, name);
  const bytes = await storedBytes(Buffer.from(plain), key).catch((error) => assert.equal(error.code, "proof", name));
  assert.equal(Buffer.from(bytes ?? []).toString("base64") === stored, result === "stored", name);
}

const keyOf = (lines) => Buffer.alloc(64 + 49 * lines, 1).toString("base64");
assert.deepEqual([0, MAX_LINES].map((lines) => new FullKey(keyOf(lines)).hasLines), [false, true]);
assert.throws(() => new FullKey(keyOf(MAX_LINES + 1)), { code: "format" });

const cipher = new CounterMode();
for (const size of [...Array(100).keys(), 4097, (1 << 20) + 17]) {
  const [key, text] = [createHash("sha256").update(String(size)).digest(), Buffer.alloc(size, "some text")];
  const expected = createCipheriv("aes-256-ctr", key, Buffer.alloc(16)).update(text);
  cipher.encrypt(key, text);
  assert.ok(text.equals(expected), `${size} bytes`);
}
