// The client against an honest server. internal/client/foreign_test.go has a lying one.
import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { createReadStream, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { test } from "node:test";
import { all, newFolder, newStore, run, serve, served, start, text, token } from "./kit.js";
import graven from "./package.js";

const { Client, ConflictError, NotFoundError, QuorumError, Transaction, VerificationError, WitnessPolicy, idOf, subjects, verifyProof, verifyValue } = graven;
const server = served.skip ? null : await serve(await newStore());
const keysOf = async (entries) => (await all(entries)).map(({ keyText }) => keyText);
const sha256 = (bytes) => createHash("sha256").update(bytes).digest("hex");

test("put, get, delete, history and the past", served, async () => {
  const ledger = server.client();
  const first = await ledger.put("a", "one", { type: "text/plain" });
  const second = await ledger.put("a", new Uint16Array([0x7774]));
  const deletion = await ledger.delete("a");
  await assert.rejects(ledger.get("a"), (error) => error instanceof NotFoundError && error.deletedBy === deletion.seq);
  await assert.rejects(ledger.get("never"), (error) => verifyProof(error.proof, server.logKey, { subject: "never" }).kind === "absent");
  await assert.rejects(ledger.history("never"), NotFoundError);
  await assert.rejects(ledger.delete("never"), { name: "ServerError", code: "not_found" });
  await assert.rejects(ledger.record(1_000_000), { name: "ServerError", code: "not_found" });
  await ledger.delete("absent", { allowAbsent: true });

  const old = await ledger.get("a", { at: BigInt(first.seq) });
  assert.deepEqual([text(old.value), old.type, old.seq, old.n, old.id], ["one", "text/plain", first.seq, 1, idOf("one")]);
  assert.equal(text((await ledger.get("a", { time: second.time })).value), "tw");
  assert.equal(await ledger.seqAt(new Date("2999-01-01")), (await ledger.checkpoint()).size - 1);
  const versions = await ledger.history("a");
  assert.deepEqual(versions.map(({ seq, deleted }) => [seq, deleted]), [[deletion.seq, true], [second.seq, false], [first.seq, false]]);
  assert.equal(text(Buffer.concat(await all(ledger.value(versions[2])))), "one");
  assert.equal((await ledger.history("a", { at: second.seq })).length, 2);

  const proof = verifyProof(old.proof, server.logKey, { subject: subjects.past("a", { at: first.seq }) });
  await verifyValue(proof, "one");
  await assert.rejects(verifyValue(proof, "two"), { code: "value" });
});

test("history comes in pages", served, async () => {
  const seqs = [];
  for (let n = 0; n < 5; n++) seqs.unshift((await server.client().put("paged", String(n))).seq);
  const sent = [];
  const through = (edit) => server.client({
    async fetch(url, init) {
      const response = await fetch(url, init);
      if (!url.endsWith("/Prove")) return response;
      const answer = await response.json();
      sent.push(answer.versions.length);
      return Response.json({ ...answer, versions: edit(answer.versions) });
    },
  });
  const seqsOf = async (ledger, options) => (await ledger.history("paged", options)).map(({ seq }) => seq);
  assert.deepEqual([await seqsOf(through((files) => files), { limit: 2 }), sent], [seqs.slice(0, 2), [2]]);
  assert.deepEqual(await seqsOf(through((files) => files.slice(0, 2))), seqs);
  for (const edit of [() => [], (files) => files.slice(1), (files) => files.toSpliced(1, 1), (files) => [...files, files.at(-1)]]) {
    await assert.rejects(seqsOf(through(edit)), { name: "VerificationError" });
  }
  const withoutPages = (url, init) => fetch(url, { ...init, headers: [...new Headers(init.headers)].filter(([name]) => name !== "graven-limit") });
  const old = server.client({ fetch: withoutPages });
  assert.deepEqual(await old.history("paged", { at: seqs[1], limit: 2 }), await server.client().history("paged", { at: seqs[1], limit: 2 }));
});

test("keys are bytes", served, async () => {
  const ledger = server.client();
  // In UTF-16, the emoji would come before U+FF5E.
  const keys = ["\0", '"at":1}', "%2F+&#?", "..", "\u007f", "\ufeffx", "\uff5e", "😀", [0xff], Array(1022).fill(0xff)].map((key) => Buffer.concat([Buffer.from("k/"), Buffer.from(key)]));
  const tx = new Transaction();
  for (const key of [...keys, "..", "record:1"]) tx.put(key, key, { type: 'x/"é"' });
  await ledger.commit(tx);
  assert.deepEqual((await all(ledger.list({ prefix: "k/" }))).map(({ key }) => Buffer.from(key)), keys);
  for (const key of [...keys, "..", "record:1"]) {
    assert.deepEqual(Buffer.concat(await all((await ledger.getStream(key)).stream)), Buffer.from(key));
  }
  await ledger.put("empty", "");
  assert.equal((await ledger.get("empty")).value.length, 0);
  assert.deepEqual(await all((await ledger.getStream("empty")).stream), []);
});

test("wrong arguments are refused before any request", served, async () => {
  const ledger = server.client({ fetch: () => assert.fail("a request was sent"), patience: 0 });
  const calls = [
    () => ledger.get(""),
    () => ledger.get("x".repeat(1025)),
    () => ledger.get("\ud800"),
    () => ledger.get("a", 3),
    () => ledger.get("a", { at: 0 }),
    () => ledger.get("a", { at: 2n ** 53n + 1n }),
    () => ledger.get("a", { at: 2, time: new Date() }),
    () => ledger.get("a", { time: "2026-02-30T00:00:00Z" }),
    () => ledger.put("a", { json: true }),
    () => ledger.put("a", undefined),
    () => ledger.put("a", "v", { iff: { absent: true } }),
    () => ledger.put("a", "v", { if: { absent: false } }),
    () => ledger.put("a", "v", { if: { absent: true, seq: 1 } }),
    () => all(ledger.list({ limit: -1 })),
    async () => new Client("localhost:7410", { logKey: server.logKey }),
    async () => new Client(server.url, { token }),
    async () => new Client(server.url, { logKey: "not a key" }),
  ];
  for (const call of calls) await assert.rejects(call, (error) => error instanceof TypeError || error instanceof RangeError, String(call));
});

test("a transaction has conditions, and is written once", served, async () => {
  const ledger = server.client();
  const { seq } = await ledger.put("t/1", "1", { if: { absent: true } });
  const tx = new Transaction().put("t/2", "2", { if: { seq: 0 } }).append("note").require("t/1", { value: idOf("1") }).requireUnchanged("t/", "", seq);
  const receipt = await ledger.commit(tx);
  const again = await ledger.commit(tx);
  assert.deepEqual([receipt.replayed, again.replayed, again.seq], [false, true, receipt.seq]);
  const ops = await ledger.ops((await ledger.record(receipt.seq)).record);
  assert.deepEqual(ops.map(({ op }) => op), ["if", "if", "put", "append"]);
  assert.equal(text(Buffer.concat(await all(ledger.opValue(receipt.seq, 3, ops[3])))), "note");

  await assert.rejects(ledger.put("t/2", "other", { id: tx.id }), { name: "ConflictError", usedBy: receipt.seq });
  await assert.rejects(ledger.delete("t/1", { if: { seq: receipt.seq } }), { name: "ConflictError", usedBy: null });
  await assert.rejects(ledger.commit(new Transaction().put("t/3", "3").requireUnchanged("t/", "t0", seq)), ConflictError);
  assert.deepEqual(await keysOf(ledger.list({ prefix: "t/" })), ["t/1", "t/2"]);
});

test("a list of several pages is of one moment", served, async () => {
  const ledger = server.client();
  const keys = Array.from({ length: 1003 }, (_, i) => `page/${String(i).padStart(4, "0")}`);
  await ledger.commit(keys.reduce((tx, key) => tx.put(key, key), new Transaction()));
  const seen = [];
  for await (const { keyText, value } of ledger.list({ prefix: "page/", values: true })) {
    assert.equal(text(value), keyText);
    if (seen.push(keyText) === 1) await ledger.delete(keys.at(-1));
  }
  assert.deepEqual(seen, keys);
  assert.deepEqual(await keysOf(ledger.list({ from: keys[5], to: keys[9], reverse: true, limit: 3 })), [keys[8], keys[7], keys[6]]);
  assert.deepEqual((await all(ledger.find(keys[700]))).map(({ keyText, op }) => [keyText, op]), [[keys[700], 700]]);
});

test("a list between two commits has what was written since the first", served, async () => {
  const ledger = server.client();
  await ledger.commit(["b", "c", "d", "f"].reduce((tx, key) => tx.put(`m/${key}`, "old"), new Transaction()));
  const { seq } = await ledger.commit(new Transaction().put("m/a", "new").delete("m/b").put("m/d", "new").put("m/g", "new").put("n", "new"));
  await ledger.put("m/e", "later");
  const expected = ["m/a new", "m/c old", "m/d new", "m/f old", "m/g new"];
  for (const reverse of [false, true]) {
    for (const limit of [undefined, 0, 1, 2, 4]) {
      const entries = await all(ledger.list({ prefix: "m/", at: seq, values: true, reverse, limit }));
      assert.deepEqual(entries.map(({ keyText, value }) => `${keyText} ${text(value)}`), (reverse ? expected.toReversed() : expected).slice(0, limit));
    }
  }
});

test("large values are streams", served, async () => {
  const ledger = server.client();
  const large = randomBytes(5_000_001);
  await ledger.put("large", Readable.from([large.subarray(0, 4_500_000), large.subarray(4_500_000)]));
  assert.equal(sha256((await ledger.get("large")).value), sha256(large));
  const reader = (await ledger.getStream("large")).stream.getReader();
  assert.ok((await reader.read()).value.length < large.length);
  await reader.cancel();

  const medium = new Blob([large.subarray(0, 300_000)]);
  const wide = Array.from({ length: 60 }).reduce((tx, _, i) => tx.put(`wide/${i}`, "v"), new Transaction().put("medium", medium).append(medium.stream()));
  const { seq } = await ledger.commit(wide);
  assert.deepEqual((await all(ledger.find(medium))).map((hit) => [hit.seq, hit.keyText]), [[seq, "medium"], [seq, null]]);
  await assert.rejects(ledger.commit(wide), /only once/);
  const id = sha256(large.subarray(0, 300_000));
  for (const spelling of [id, `sha256:${id.toUpperCase()}`]) assert.equal((await all(ledger.find(spelling))).length, 2);
  for (const stream of [Readable.from(["once"]), new Blob(["once"]).stream()]) {
    await assert.rejects(ledger.commit(new Transaction().put("first", stream).put("second", stream)), /only once/);
    await assert.rejects(ledger.put("first", stream), /only once/);
  }

  const failing = Readable.from((async function* () {
    yield large;
    throw new Error("the source failed");
  })());
  await assert.rejects(ledger.put("half", failing), /the source failed/);
  await assert.rejects(server.client().put("half", createReadStream(join(newFolder(), "missing"))), { code: "ENOENT" });
  await assert.rejects(ledger.get("half"), NotFoundError);
});

test("follow yields old and new records until its signal aborts", served, async () => {
  const ledger = server.client();
  const { seq } = await ledger.put("followed", "1");
  const stop = new AbortController();
  const seen = [];
  await assert.rejects(async () => {
    for await (const entry of ledger.follow(seq, { signal: stop.signal })) {
      if (seen.push(entry.seq) === 1) await ledger.put("followed", "2", { id: "the second" });
      if (entry.record.id === "the second") stop.abort(new Error("enough"));
    }
  }, /enough/);
  assert.deepEqual(seen, seen.map((_, i) => seq + i));
  for await (const { record } of ledger.follow()) {
    assert.equal(record.kind, "genesis");
    break;
  }
});

test("concurrent calls share one history", served, async () => {
  const ledger = server.client();
  const values = await Promise.all(Array.from({ length: 20 }, (_, i) => ledger.put(`c/${i}`, `${i}`).then(() => ledger.get(`c/${i}`))));
  assert.deepEqual(values.map(({ value }) => text(value)), values.map((_, i) => `${i}`));
});

test("vaults have their own keys, and tokens their own rights", served, async () => {
  const created = await fetch(`${server.url}/graven.v1.AdminService/CreateVault`, {
    method: "POST",
    headers: { Authorization: `Bearer ${token}`, "Content-Type": "application/json" },
    body: JSON.stringify({ name: "second" }),
  });
  const second = server.client({ vault: "second", logKey: (await created.json()).vault.vkeys.join("\r\n") });
  await second.put("a", "second");
  assert.equal(text((await second.get("a")).value), "second");
  await assert.rejects(server.client({ vault: "second" }).get("a"), VerificationError);
  await assert.rejects(server.client({ vault: "third" }).get("a"), { name: "ServerError", code: "not_found" });
  await assert.rejects(server.client({ token: "a-token-that-nobody-has" }).get("a"), { code: "unauthenticated", status: 401 });
});

test("a witness policy requires its quorum", served, async () => {
  const store = await newStore();
  const folder = newFolder();
  writeFileSync(join(folder, "logs"), `log ${store.logKey}\nquorum none\n`);
  const witness = await start("witness", "--dir", join(folder, "w"), "--logs", join(folder, "logs"), "--name", "witness.example/w", "--listen", "127.0.0.1:0");
  const policy = `log ${store.logKey}\nwitness w ${witness.vkeys[0]} ${witness.url}\nquorum w\n`;
  writeFileSync(join(folder, "policy"), policy);
  const witnesses = new WitnessPolicy(policy);
  await assert.rejects(server.client().get("a", { witnesses }), QuorumError);

  await run("witnesses", "set", join(folder, "policy"), "--wait", "--store", store.store);
  const ledger = (await serve(store)).client();
  await ledger.put("a", "seen");
  const { value, proof } = await ledger.get("a", { witnesses });
  assert.equal(text(value), "seen");
  assert.equal(verifyProof(proof, witnesses).kind, "present");
  assert.deepEqual(await keysOf(ledger.list({ witnesses })), ["a"]);
});
