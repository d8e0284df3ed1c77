// Lets the Go tests in internal/client/foreign_test.go call this client. internal/tests/conformance describes the protocol.
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import graven from "./package.js";

const { Client, ConflictError, ErasedError, ForkError, GravenError, NotFoundError, Transaction, VerificationError } = graven;
const [clients, watches] = [new Map(), new Map()];
const decode = (text = "") => Buffer.from(text, "base64");
const encode = (data) => (data ? Buffer.from(data).toString("base64") : null);

/** Collects items in `answer.result`, where they stay if the iteration fails. */
async function collect(answer, items, describe, count = Infinity) {
  answer.result = [];
  for await (const item of items) if (answer.result.push(describe(item)) === count) break;
  return answer.result;
}

const operations = {
  open(_, { client, url, vault, token, log_key: logKey, state = null, patience_ms: patience }) {
    clients.set(client, new Client(url, { vault, token, logKey, state: state === "default" ? undefined : state, patience }));
  },
  close(_, { client }) {
    clients.delete(client);
  },
  async checkpoint(ledger) {
    return { note: encode((await ledger.checkpoint())?.note) ?? "", log_key: ledger.logKey };
  },
  async update(ledger) {
    await ledger.update();
  },
  async get(ledger, { key, at, time }) {
    const { seq, n, type, value } = await ledger.get(decode(key), { at, time });
    return { seq, n, type, value: encode(value) };
  },
  async read(ledger, { key }, answer) {
    const { size, stream } = await ledger.getStream(decode(key));
    const parts = [];
    try {
      for await (const part of stream) parts.push(part);
    } finally {
      answer.result = { size, value: encode(Buffer.concat(parts)) };
    }
    return answer.result;
  },
  list(ledger, { prefix, limit, reverse, at, time }, answer) {
    return collect(answer, ledger.list({ prefix: decode(prefix), limit, reverse, at, time }), ({ key, seq, id }) => ({ key: encode(key), seq, id }));
  },
  async history(ledger, { key, at, time }) {
    return (await ledger.history(decode(key), { at, time })).map(({ seq, n, id = null }) => ({ seq, n, id }));
  },
  find(ledger, { id }, answer) {
    return collect(answer, ledger.find(id), ({ seq, op, key }) => ({ seq, op, key: encode(key) }));
  },
  async prove(ledger, { subject }) {
    return { file: encode((await ledger.prove(subject)).proof) };
  },
  verify(_, { file, log_key: logKey }) {
    graven.verifyProof(decode(file), logKey);
  },
  async ops(ledger, { seq = 0 }) {
    const { record } = await ledger.record(seq);
    return (await ledger.ops(record)).map(({ key, value = null }) => ({ key: encode(key), id: value }));
  },
  follow(ledger, { from, count }, answer) {
    return collect(answer, ledger.follow(from), ({ line }) => line, count);
  },
  async watch(ledger, { client, prefix, stream, where, after, count }, answer) {
    if (!watches.has(client)) watches.set(client, stream ? ledger.watchEvents(stream, { where, after }) : ledger.watch(decode(prefix), { after }));
    const staysOpen = { [Symbol.asyncIterator]: () => ({ next: () => watches.get(client).next() }) };
    const describe = ({ key, line, n, deleted, everyVersion, position }) => ({ key: encode(key), line: encode(line), n, deleted, every_version: everyVersion, position });
    return collect(answer, staysOpen, describe, count).catch((error) => {
      throw error instanceof RangeError ? new GravenError(error.message) : error; // a refused position
    });
  },
  async commit(ledger, { id, ops }) {
    const tx = new Transaction({ id });
    for (const { op, key, value, type, stream, if: condition } of ops) {
      if (op === "delete") tx.delete(decode(key), { if: condition });
      else tx.put(decode(key), stream ? Readable.from([decode(value)]) : decode(value), { type, if: condition });
    }
    const { seq, replayed } = await ledger.commit(tx);
    return { seq, replayed };
  },
};

function describeError(error) {
  const kinds = { fork: ForkError, lie: VerificationError, not_found: NotFoundError, erased: ErasedError, conflict: ConflictError, other: GravenError };
  const fits = (name) => error instanceof kinds[name] && (name !== "lie" || error.showsTampering);
  const kind = Object.keys(kinds).find(fits) ?? "crash";
  const evidence = kind === "fork" ? { known: encode(error.known), shown: encode(error.shown), proof: encode(error.proof) } : {};
  return { kind, id: error.id, message: kind === "crash" ? error.stack : error.message, ...evidence };
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  const answer = { result: null };
  try {
    answer.result = (await operations[request.op](clients.get(request.client), request, answer)) ?? {};
  } catch (error) {
    answer.error = describeError(error);
  }
  process.stdout.write(`${JSON.stringify(answer)}\n`);
}
