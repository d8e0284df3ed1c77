// Checks the JavaScript search against the vectors of verdicts, whose file is the argument.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { rawOf } from "../../../console/verifier/bytes.js";
import { Search } from "../../../console/verifier/events.js";

for (const line of readFileSync(process.argv[2], "utf8").trim().split("\n")) {
  const { name, query, key, type, value, elsewhere, doubts } = JSON.parse(line);
  const search = new Search(query);
  if (key) Array.from(search.scan({ key, type, n: 1 }, rawOf(value)));
  assert.deepEqual([name, search.proven(9, elsewhere).slice(1)], [name, doubts]);
}
