// The buffering writer of events. The graven command is the independent reader.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { test } from "node:test";
import { all, intercepting, newStore, serve, served, text } from "./kit.js";

const server = served.skip ? null : await serve(await newStore());
const HOUR = 3_600_000;

const numbersIn = (output) => output.split("\n").map((line) => JSON.parse(line).n);
const stored = async (stream) => numbersIn(await server.command("events", "search", stream));
const upTo = (count) => Array.from({ length: count }, (_, n) => n);

/** Returns options that collect a writer's reports. */
function listening() {
  const [reports, warnings] = [[], []];
  const onUndelivered = ({ lines, unknown, error }) => reports.push(...lines.map((line) => ({ line: line && text(line), unknown, error })));
  return { reports, warnings, options: { onUndelivered, onWarning: (warning) => warnings.push(warning) } };
}

/** Returns a client whose commits wait until `open` is called. */
function gated() {
  let open;
  const promise = new Promise((resolve) => (open = resolve));
  return { open, client: server.client({ fetch: intercepting("Commit", (answer) => promise.then(() => answer)) }) };
}

test("events are sent by size, by delay and on request", served, async () => {
  const commits = new EventEmitter();
  const client = server.client({ fetch: intercepting("Commit", (answer) => (commits.emit("commit"), answer)) });
  const { warnings, options } = listening();
  const bySize = client.eventWriter("sized", { whenFull: "block", maxDelay: HOUR, batchBytes: 710, ...options });
  const sent = once(commits, "commit");
  for (const n of upTo(25)) await bySize.write({ n });
  await sent;
  await bySize.flush();
  assert.deepEqual(await stored("sized"), upTo(25));
  assert.equal(new Set((await all(client.searchEvents("sized"))).map(({ seq }) => seq)).size, 3);
  for (const line of ['{"n":25,"at":"9:14"}', '{"n":26,"at":"9:15"}']) await Promise.all([bySize.write(line), bySize.flush()]);
  await bySize.close();
  assert.match(warnings.join("\n"), /^stream "sized": 1 of 1 events are possible matches for any dates[^\n]*$/);

  const byDelay = client.eventWriter("delayed", { whenFull: "block", maxDelay: 20 });
  await Promise.all([once(commits, "commit"), byDelay.write({ n: 0 }), byDelay.write({ n: 1 })]);
  assert.deepEqual(await stored("delayed"), [0, 1]);
  await byDelay.close();
  assert.throws(() => client.eventWriter("app", {}), /whenFull is required/);
});

test("a full buffer drops or blocks, as chosen", served, async () => {
  const dropping = gated();
  const { reports, options } = listening();
  const writer = dropping.client.eventWriter("dropped", { whenFull: "drop", bufferBytes: 3 * 71, ...options });
  assert.deepEqual(await Promise.all(upTo(5).map((n) => writer.write({ n }))), [true, true, true, false, false]);
  assert.deepEqual(reports.map(({ line, unknown }) => [Object.keys(JSON.parse(line)), JSON.parse(line).n, unknown]), [[["time", "n"], 3, false], [["time", "n"], 4, false]]);
  dropping.open();
  await writer.flush();
  assert.deepEqual([await writer.write({ n: 1n }), reports[2].line], [false, null]);
  await assert.rejects(writer.close(), { name: "UndeliveredError", events: 3, maybeStored: 0 });
  assert.deepEqual([await writer.write({ n: 9 }), reports[3].error.message], [false, "the writer is closed"]);
  assert.deepEqual(await stored("dropped"), [0, 1, 2]);

  const blocking = gated();
  const patient = blocking.client.eventWriter("blocked", { whenFull: "block", bufferBytes: 3 * 71, ...options });
  const [accepted, impatient] = [[], new AbortController()];
  const writes = upTo(8).map((n) => patient.write({ n }, n === 4 ? { signal: impatient.signal } : {}).then((ok) => ok && accepted.push(n)));
  impatient.abort();
  await writes[4];
  assert.deepEqual(accepted, [0, 1, 2]);
  const closed = patient.close();
  blocking.open();
  await assert.rejects(closed, { events: 1 });
  assert.deepEqual(await stored("blocked"), [0, 1, 2, 3, 5, 6, 7]);
});

test("an event that the vault refuses does not take others with it", served, async () => {
  const refusing = (url, request) => {
    const hasBad = url.endsWith("/Commit") && JSON.parse(text(request.body)).ops.some(({ put }) => atob(put.bytes).includes('"n":5'));
    return hasBad ? Response.json({ code: "invalid_argument", message: "too bad" }, { status: 400 }) : fetch(url, request);
  };
  const { reports, options } = listening();
  const writer = server.client({ fetch: refusing }).eventWriter("refused", { whenFull: "block", maxDelay: HOUR, ...options });
  for (const n of upTo(9)) await writer.write({ n });
  await assert.rejects(writer.flush(), { name: "UndeliveredError", events: 1, maybeStored: 0, message: /too bad/ });
  assert.deepEqual([await stored("refused"), reports.map(({ line }) => JSON.parse(line).n)], [[0, 1, 2, 3, 4, 6, 7, 8], [5]]);
});

test("a batch whose answer was lost is sent again, and stored once", served, async () => {
  let answers = 0;
  const { warnings, options } = listening();
  const fetch = intercepting("Commit", (answer) => (answers++ === 0 ? Promise.reject(new Error("the answer was lost")) : answer));
  const writer = server.client({ fetch, patience: 0 }).eventWriter("lost", { whenFull: "block", maxDelay: HOUR, ...options });
  for (const n of upTo(3)) await writer.write({ n });
  await writer.close();
  assert.deepEqual([await stored("lost"), answers], [[0, 1, 2], 2]);
  assert.match(warnings[0], /will be sent again.*the answer was lost/);
});

test("a writer that gives up says whether the outcome is unknown", served, async () => {
  const giveUp = new AbortController();
  const { reports, options } = listening();
  const fetch = intercepting("Commit", () => Promise.reject(new Error("the answer was lost")));
  const writer = server.client({ fetch, patience: 0 }).eventWriter("unknown", { whenFull: "block", batchBytes: 1, ...options, onWarning: () => giveUp.abort() });
  await Promise.all([writer.write({ n: 0 }), writer.write({ n: 1 })]);
  await assert.rejects(writer.close({ signal: giveUp.signal }), { events: 2, maybeStored: 1 });
  assert.deepEqual(reports.map(({ line, unknown }) => [JSON.parse(line).n, unknown]), [[0, true], [1, false]]);
  assert.deepEqual(await stored("unknown"), [0]);
});

test("with a server that is killed under load, every acknowledged event is there once", served, async () => {
  const KILLS = 4;
  const store = await newStore();
  let victim = await serve(store);
  await victim.command("events", "set", "load", "--compress");
  const token = await victim.command("grant", "load", "--role", "append", "--prefix", "events/load/");
  const progress = new EventEmitter();
  let [next, running, answers, interrupted] = [0, true, 0, 0];
  const watched = (url, request) => fetch(url, request).then(
    (response) => (url.endsWith("/Commit") && ++answers % 20 === 0 && progress.emit("busy"), response),
    (error) => (url.endsWith("/Commit") && interrupted++, Promise.reject(error)));
  const newClient = () => victim.client({ token, fetch: watched, patience: 0 });
  const { reports, options } = listening();

  async function appending(client) {
    while (running) {
      const [events, id] = [upTo(5).map(() => ({ n: next++ })), crypto.randomUUID()];
      while (!(await client.appendEvents("load", events, { id }).catch((error) => assert.equal(error.code, "unavailable", error)))) await restarted;
    }
  }
  async function writing(client) {
    const writer = client.eventWriter("load", { whenFull: "block", batchBytes: 1000, bufferBytes: 4000, ...options });
    while (running) assert.ok(await writer.write({ n: next++ }));
    await writer.close();
  }
  let restarted = Promise.resolve();
  async function killing() {
    for (let kills = 0; kills < KILLS; kills++) {
      await once(progress, "busy");
      await (restarted = victim.stop().then(async () => (victim = await serve(store, { port: victim.port }))));
    }
    await once(progress, "busy");
  }
  await Promise.all([appending(newClient()), appending(newClient()), appending(newClient()), writing(newClient()), writing(newClient()), killing()]
    .map((work) => work.finally(() => (running = false))));

  assert.deepEqual(reports, []);
  assert.ok(interrupted >= KILLS, `only ${interrupted} commits were interrupted`);
  assert.deepEqual(numbersIn(await victim.command("events", "search", "load")).sort((a, b) => a - b), upTo(next));
});
