// Each line of standard input is a query, and a searchCase with what package events has found.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { ProofError, bytesOf } from "../../../../console/verifier/bytes.js";
import { Plan } from "../../../../console/verifier/check/plan.js";
import { withAliases } from "../../../../console/verifier/eventpages.js";
import { describeSearch } from "../../../../console/verifier/events.js";
import { skim } from "../../../../console/verifier/eventskim.js";
import { FullSearch, UndecidedError } from "../../../../console/verifier/eventterms.js";

/** Returns null if a batch is misfiled, and undefined if the search is undecided. */
function run(query, batches, scan) {
  const search = new FullSearch(query);
  try {
    const matches = batches.flatMap(({ Key, Type, Value }) => [...scan(search, { key: Key, type: Type, n: 1 }, atob(Value))]);
    return { lines: matches.map(({ time, possible, line }) => `${time} ${possible} ${line}`), tally: search.tally, verdict: search.verdict(9), met: search.fields.map(({ met }) => met) };
  } catch (error) {
    if (error instanceof ProofError) return null;
    if (error instanceof UndecidedError) return undefined;
    throw error;
  }
}

for (const extension of [{ any: [["a=b"]] }, { anyText: [["a"]] }, { aliases: ["a=b"] }]) {
  const planOf = (version) => new Plan(version, { events: { stream: "app", ...extension } }, [], []);
  assert.throws(() => planOf(3), /requires version 4/);
  assert.ok(planOf(4).search);
}

for await (const text of createInterface(process.stdin)) {
  const [asked, go] = JSON.parse(text);
  const query = withAliases(asked);
  const fast = run(query, go.Batches, (search, batch, lines) => skim(search, batch, bytesOf(lines)));
  const plain = run(query, go.Batches, (search, batch, lines) => search.scan(batch, lines));
  try {
    assert.deepEqual(query.aliases ?? null, go.Aliases);
    if (go.Described) assert.equal(describeSearch(query), go.Described);
    assert.equal(fast === undefined, go.Undecided);
    if (plain !== null) assert.equal(plain === undefined, go.Undecided);
    assert.deepEqual(fast?.lines ?? null, go.Lines && go.Lines.map(atob));
    if (fast) assert.deepEqual([fast.tally, fast.verdict], [go.Tally, go.Verdict]);
    if (plain) assert.deepEqual(fast, plain); // only the plain scan finds a misfiled line that cannot match
  } catch (error) {
    console.log(JSON.stringify(query), go.Batches.map(({ Key, Type, Value }) => `${Key} ${Type}\n${atob(Value)}`).join(""), error.message);
    process.exitCode = 1;
  }
}
