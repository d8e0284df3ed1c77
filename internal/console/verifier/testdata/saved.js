// Saved files against what Go says of them: see saved_test.go.
import assert from "node:assert/strict";
import { ProofError, openCheckpoint, originOf, readText, readVKey, verify } from "../saved.js";
import { inputs, lack } from "./compare.js";

const readers = { proof: verify, checkpoint: openCheckpoint, vkey: (file) => ({ vkey: readVKey(file) }) };

function difference({ kind, file, vkeys, want, damage, cause }) {
  const bytes = Buffer.from(file ?? "", "base64");
  let got;
  try {
    got = readers[kind](bytes, vkeys?.map((vkey) => `\ufeff${vkey}\r\n`));
  } catch (error) {
    if (!(error instanceof ProofError)) return `crashed: ${error.stack}`;
    if (want) return `refused: ${error.message}`;
    if (damage && (error.message !== damage || !damage.startsWith(`line ${error.line}:`))) return `${error.message}; Go: ${damage}`;
    return new RegExp(cause).test(error.message) ? "" : `${error.message}; expected ${cause}`;
  }
  if (!want) return "accepted";
  if (kind !== "vkey" && originOf(bytes) !== (got.checkpoint ?? got).origin) return "originOf gives another origin";
  const cosigned = got.checkpoint?.signatures.filter((s) => s.checked && "seconds" in s).map((s) => s.seconds);
  return lack({ ...got, cosigned }, want, "result");
}

assert.equal(readText(Buffer.from("\ufeffä\u{1F600}\r\nb", "utf16le")), "ä\u{1F600}\nb\n");
assert.throws(() => readText(Buffer.from("\ufeffa\n\ud83d", "utf16le")), /not valid UTF-16/);
assert.throws(() => readText(Buffer.from([0xff, 0xfe, 0, 0])), /UTF-32/);
assert.throws(() => readText(new Uint8Array((1 << 20) + 1)), /more than 1048576 bytes/);
assert.throws(() => readVKey("> PRIVATE+KEY+a+12345678+c2VjcmV0"), (e) => /signing key/.test(e.message) && !e.message.includes("c2Vj"));
assert.throws(() => verify("PRIVATE+KEY+a+12345678+c2VjcmV0", []), (e) => /signing key/.test(e.message) && !e.message.includes("c2Vj"));
assert.throws(() => verify("graven-proof 1\nclaim pres", []), /line 2: the file is truncated/);

let count = 0;
let differences = 0;
for await (const vector of inputs()) {
  count++;
  const found = difference(vector);
  if (found && differences++ < 40) console.log(`${vector.name}: ${found}`);
}
console.log(`${count} vectors, ${differences} differences`);
process.exitCode = count > 0 && differences === 0 ? 0 : 1;
