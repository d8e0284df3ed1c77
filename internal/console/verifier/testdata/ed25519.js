import assert from "node:assert/strict";
import { orNull } from "../bytes.js";
import { parseKey, signs } from "../note.js";
import { inputs } from "./compare.js";

const counts = { all: 0, good: 0 };
for await (const v of inputs()) {
  const key = orNull(() => parseKey(v.vkey));
  assert.deepEqual([key !== null, key !== null && signs(key, v.message, atob(v.sig))], [v.key, v.good], JSON.stringify(v));
  counts.all++;
  counts.good += v.good;
}
assert(counts.good > 0);
console.log(counts);
