// Checks the sentences about a package. TestPackageSummary checks those of the command with the same file.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { rawOf } from "../bytes.js";
import { verdictOf } from "../check/verdict.js";

for (const c of JSON.parse(readFileSync(new URL("verdicts.json", import.meta.url)))) {
  const selection = { ...c.selection, prefix: rawOf(c.selection.prefix ?? "") };
  const report = { version: c.version, origin: "example/hr", time: "2027-03-01T09:30:00.900000000Z", selection, counts: c.counts, complete: !c.incomplete };
  const verdict = verdictOf({ report, signed: !c.unsigned, matches: c.matches, doubts: [] }, { ...c, basis: "the verifier key that you entered" });
  assert.deepEqual(verdict, { sentences: c.sentences, caveats: c.caveats });
}
