// Encrypted, erased and expired values.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { all, newStore, serve, served, text } from "./kit.js";
import graven from "./package.js";

const { Transaction, VerificationError, idOf, verifyProof, verifyValue } = graven;
const server = served.skip ? null : await serve(await newStore());
await server?.command("retention", "set", "secret", "--encrypt");
const secret = (dataSubject) => ({ class: "secret", dataSubject });

/** Returns a fetch that edits the JSON of one method's answers. */
const editing = (method, edit) => async (url, init) => {
  const response = await fetch(url, init);
  if (!url.endsWith(`/${method}`)) return response;
  const answer = await response.json();
  edit(answer);
  return Response.json(answer, { status: response.status });
};

test("an encrypted value is verified by its plaintext", served, async () => {
  const ledger = server.client();
  const large = randomBytes(3_200_003);
  const tx = new Transaction(secret("ann")).put("e/empty", "").put("e/large", large).put("e/small", "plain");
  await ledger.commit(tx);
  assert.equal((await ledger.commit(tx)).replayed, true);

  const small = await ledger.get("e/small");
  assert.deepEqual([text(small.value), small.size], ["plain", 5 + 72]);
  await verifyValue(verifyProof(small.proof, server.logKey), "plain", small.valueKey);
  assert.equal(idOf(Buffer.concat(await all(ledger.value(small, { stored: true })))), small.id);
  assert.deepEqual(await all((await ledger.getStream("e/empty")).stream), []);
  const entries = await all(ledger.list({ prefix: "e/", values: true }));
  assert.deepEqual(entries.map(({ value }) => value.length), [0, large.length, 5]);
  assert.ok(large.equals(entries[1].value));

  await ledger.put("e/other", "PLAIN", secret("ann"));
  assert.deepEqual((await all(ledger.find("plain"))).map(({ keyText }) => keyText), ["e/small"]);
});

test("history has time, actor and reason", served, async () => {
  const ledger = server.client();
  const limited = server.client({ token: await server.command("grant", "Jürgen", "--role", "read,append,prove", "--prefix", "h/") });
  const wide = new Transaction({ reason: "für die Akte" });
  for (let number = 0; number < 50; number++) wide.put(`h/${number}`, "v");
  await ledger.commit(wide);
  await limited.put("h/0", "v");
  await ledger.put("h/0", "v", { ...secret("hal"), reason: "private" });
  const { seq } = await ledger.delete("h/0", { reason: "left" });
  const detailed = (client) => client.history("h/0", { details: true });
  assert.equal((await detailed(ledger))[1].reason, "private");
  await server.command("shred", "--data-subject", "hal", "--partial", "--reason", "asked");
  const versions = await detailed(ledger);
  assert.equal(versions[0].time, JSON.parse((await ledger.record(seq)).line).time);
  assert.deepEqual(versions.map((v) => `${v.actor}|${v.reason}|${v.reasonMissing}`), ["admin|left|", "admin||erased", "Jürgen||", "admin|für die Akte|"]);
  assert.deepEqual(Object.keys((await ledger.history("h/0"))[0]), ["key", "keyText", "seq", "n", "deleted"]);
  const lying = (url, init) => (url.endsWith(`/${seq}/1`) ? new Response("lied") : fetch(url, init));
  await assert.rejects(detailed(server.client({ fetch: lying })), VerificationError);
});

test("a claimed actor is beside the actor", served, async () => {
  const ledger = server.client();
  const app = server.client({ token: await server.command("grant", "app", "--role", "append", "--prefix", "c/") });
  await app.put("c/1", "v", { claimedActor: "é".repeat(128) });
  await app.commit(new Transaction({ claimedActor: "bob", reason: "typo" }).put("c/1", "w"));
  await app.delete("c/1", { claimedActor: "cid" });
  await ledger.put("c/1", "v", { ...secret("ida"), claimedActor: "ida" });
  await server.command("shred", "--data-subject", "ida", "--partial", "--reason", "asked");
  const versions = await ledger.history("c/1", { details: true });
  assert.deepEqual(versions.map((v) => `${v.actor}|${v.claimedActor}|${v.claimedActorMissing}|${v.reason}`), ["admin||erased|", "app|cid||", "app|bob||typo", `app|${"é".repeat(128)}||`]);
  for (const claimedActor of [" ", "a\nb", "a\x85b", `${"é".repeat(128)}e`]) assert.throws(() => new Transaction({ claimedActor }), /claimedActor/);
});

test("bindings, reasons and warnings", served, async () => {
  const ledger = server.client();
  await server.command("retention", "bind", "secret", "--prefix", "bound/", "--require-subject");
  const large = randomBytes(300_000);
  const tx = new Transaction({ reason: "für die Akte" }).put("bound/large", large, { dataSubject: "kim" }).put("free/large", large);
  for (let number = 0; number < 50; number++) tx.put(`free/${number}`, "v"); // a wide record
  const { seq, warnings } = await ledger.commit(tx);
  assert.deepEqual([(await ledger.commit(tx)).seq, warnings], [seq, []]);
  const opsOf = async (number) => ledger.ops((await ledger.record(number)).record);
  const ops = await opsOf(seq);
  assert.deepEqual([Boolean(ops[0].enc), Boolean(ops[1].enc), ops.at(-1).type], [true, false, "text/vnd.graven.reason"]);
  for (const key of ["bound/large", "free/large"]) assert.ok(large.equals((await ledger.get(key)).value));
  await ledger.put("bound/small", "v", { dataSubject: "kim", reason: "new" });
  await assert.rejects(ledger.put("bound/small", "v"), /requires a data subject/);
  assert.equal((await opsOf((await ledger.delete("free/0", { reason: "old" })).seq))[1].value, idOf("old"));
  await ledger.put("free/1", "v", { class: "secret" });
  assert.ok((await opsOf((await ledger.put("free/1", "v")).seq))[0].enc);
  assert.throws(() => new Transaction({ reason: " " }), TypeError);
});

test("a write-off is verified", served, async () => {
  const first = await serve(await newStore());
  await first.command("retention", "set", "secret", "--encrypt");
  await first.client().put("l/1", "v", secret("ann"));
  const token = (await first.command("grant", "app", "--role", "read,prove", "--prefix", "l/")).trim();
  await first.stop();
  const folder = dirname(first.store); // the other nodes of a cluster are here too
  for (const name of readdirSync(folder, { recursive: true })) if (name.endsWith(join("keys", "data"))) rmSync(join(folder, name), { recursive: true });
  const again = await serve(first);
  const [seq] = JSON.parse(await again.command("keyring", "write-off", "--reason", "fire", "-o", "json")).records;
  const lying = async (url, init) => {
    const response = await fetch(url, init);
    return response.status === 410 ? Response.json(JSON.parse((await response.text()).replace(/"lost": ?"key"/, '"lost":"shred"')), { status: 410 }) : response;
  };
  for (const options of [{}, { token }]) {
    await assert.rejects(again.client(options).get("l/1"), { name: "LostError", proven: true, seq });
    await assert.rejects(again.client({ ...options, fetch: lying }).get("l/1"), VerificationError);
  }
});

test("a wrong plaintext, key or receipt is refused", served, async () => {
  const ledger = server.client();
  await ledger.put("w", "right", secret("bob"));
  const stored = Buffer.concat(await all(ledger.value(await ledger.lookup("w"), { stored: true }))).toString("base64");
  for (const lie of [{ value: btoa("wrong") }, { valueKey: "" }, { value: stored, valueKey: "" }, { valueKey: randomBytes(64).toString("base64") }]) {
    await assert.rejects(server.client({ fetch: editing("Get", (answer) => Object.assign(answer, lie)) }).get("w"), { code: "value" });
  }
  const ciphertext = editing("Prove", (answer) => Object.assign(answer, { values: [stored], decrypted: [] }));
  assert.equal(text((await all(server.client({ fetch: ciphertext }).list({ prefix: "w", values: true })))[0].value), "right");
  await assert.rejects(server.client({ fetch: editing("Commit", (answer) => delete answer.encrypted) }).put("w", "new", secret("bob")), /is not encrypted/);
});

test("a shred is proven, and a false one is refused", served, async () => {
  const ledger = server.client();
  await ledger.put("s/gone", "private", secret("cat"));
  await ledger.put("s/kept", "private", secret("dan"));
  await server.command("shred", "--data-subject", "cat", "--reason", "request");
  await assert.rejects(ledger.get("s/gone"), { name: "ErasedError", proven: true });
  assert.deepEqual((await all(ledger.list({ prefix: "s/", values: true }))).map(({ value }) => value && text(value)), [null, "private"]);
  assert.deepEqual((await all(ledger.find("private"))).map(({ keyText }) => keyText), ["s/kept"]);

  const [gone, kept] = [await ledger.lookup("s/gone"), await ledger.lookup("s/kept")];
  for (const dataKey of [gone.enc.slice(5), kept.enc.slice(5), ""]) {
    const erased = { seq: (await ledger.get("s/gone").catch((error) => error)).seq, time: "2026-01-01T00:00:00Z", dataKey };
    const lying = (url, init) => (url.includes("/values/") ? Response.json({ code: "failed_precondition", reason: "erased", erased }, { status: 410 }) : fetch(url, init));
    await assert.rejects(all(server.client({ fetch: lying }).value(kept)), VerificationError);
  }
  const undated = { code: "failed_precondition", reason: "erased", erased: { seq: 2, dataKey: kept.enc.slice(5) } };
  const hiding = (url, init) => (url.includes("/records/") ? Response.json(undated, { status: 410 }) : fetch(url, init));
  await ledger.put("s/long", "a longer secret", secret("dan"));
  await assert.rejects(all(server.client({ fetch: hiding }).find("a longer secret")), /write-off.*trustErasures/);
  assert.deepEqual(await all(server.client({ fetch: hiding, trustErasures: true }).find("a longer secret")), []);
});

test("the disposal of an expired value is proven", served, async () => {
  const ledger = server.client();
  await server.command("retention", "set", "brief", "--keep", "1s");
  await ledger.put("expired", randomBytes(300_000), { class: "brief" });
  await server.command("retention", "set", "brief", "--close");
  let report;
  for (let tries = 0; tries < 100 && !report?.disposed.length; tries++) {
    await new Promise((resolve) => setTimeout(resolve, 400));
    report = JSON.parse(await server.command("dispose", "--class", "brief", "-o", "json"));
  }
  await assert.rejects(ledger.get("expired"), { name: "ErasedError", proven: true, seq: report.disposed[0].seq });
});

test("a disposal does not excuse a value that it has moved", served, async () => {
  const moving = await serve(await newStore());
  await moving.command("policy", "set", "--moves");
  await moving.command("retention", "set", "secret", "--encrypt");
  const ledger = moving.client();
  await ledger.put("ann", randomBytes(20_000), secret("ann"));
  await ledger.put("bob", "survivor", secret("bob"));
  await moving.command("shred", "--data-subject", "ann", "--reason", "request");
  const [{ seq }] = JSON.parse(await moving.command("dispose", "-o", "json")).disposed;
  assert.equal(text((await ledger.get("bob")).value), "survivor");
  const claim = { code: "failed_precondition", reason: "erased", erased: { seq, time: "2026-01-01T00:00:00Z" } };
  const refused = moving.client({ fetch: (url, init) => (url.includes("/values/") ? Response.json(claim, { status: 410 }) : fetch(url, init)) });
  await assert.rejects(all(refused.value(await ledger.lookup("ann"))), { name: "ErasedError", proven: true });
  await assert.rejects(all(refused.value(await ledger.lookup("bob"))), VerificationError);
});

test("a removed vault is a refusal, and no failed verification", served, async () => {
  const ended = await serve(await newStore());
  const ledger = ended.client();
  await ledger.put("a", "1");
  await ended.command("vault", "close", "main");
  const allowance = /created the file (\S+)/.exec(await ended.command("vault", "remove", "main", "--dry-run"));
  if (allowance) writeFileSync(allowance[1], ""); // only a tenant needs one
  await ended.command("vault", "remove", "main");
  await assert.rejects(ledger.get("a"), { name: "ServerError", code: "removed" });
  await assert.rejects(ledger.update(), { name: "ServerError", code: "removed" });
  await ended.stop();
});
