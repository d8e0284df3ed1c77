// What pages use beside the verdict on a file: Memory, Tree and subjects.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { rawOf } from "../bytes.js";
import * as verifier from "../index.js";
import { parse, quote, string } from "../json.js";
import { unfolder } from "../range.js";
import { readRow } from "../table.js";
import { inputs } from "./compare.js";

const { Memory, Tree, idOf, leafHash, openCheckpoint, originOf, subjects, verify } = verifier;
const logs = [];
for await (const log of inputs()) logs.push(log);
const [a, b] = logs;
const origin = originOf(a.handover);
const at = (log, size, key = 0) => verify(log.files[`${key} ${size} 1`], log.vkeys).checkpoint;
const server = (log, size, key = 0) => async (sizes) => sizes.map((old) => log.files[`${key} ${size} ${old}`]);
const show = (memory, log, size, since = 0) => memory.accept(at(log, size), { since, prove: server(log, 10) });
const read = (name) => readFileSync(new URL(name, import.meta.url), "utf8");

class Storage extends Map {
  getItem = (name) => this.get(name) ?? null;
  setItem = this.set;
  removeItem = this.delete;
  key = (i) => [...this.keys()][i];
  get length() {
    return this.size;
  }
}

async function knowing(log, size) {
  const storage = new Storage();
  const memory = new Memory(storage);
  memory.trust(log.vkeys[0]);
  await show(memory, log, size);
  return { memory, storage, tab: new Memory(storage) };
}

test("answers in any order, in two tabs, leave one checkpoint", async () => {
  const { memory, storage, tab } = await knowing(a, 3);
  await Promise.all([9, 4, 7, 3, 10, 5].map((size, i) => show(i % 2 ? memory : tab, a, size, 3)));
  await show(tab, a, 4, 3);
  assert.deepEqual([tab.known(origin), tab.origins(), storage.size], [{ vkey: a.vkeys[0], checkpoint: at(a, 10), alarm: null }, [origin], 2]);
});

test("a rollback lasts until the log is forgotten", async () => {
  const { memory, storage, tab } = await knowing(a, 6);
  await assert.rejects(show(memory, a, 5, 6), { code: "rollback" });
  await assert.rejects(show(tab, a, 7, 6), { code: "rollback" });
  const { known, shown } = tab.known(origin).alarm;
  assert.deepEqual([known, shown], [at(a, 6).note, at(a, 5).note]);
  tab.forget(origin);
  assert.deepEqual([memory.known(origin), storage.size], [null, 0]);
  await assert.rejects(show(memory, a, 7), { code: "origin" });
});

test("a fork leaves evidence, whichever history the server proves", async () => {
  for (const [size, proven] of [[6, b], [7, b], [8, b], [6, a], [8, a]]) {
    const { memory, tab } = await knowing(a, 7);
    await assert.rejects(memory.accept(at(b, size), { since: 0, prove: server(proven, 10) }), { code: "fork" });
    const { alarm, checkpoint } = tab.known(origin);
    const [known, shown] = [openCheckpoint(alarm.known, a.vkeys), alarm.proof ? verify(alarm.proof, a.vkeys) : openCheckpoint(alarm.shown, a.vkeys)];
    assert(known.size === shown.size && known.root !== shown.root && checkpoint.root === at(a, 7).root);
  }
});

test("what another tab stores meanwhile is compared", async () => {
  const [{ memory, storage }, other] = [await knowing(a, 6), await knowing(b, 7)];
  const accepted = show(memory, a, 8);
  for (const [name, value] of other.storage) storage.set(name, value);
  await assert.rejects(accepted, { code: "fork" });
});

test("without proof nothing is accepted and nobody accused", async () => {
  const { memory } = await knowing(a, 6);
  const offline = new Error("offline");
  for (const [prove, want] of [
    [() => Promise.reject(offline), offline],
    [() => [], { code: "proof" }],
    [() => [a.files["0 10 6"], b.files["0 10 8"]], { code: "proof" }],
    [() => server(b, 10)([8, 8]), { code: "subject" }],
    [server(b, 10, 1), { code: "signature" }],
  ]) {
    await assert.rejects(memory.accept(at(b, 8), { since: 6, prove }), want);
  }
  await assert.rejects(memory.accept(at(a, 2, 1), { since: 6 }), { code: "signature" });
  assert.deepEqual(memory.known(origin), { vkey: a.vkeys[0], checkpoint: at(a, 6), alarm: null });
});

test("a new key is taken only of the same history", async () => {
  const [{ memory }, other] = [await knowing(a, 6), await knowing(b, 6)];
  const prove = server(a, a.lines.length, 1);
  assert.throws(() => memory.trust(a.vkeys[1]), { code: "signature" });
  await assert.rejects(memory.follow(a.files["0 6 6"], prove), { code: "subject" });
  const followed = memory.follow(a.handover, prove);
  await assert.rejects(memory.accept(at(a, 7), { since: 6, prove: (sizes) => followed.then(() => server(a, 10)(sizes)) }), { code: "signature" });
  await assert.rejects(other.memory.follow(a.handover, prove), { code: "fork" });
  assert.deepEqual([other.memory.known(origin).vkey, memory.known(origin).vkey], a.vkeys);
});

test("a tree goes on from its edge", (t) => {
  const tree = new Tree(5, [at(a, 4).root, leafHash(a.lines[4])]);
  for (const line of a.lines.slice(5)) {
    tree.append(line);
    assert.equal(tree.root(), at(a, tree.size).root);
  }
  assert.throws(() => new Tree(5, [tree.root()]), { code: "format" });
  const start = process.cpuUsage();
  for (let i = 0; i < 4000; i++) tree.append(a.lines[i % a.lines.length]);
  const rate = Math.round(4000e6 / process.cpuUsage(start).user);
  t.diagnostic(`${rate} lines in a second of the processor`);
  assert(rate > 2000);
});

test("subjects are spelled and checked as in Go", () => {
  const vectors = ["claims", "proofs"].flatMap((name) => JSON.parse(read(`../../../../testdata/format/proof/${name}.json`)));
  for (const { file, vkey, subject } of vectors.filter((v) => v.want === "ok")) {
    assert.throws(() => verify(file, [vkey], { subject: "" }), { code: "subject" });
    const { kind, commit, steps } = verify(file, [vkey]);
    if (!commit) continue;
    const s = JSON.parse(/^subject (.*)/m.exec(file)[1]);
    for (const name of Object.keys(s).filter((name) => name.endsWith("64"))) s[name.slice(0, -2)] = Buffer.from(s[name], "base64");
    const text = (word, s) => (s.key ? subjects[word](s.key, s) : subjects[word](s));
    assert.equal(text(steps ? "key" : kind, s), subject);
    if (s.at || s.time) continue;
    const ask = (at) => verify(file, [vkey], { subject: text(steps ? "past" : kind, { ...s, at }) });
    ask(commit.seq);
    assert.throws(() => ask(commit.seq - 1), { code: "subject" });
  }
  assert.equal(subjects.count({ time: "2026-01-01T00:30:00.5+01:00" }), 'count:{"time":"2025-12-31T23:30:00.500000000Z"}');
});

test("a signature has one spelling", () => {
  const [, head, line] = /^(.*?— \S+ )(\S+)/s.exec(at(a, 1).note);
  const sig = Buffer.from(line, "base64");
  const open = () => openCheckpoint(`${head}${sig.toString("base64")}\n`, a.vkeys);
  open();
  const order = 2n ** 252n + 27742317777372353535851937790883648493n;
  const s = BigInt("0x" + sig.subarray(36).reverse().toString("hex")) + order;
  sig.set(Buffer.from(s.toString(16), "hex").reverse(), 36);
  assert.throws(open, { code: "signature" });
});

test("what is no file, time or artifact is refused", () => {
  const empty = `${origin}\n0\n${at(a, 1).root}\n\n— a MTIzNDU=\n`;
  assert.throws(() => openCheckpoint(empty, a.vkeys), { code: "format" });
  assert.throws(() => verify(a.handover + "— \ud800 MTIzNDU=\n", a.vkeys), { code: "format" });
  assert.throws(() => originOf("graven-proof 1\n"), { code: "format" });
  assert.throws(() => subjects.count({ time: "yesterday" }), { code: "format" });
  assert.throws(() => verifier.wideOps({ seq: 1, ops: [] }, ""), { code: "format" });
  assert.throws(() => verify("a".repeat((64 << 20) + 1), a.vkeys), /more than 64 MiB/);
  assert.throws(() => verify(new Uint8Array((256 << 20) + 1), a.vkeys), /more than 256 MiB/);
  const unfold = unfolder();
  assert.throws(() => unfold("0 0 a") + unfold("0 0 " + "b".repeat(64 << 20)), /more than 64 MiB/);
});

test("long texts exhaust neither the stack nor the processor", () => {
  const table = { columns: [{ member: "a", type: "(".repeat(200_000) }], places: [0] };
  const start = process.cpuUsage();
  assert.throws(() => verify("", ["a".repeat(9 << 20) + "€+00000000+AAAA"]), { code: "format" });
  assert.throws(() => parse(string, `"${"\x01".repeat(30 << 20)}"`), { code: "format" });
  assert.throws(() => readRow(table, '{"a":"1"}', ""), { code: "proof" });
  assert(process.cpuUsage(start).user < 4e6);
});

test("a string has one spelling", () => {
  for (let code = 0; code < 0x200; code++) {
    const [text, digits] = [String.fromCharCode(code), code.toString(16).padStart(4, "0")];
    for (const spelled of [`"${text}"`, `"\\${text}"`, `"\\u${digits}"`, `"\\u${digits.toUpperCase()}"`]) {
      if (spelled === quote(text)) assert.equal(parse(string, rawOf(spelled)), text);
      else assert.throws(() => parse(string, rawOf(spelled)), { code: "format" });
    }
  }
});

test("an id is that of sha256sum", () => {
  assert.equal(idOf(Buffer.from("abc")), "sha256:ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
});

test("index.d.ts declares what index.js exports", () => {
  const declared = [...read("../index.d.ts").matchAll(/^export (?:class|function|const) (\w+)/gm)].map((match) => match[1]);
  assert.deepEqual(declared.sort(), Object.keys(verifier));
});
