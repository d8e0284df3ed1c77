// Checks the vectors of version 4 and of pointers. Each line of standard input is then a query and the keys of some pointers, with
// the ranges of pointers and of batches that package events lists.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { ProofError } from "../../../../console/verifier/bytes.js";
import { eventsOf } from "../../../../console/verifier/eventbatch.js";
import { linesOf } from "../../../../console/verifier/eventgzip.js";
import { Hours, POINTER_TYPE } from "../../../../console/verifier/eventpointers.js";
import { FullSearch } from "../../../../console/verifier/eventterms.js";

const vectorsOf = (name) => readFileSync(new URL(`../../../../../testdata/format/events/${name}.jsonl`, import.meta.url), "utf8").trim().split("\n").map((line) => JSON.parse(line));

for (const { name, key, type, value, correct } of vectorsOf("batches4")) {
  const read = async () => Array.from(eventsOf({ key, type, n: 1 }, await linesOf({ key, type, n: 1 }, atob(value))));
  await (correct ? assert.doesNotReject(read, name) : assert.rejects(read, ProofError, name));
}

const day = new FullSearch({ stream: "app", from: "2027-03-02T00:00:00.000000000Z", before: "2027-03-03T00:00:00.000000000Z" });
for (const { name, key, type, valid, touches } of vectorsOf("pointers")) {
  const add = () => new Hours(day).add({ key, type, n: 1 });
  if (valid) assert.equal(add(), touches, name);
  else assert.throws(add, ProofError, name);
}

for await (const text of createInterface(process.stdin)) {
  const [query, pointers, ...expected] = JSON.parse(text);
  const hours = new Hours(new FullSearch(query));
  for (const key of pointers) hours.add({ key, type: POINTER_TYPE, n: 1 });
  assert.deepEqual([hours.pointerKeys(), hours.keys()], expected.map((ranges) => ranges.map(({ From, To }) => ({ from: atob(From), to: atob(To) }))), text);
}
