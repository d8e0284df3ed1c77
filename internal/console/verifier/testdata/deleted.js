// Takes each check out of a copy of the verifier, one at a time, and asks whether a vector then
// shows a difference from Go. Only vectors that the check had refused can.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { difference, inputs } from "./compare.js";

const checks = [];
let deleted, failed;
globalThis.guard = (id, check) => (ok, ...rest) => {
  if (ok || id === deleted) return;
  failed = id;
  check(ok, ...rest);
};

const copy = mkdtempSync(join(tmpdir(), "verifier-"));
process.on("exit", () => rmSync(copy, { recursive: true }));
cpSync(new URL("..", import.meta.url), copy, { recursive: true });
for (const name of readdirSync(copy).filter((name) => name.endsWith(".js") && name !== "memory.js")) {
  const lines = readFileSync(join(copy, name), "utf8").split("\n").map((line, i) =>
    line.replace(/(?<!function )\b(?:need|(\w+)\.expect)\(/, (_, reader) => {
      const id = checks.push({ place: `${name}:${i + 1}: ${line.trim().slice(0, 90)}`, vectors: [] }) - 1;
      return `guard(${id}, ${reader ? `${reader}.expect.bind(${reader})` : "need"})(`;
    }),
  );
  writeFileSync(join(copy, name), lines.join("\n"));
}
const verifier = await import(pathToFileURL(join(copy, "index.js")));

for await (const vector of inputs()) {
  if (vector.want) continue;
  assert(!difference(verifier, vector), vector.name);
  checks[failed].vectors.push(vector);
}
const counts = { noticed: 0, "refused by another check": 0, "not reached": 0 };
for (const [id, { place, vectors }] of checks.entries()) {
  if (place.includes('"sum"') || place.includes("sum ===")) console.log(`${vectors.length} vectors end at ${place}`);
  if (place.includes("end >= 0")) continue; // without it a reader goes round for ever
  deleted = id;
  const outcome = vectors.some((vector) => difference(verifier, vector)) ? "noticed" : vectors.length ? "refused by another check" : "not reached";
  counts[outcome]++;
  if (outcome !== "noticed") console.log(`${outcome}: ${place}`);
}
console.log(counts);
assert(counts.noticed >= 124, "the vectors have become weaker");
