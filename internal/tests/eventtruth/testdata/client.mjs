// Appends or searches for each request on standard input, and prints the answers.
import { json } from "node:stream/consumers";
import graven from "../../../../clients/typescript/test/package.js";

const { url, token, key, requests } = await json(process.stdin);
const ledger = new graven.Client(url, { token, logKey: key, state: null });

async function answer({ stream, events, from, before }) {
  if (events) return (await ledger.appendEvents(stream, events)).seq;
  const matches = [];
  try {
    for await (const { text, possible } of ledger.searchEvents(stream, { from, before })) matches.push({ line: text, possible });
  } catch (error) {
    if (!(error instanceof graven.VerificationError)) throw error;
    return { caught: true };
  }
  return { matches };
}

const answers = [];
for (const request of requests) answers.push(await answer(request));
console.log(JSON.stringify(answers));
