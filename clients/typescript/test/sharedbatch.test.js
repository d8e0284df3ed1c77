// Batches that several data subjects share (docs/format.md §58). The graven command is the independent reader.
import assert from "node:assert/strict";
import { test } from "node:test";
import { all, intercepting, newStore, serve, served, text } from "./kit.js";
import graven from "./package.js";

const { UsedIdError, verifyProof, verifyValue } = graven;
const server = served.skip ? null : await serve(await newStore());
const ledger = server?.client();
await server?.command("retention", "set", "people", "--encrypt");

const declare = (stream, ...flags) => server.command("events", "set", stream, "--class", "people", "--subject-field", "user", ...flags);
const batchesOf = async (stream, options) => (await all(ledger.list({ prefix: `events/${stream}/`, ...options }))).filter(({ keyText }) => !keyText.includes("/~"));
const isShared = ({ type }) => type.endsWith("; shared=1");
const found = async (search) => (await all(search)).map((match) => match.text);
const read = (stream) => new Response(stream).text();
const time = "2026-03-01T12:00:00Z";
const eventsOf = (stream, users, each = 1, more = {}) => Array.from({ length: users * each }, (_, n) => ({ time, user: `${stream}-${n % users}`, n, ...more }));

/** Makes a stream with one batch of 12 events of 6 users, and erases the second user. */
async function withErasure(stream) {
  await declare(stream);
  await ledger.appendEvents(stream, eventsOf(stream, 6, 2), { id: stream, time });
  await server.command("shred", "--data-subject", `${stream}-1`);
  return (await batchesOf(stream))[0];
}

/** Returns a client that gets the answers with values changed. */
const liedTo = (change, options, send = fetch) => server.client({ ...options, fetch: intercepting("Prove", (answer) => (answer.decrypted ? change(answer) : answer), send) });

test("subjects with few events share a batch", served, async () => {
  const cases = {
    three: [eventsOf("a", 3), [false, false, false]],
    four: [eventsOf("a", 4, 7), [true]],
    busy: [[...eventsOf("a", 4), ...eventsOf("b", 1, 8), ...eventsOf("c", 1, 1, { pad: "x".repeat(16 << 10) }), { time }], [true, false, false, false]],
    many: [eventsOf("a", 1026), [true, false, false]],
    long: [eventsOf("a", 12, 1, { pad: "x".repeat(15_000) }), [true, true]],
    spans: [[...eventsOf("a", 4), ...eventsOf("b", 4, 1, { time: "2026-03-01 12:00:00" })], [true, true]],
  };
  for (const [stream, [events, expected]] of Object.entries(cases)) {
    await declare(stream, "--compress");
    await ledger.appendEvents(stream, events);
    assert.deepEqual((await batchesOf(stream)).map(isShared), expected, stream);
    const lines = await found(ledger.searchEvents(stream));
    assert.deepEqual(lines, (await server.command("events", "search", stream)).split("\n"));
    assert.deepEqual(lines.sort(), events.map((event) => JSON.stringify(event)).sort());
  }
});

test("a receipt must have the full key", served, async () => {
  await declare("receipts");
  const changeKey = (change) => (answer) => ({ ...answer, encrypted: answer.encrypted.map((entry) => ({ ...entry, valueKey: change(Buffer.from(entry.valueKey, "base64")).toString("base64") })) });
  const lies = [
    [changeKey((key) => key.subarray(0, 64)), /lacks the keys of its lines/],
    [changeKey((key) => key.subarray(0, -49)), /does not have the lines of its key/],
    [changeKey((key) => key.fill(7, key.length - 32)), /does not have the ops that were sent/],
    [(answer) => ({ ...answer, encrypted: [] }), /is not encrypted/],
  ];
  for (const [lie, message] of lies) await assert.rejects(server.client({ fetch: intercepting("Commit", lie) }).appendEvents("receipts", eventsOf("r", 4)), { name: "VerificationError", message });
});

test("a repeated call stores nothing twice", served, async () => {
  await declare("again");
  const append = (options) => server.client().appendEvents("again", eventsOf("again", 4), { id: "again", ...options });
  const { seq } = await append({ time });
  for (const options of [{ time }, {}]) assert.equal((await append(options)).seq, seq);
  await server.command("shred", "--data-subject", "again-1");
  for (const options of [{}, { time }]) await assert.rejects(append(options), UsedIdError);
  assert.equal((await batchesOf("again")).length, 1);
});

test("a search skips erased lines, and counts and numbers them as the command does", served, async () => {
  await withErasure("erased");
  const token = await server.command("grant", "reader", "--role", "read,prove", "--prefix", "events/erased/");
  for (const client of [ledger, server.client({ token })]) {
    for (const [options, flags] of [[{}, []], [{ text: ["user"] }, ["--text", "user"]], [{ from: time }, ["--since", time]]]) {
      const search = client.searchEvents("erased", options);
      assert.deepEqual(await found(search), (await server.command("events", "search", "erased", ...flags)).split("\n"));
      assert.deepEqual(search.result.tally, { matches: 10, possible: 0, events: 10, batches: 1, erased: 2 });
      assert.match(search.result.verdict[1], /^ERASED batches.*: 2\./);
      const first = client.searchEvents("erased", { ...options, newestFirst: true, limit: 7 });
      const newest = await found(first);
      const cursor = first.result.nextCursor;
      const rest = await found(client.searchEvents("erased", { ...options, newestFirst: true, cursor }));
      assert.deepEqual([...newest, ...rest].map((line) => JSON.parse(line).n), [11, 5, 10, 4, 9, 3, 8, 2, 6, 0]);
      assert.deepEqual(rest, (await server.command("events", "search", "erased", "--newest", "--limit", "7", "--cursor", cursor)).split("\n"));
    }
  }
});

test("the key of a shared batch reads as its lines", served, async () => {
  const version = await withErasure("plain");
  const entry = await ledger.get(version.key);
  const lines = text(entry.value);
  assert.deepEqual(lines.split("\n").map((line) => line && JSON.parse(line.split("\t")[1]).n), [0, 6, "", "", 2, 8, 3, 9, 4, 10, 5, 11, ""]);
  const [op] = await ledger.ops((await ledger.record(version.seq)).record);
  assert.equal(await read(ledger.value((await ledger.history(version.key))[0])), lines);
  assert.equal(await read(ledger.opValue(version.seq, 0, op)), lines);
  assert.equal(text((await batchesOf("plain", { values: true }))[0].value), lines);
  assert.equal((await new Response(ledger.value(version, { stored: true })).arrayBuffer()).byteLength, version.size);

  const proof = verifyProof(entry.proof, server.logKey);
  await verifyValue(proof, lines, entry.valueKey);
  await assert.rejects(verifyValue(proof, lines.replace("plain-0", "plain-9"), entry.valueKey), { code: "value" });
});

test("an empty line requires the proof of its own erasure", served, async () => {
  await withErasure("elsewhere");
  const { key } = await withErasure("hidden");
  let others;
  await found(liedTo((answer) => ({ ...answer, erasures: (others = answer.erasures) })).searchEvents("elsewhere"));
  assert.equal(others.length, 1);
  const token = await server.command("grant", "prefix", "--role", "read,prove", "--prefix", "events/hidden/");
  for (const options of [{}, { token }]) {
    for (const lie of [() => [], () => others, ({ proof }) => [proof]]) {
      const client = liedTo((answer) => ({ ...answer, erasures: lie(answer) }), options);
      await assert.rejects(found(client.searchEvents("hidden")), { code: "unverified", message: /gives no proof/ });
      await assert.rejects(client.get(key), { code: "unverified", message: /gives no proof/ });
    }
  }
  const forging = liedTo((answer) => ({ ...answer, erasures: answer.erasures.map((file) => file.replace(/\nsum ./, "\nsum x")) }));
  await assert.rejects(found(forging.searchEvents("hidden")), { name: "VerificationError" });

  const trusting = liedTo((answer) => ({ ...answer, erasures: [] }), { trustErasures: true }).searchEvents("hidden");
  assert.equal((await found(trusting)).length, 10);
  assert.match(trusting.result.verdict.at(-2), /^NOT VERIFIED.*: 2\.$/);
});

test("neither sealed nor changed lines pass as the plaintext", served, async () => {
  const { key } = await withErasure("sealed");
  const withoutHeader = (url, options) => {
    options.headers.delete("Graven-Events-Version");
    return fetch(url, options);
  };
  const changing = (change) => liedTo((answer) => ({ ...answer, decrypted: answer.decrypted.map((entry) => ({ ...entry, value: btoa(change(atob(entry.value))) })) }));
  const lies = [
    [server.client({ fetch: withoutHeader }), /has not sent the events/],
    [changing((lines) => lines.replace("sealed-0", "sealed-9")), /has not sent the events/],
    [changing((lines) => lines.replace(/.*/, "")), /does not have the lines of its key/],
  ];
  for (const [client, message] of lies) {
    await assert.rejects(found(client.searchEvents("sealed", { where: ["user=sealed-0"] })), { name: "VerificationError", message });
    await assert.rejects(client.get(key), { name: "VerificationError", message });
  }
});
