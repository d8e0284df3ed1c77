// Checks the JavaScript search against the vectors of verdicts, whose file is the argument.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { rawOf } from "../../../../console/verifier/bytes.js";
import { Search } from "../../../../console/verifier/events.js";
import { FullSearch } from "../../../../console/verifier/eventterms.js";

for (const line of readFileSync(process.argv[2], "utf8").trim().split("\n")) {
  const { name, query, key, type, value, earlier, extent, verdict } = JSON.parse(line);
  const search = earlier ? new Search(query) : new FullSearch(query);
  if (key) Array.from(search.scan({ key, type, n: 1 }, rawOf(value)));
  assert.deepEqual([name, search.verdict(9, extent)], [name, verdict]);
}
