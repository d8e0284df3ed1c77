// Restarts, cut connections, proxies, changed keys and forks.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { all, newFolder, newStore, run, serve, served, text, token } from "./kit.js";
import graven, { entryPoint } from "./package.js";

const { ForkError, StateError, Transaction, verifyCheckpoint, verifyProof } = graven;
const server = served.skip ? null : await serve(await newStore());

test("the checkpoint is the graven command's by default", served, async () => {
  const ledger = server.client({ state: undefined });
  const { checkpoint } = await ledger.put("a", "1");
  const logs = join(process.env.XDG_STATE_HOME, "graven", "logs");
  const folder = join(logs, readdirSync(logs).find((name) => name.startsWith(checkpoint.origin.replace(/[^A-Za-z0-9-]+/g, "_"))));
  assert.equal(readFileSync(join(folder, "checkpoint"), "utf8"), checkpoint.note);
  await server.command("delete", "a");
  assert.ok((await server.client({ state: undefined }).checkpoint()).size > checkpoint.size);

  writeFileSync(join(folder, "checkpoint"), "");
  await assert.rejects(server.client({ state: undefined }).put("unsent", "1"), StateError);
  assert.deepEqual(await all(server.client().list({ prefix: "unsent" })), []);
});

test("the default store starts with a checkpoint that was saved under a URL", served, async () => {
  const other = await serve(await newStore());
  const state = join(process.env.XDG_STATE_HOME, "graven", "http:%2F%2Flocalhost:1", "main", "checkpoint");
  const ledger = other.client({ state });
  const { checkpoint } = await ledger.put("a", "1");
  const offline = new graven.Client("http://localhost:2", { logKey: ledger.logKey, patience: 0, fetch: () => Promise.reject(new Error("unsent")) });
  await assert.rejects(offline.get("a"), /unsent/);
  const logs = join(process.env.XDG_STATE_HOME, "graven", "logs");
  assert.ok(readdirSync(logs).some((name) => existsSync(join(logs, name, "checkpoint")) && readFileSync(join(logs, name, "checkpoint"), "utf8") === checkpoint.note));
});

test("a token requires TLS or this machine", served, () => {
  const options = { logKey: server.client().logKey, token: "t", state: null }; // a new client sends nothing
  for (const url of ["http://localhost", "http://127.0.0.2", "http://[::1]", "https://ledger.invalid"]) new graven.Client(url, options);
  new graven.Client("http://ledger.invalid", { ...options, token: "" });
  for (const url of ["http://localhost.invalid", "http://127.0.0.1.invalid", ["http://localhost", "http://ledger.invalid"]]) {
    assert.throws(() => new graven.Client(url, options), /without TLS/);
  }
});

test("processes that share a file lose no update", { timeout: 120_000 }, async () => {
  const folder = newFolder();
  const count = `
    const store = new (await import(process.argv[1])).FileStore(process.argv[2]);
    for (let done = 0; done < 20; ) {
      const old = await store.read("");
      if (await store.swap("", old, Buffer.from(String(Number(old ?? 0) + 1)))) done++;
    }`;
  writeFileSync(join(folder, "count.staged-by-a-crashed-process"), "");
  await Promise.all([1, 2, 3].map(() => promisify(execFile)(process.execPath, ["--input-type=module", "-e", count, entryPoint, join(folder, "count")])));
  assert.equal(readFileSync(join(folder, "count"), "utf8"), "60");
  assert.deepEqual(readdirSync(folder), ["count"]);
});

test("a rollback and a fork are refused, and the evidence is kept", served, async () => {
  const one = await newStore();
  const two = { ...one, store: join(newFolder(), "copy") };
  cpSync(one.store, two.store, { recursive: true });
  const [real, twin] = await Promise.all([serve(one), serve(two)]);
  const state = join(newFolder(), "checkpoint");
  const { checkpoint } = await real.client({ state }).put("a", "real");
  await assert.rejects(twin.client({ state }).get("a"), { code: "rollback" });
  await assert.rejects(twin.client({ state }).update(), { code: "rollback" });

  const other = await twin.client().put("a", "twin");
  await assert.rejects(real.client({ state }).accept(other.checkpoint.note), ForkError);
  await twin.client().put("a", "longer");
  const fork = await twin.client({ state }).get("a").catch((error) => error);
  const evidence = `${state}.fork-${checkpoint.size}-${verifyCheckpoint(fork.shown, one.logKey).size}`;
  assert.equal(readFileSync(`${evidence}.known`, "utf8"), checkpoint.note);
  assert.notEqual(verifyProof(readFileSync(`${evidence}.proof`), one.logKey, { subject: `size:${checkpoint.size}` }).root, checkpoint.root);
  assert.equal(text((await real.client({ state }).get("a")).value), "real");
});

test("handovers are followed, and a saved checkpoint survives a new logKey", served, async () => {
  const rotating = await serve(await newStore());
  const [state, idle] = [join(newFolder(), "checkpoint"), join(newFolder(), "checkpoint")];
  const ledger = rotating.client({ state });
  await ledger.put("a", "1");
  await rotating.client({ state: idle }).update();
  const newKey = (await rotating.command("key", "rotate")).split("\n")[0];
  const { proof } = await ledger.get("a");
  assert.equal(ledger.logKey, newKey);
  assert.throws(() => verifyProof(proof, rotating.logKey), { code: "signature" });
  assert.equal(verifyProof(proof, rotating.logKey, { handover: readFileSync(`${state}.handover`) }).kind, "present");
  assert.equal(text((await rotating.client({ state: idle, logKey: newKey }).get("a")).value), "1");
  await assert.rejects(server.client({ state: idle }).get("a"), StateError);
});

test("a write and a follower outlast a restart that loses the upload and the receipt", served, async () => {
  let current = await serve(await newStore());
  let crashed = false;
  async function crashing(url, init) {
    const response = await fetch(url, init);
    if (crashed || !url.endsWith("/Commit")) return response;
    crashed = true;
    await current.stop();
    current = await serve(current, { port: current.port });
    throw new TypeError("fetch failed");
  }
  const follower = current.client().follow();
  await follower.next();
  const ledger = current.client({ fetch: crashing });
  assert.equal((await ledger.put("once", randomBytes(300_000))).replayed, true);
  assert.equal((await ledger.history("once")).length, 1);
  const { seq } = await ledger.put("later", "1");
  for (let next = 1; next <= seq; next++) assert.equal((await follower.next()).value.seq, next);
  await follower.return();

  await current.stop();
  await assert.rejects(current.client({ patience: 100 }).put("a", "1", { id: "mine" }), { name: "UnavailableError", id: "mine" });
  await assert.rejects(current.client({ patience: Infinity }).get("a", { signal: AbortSignal.timeout(20) }), { name: "TimeoutError" });
  await run("check", "--store", current.store);
});

test("watches outlast a killed server", served, async () => {
  let current = await serve(await newStore());
  const ledger = current.client({ patience: 120_000 });
  const [keys, events] = [ledger.watch("w/"), ledger.watchEvents("w")];
  for (let n = 0; n < 3; n++) {
    const next = Promise.all([keys.next(), events.next()]);
    if (n > 0) current = await current.stop().then(() => serve(current, { port: current.port }));
    await ledger.put(`w/${n}`, "v");
    await ledger.appendEvents("w", [{ n }]);
    const [change, event] = await next;
    assert.deepEqual([change.value.keyText, JSON.parse(event.value.text).n], [`w/${n}`, n]);
  }
});

test("a follower has patience for each outage", served, async (t) => {
  let outages = 0;
  t.mock.method(performance, "now", () => outages * 60_000);
  async function cutOff(url, init) {
    if (!url.endsWith("/Follow") || outages === 3) return fetch(url, init);
    outages++;
    const end = Buffer.from('{"error":{"code":"unavailable"}}');
    return new Response(Buffer.from([2, 0, 0, 0, end.length, ...end]), { headers: { "Content-Type": "application/connect+json" } });
  }
  const follower = server.client({ fetch: cutOff, patience: 15_000 }).follow();
  assert.equal((await follower.next()).value.seq, 0);
  await follower.return();
});

test("several URLs, a renewed token and a purpose", served, async () => {
  const [down, tokens, purposes] = [`${server.url}/down`, ["expired", "expired"], new Set()];
  function nodes(url, init) {
    purposes.add(Buffer.from(init.headers.get("Graven-Purpose"), "latin1").toString());
    if (url.startsWith(down)) throw new TypeError("fetch failed");
    return fetch(url, init);
  }
  const options = { logKey: server.logKey, state: null, patience: 0, fetch: nodes, purpose: "Prüfung €", token: async () => tokens.pop() ?? token };
  const ledger = new graven.Client([down, server.url], options);
  await ledger.put("moved", randomBytes(300_000));
  assert.deepEqual([(await ledger.get("moved")).size, tokens, [...purposes]], [300_000, [], ["Prüfung €"]]);
  await assert.rejects(server.client({ token: () => "wrong" }).get("moved"), { code: "unauthenticated" });
  await assert.rejects(ledger.put("a", "1", { id: "mine", signal: AbortSignal.abort() }), { name: "AbortError", id: "mine" });
});

test("a node that never answers is left for the next", served, async () => {
  const paused = `${server.url}/paused`;
  const hang = (signal) => new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  const nodes = (url, { signal, ...init }) => (url.startsWith(paused) ? hang(signal) : fetch(url, init));
  const options = { logKey: server.logKey, token, state: null, patience: 0, timeout: 1, fetch: nodes };
  await new graven.Client([paused, server.url], options).put("resumed", "1", { signal: new AbortController().signal });
  await assert.rejects(new graven.Client(paused, options).get("resumed"), { name: "UnavailableError", message: /no answer within 1 ms/ });
});

test("values and transactions pass a proxy that limits bodies", served, async () => {
  const limited = (url, init) => (init.body?.length > 100_000 ? new Response("<html>", { status: 413 }) : fetch(url, init));
  const ledger = server.client({ fetch: limited });
  const [large, inline] = [randomBytes(400_000), randomBytes(200_000)];
  await ledger.commit(new Transaction().put("large", large).put("inline", inline));
  assert.ok(large.equals((await ledger.get("large")).value));
  assert.ok(inline.equals((await ledger.get("inline")).value));
});
