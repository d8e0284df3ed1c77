// Checks the JavaScript search against the vectors of terms, which are on standard input.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { bytesOf } from "../../../../console/verifier/bytes.js";
import { withAliases } from "../../../../console/verifier/eventpages.js";
import { skim } from "../../../../console/verifier/eventskim.js";
import { FullSearch, UndecidedError } from "../../../../console/verifier/eventterms.js";

const batch = { key: "events/app/1970-01-01T00/19700101T000000.000000000Z-_u1y0z0", type: "application/vnd.graven.events.v1", n: 1 };

function outcomeOf(query, scan) {
  try {
    const search = new FullSearch(withAliases(query));
    const matches = [...scan(search)];
    search.checkMet();
    return matches.length > 0 ? "match" : "none";
  } catch (error) {
    if (error instanceof UndecidedError) return "undecided";
    return /quotation marks/.test(error.message) ? "malformed" : error.message;
  }
}

for await (const text of createInterface(process.stdin)) {
  const { line, query, outcome } = JSON.parse(text);
  assert.equal(outcomeOf(query, (search) => search.scan(batch, `${line}\n`)), outcome, text);
  assert.equal(outcomeOf(query, (search) => skim(search, batch, bytesOf(`${line}\n`))), outcome, text);
}
