// Each line of standard input is a batch, with the times that package events has found in it, or null if it is misfiled.
import { createInterface } from "node:readline";
import { ProofError } from "../../../../console/verifier/bytes.js";
import { eventsOf } from "../../../../console/verifier/eventbatch.js";
import { linesOf } from "../../../../console/verifier/eventgzip.js";

async function timesOf(batch, value) {
  try {
    return Array.from(eventsOf(batch, await linesOf(batch, value)), (e) => [e.time, e.untimed, e.unsure, e.zoneless, e.continued].join(" "));
  } catch (error) {
    if (error instanceof ProofError) return null;
    throw error;
  }
}

for await (const text of createInterface(process.stdin)) {
  const [key, type, value, expected] = JSON.parse(text);
  const found = await timesOf({ key, type, n: 1 }, atob(value));
  if (JSON.stringify(found) !== JSON.stringify(expected)) {
    console.log(`${key} ${type} ${JSON.stringify(atob(value))} gives ${found}, and in Go ${expected}`);
    process.exitCode = 1;
  }
}
