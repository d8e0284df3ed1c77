// Times the TypeScript client and fetch, as ../clients.go orders. The argument is the number of loaded keys.
import assert from "node:assert/strict";
import { createHash, randomBytes, randomInt } from "node:crypto";
import { createInterface } from "node:readline";
import graven from "../../clients/typescript/test/package.js";

const { GRAVEN_URL: url, GRAVEN_TOKEN: token, GRAVEN_LOG_KEY: logKey } = process.env;
const ledger = new graven.Client(url, { token, logKey });

/** @param {string} method @param {Buffer} key @param {Buffer<ArrayBuffer>} [body] */
async function plain(method, key, body) {
  const response = await fetch(`${url}/values/main?key=${key.toString("hex").replace(/../g, "%$&")}`, { method, body, headers: { Authorization: `Bearer ${token}` } });
  assert.equal(response.status, 200);
  return body ? response.json() : response.arrayBuffer();
}

/** @param {string} call @param {boolean} verified */
async function timed(call, verified) {
  const [key, value] = [randomBytes(32), randomBytes(256)];
  if (call === "put") {
    const began = performance.now();
    assert.ok((await (verified ? ledger.put(key, value) : plain("PUT", key, value))).seq);
    return performance.now() - began;
  }
  if (call === "get-after-a-write") await plain("PUT", key, value);
  const number = Buffer.alloc(8);
  number.writeBigUInt64BE(BigInt(randomInt(Number(process.argv[2]))));
  const loaded = createHash("sha256").update("l").update(number).digest();
  const began = performance.now();
  assert.equal((verified ? (await ledger.get(loaded)).value : await plain("GET", loaded)).byteLength, value.length);
  return performance.now() - began;
}

for await (const line of createInterface(process.stdin)) {
  const [call, way, seconds] = line.split(" ");
  let [calls, spent] = [0, 0];
  for (; spent < Number(seconds); calls++) spent += (await timed(call, way === "verified")) / 1000;
  console.log(calls / spent);
}
