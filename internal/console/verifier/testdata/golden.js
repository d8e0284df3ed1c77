// The vectors of testdata/format against the verifier: node testdata/golden.js
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { rawOf } from "../bytes.js";
import { ProofError, leafHash, openCheckpoint, parseRecord, subjects, verify, wideOps } from "../index.js";
import { key, object, parse, space } from "../json.js";
import { parseKey } from "../note.js";
import { checkRequest, isKnown, jump, readOp } from "../record.js";
import { readAuthority } from "../signed.js";
import { spell } from "../table.js";
import { claimedLoss, newOrigins } from "../origin.js";
import { within } from "../within.js";

const folder = new URL("../../../../testdata/format/", import.meta.url);
const read = (name) => readFileSync(new URL(name, folder), "utf8");
const load = (name) => JSON.parse(read(name + ".json"));
const bytes = (v, name) => (v[name + "64"] ? Buffer.from(v[name + "64"], "base64") : Buffer.from(v[name] ?? ""));
const equal = assert.deepEqual;
const validity = (v) => (v.valid ? "ok" : "refused");
let count = 0;

// `want` is "ok", a kind of refusal, or "refused" for any.
function check(name, want, run, inspect = () => {}) {
  count++;
  try {
    if (want === "ok") return inspect(run());
    assert.throws(run, (e) => e instanceof ProofError && (want === "refused" || (e.code === "version") === (want === "unknown version")));
  } catch (error) {
    console.log(`${name}: wanted ${want}: ${error.message}`);
    process.exitCode = 1;
  }
}

for (const v of load("proof/keys")) {
  check(v.name, v.want, () => parseKey(v.vkey), (k) => equal([k.type, k.id], [v.type, v.id]));
}
for (const v of load("proof/checkpoints")) {
  if (v.name === "cosignature of another time") {
    const last = ({ signatures: [, { algorithm, checked }] }) => equal([algorithm, checked], ["ML-DSA-44", false]);
    check(v.name, "ok", () => openCheckpoint(v.note, v.vkeys), last);
    continue;
  }
  check(v.name, v.want, () => openCheckpoint(bytes(v, "note"), v.vkeys), (c) => equal([c.origin, c.size, c.root], [v.origin, v.size ?? 0, v.root]));
}
for (const v of load("proof/proofs")) {
  const old = v.want === "too old"; // that is for Memory to say
  check(v.name, old ? "ok" : v.want, () => verify(bytes(v, "file"), [v.vkey], { subject: v.subject }), (r) => {
    if (old) return assert(r.checkpoint.size < v.min_size);
    equal([r.kind, r.checkpoint.root, r.commit?.state], [v.claim.replace("deleted", "absent"), v.under.root, v.under.state]);
    equal([r.seq ?? r.version?.seq ?? 0, r.version?.n, r.version?.value ?? undefined], [v.seq ?? 0, v.n, v.value]);
  });
}
for (const v of [...load("proof/claims"), ...load("proof/transitions")]) {
  check(v.name, v.want, () => verify(bytes(v, "file"), [v.vkey], { subject: v.subject }), (r) => {
    const brief = (versions) => versions.map(({ seq, n }) => [seq, n]);
    equal(brief(r.entries ?? r.versions ?? (r.version ? [r.version] : [])), brief(v.versions ?? []));
    equal([r.commit?.seq, r.more ?? false, r.count ?? 0, r.root, r.line], [v.commit, v.more ?? false, v.live ?? 0, v.old_root, v.line]);
    if (v.at) equal(r.at, v.at);
    if (!v.signer) return;
    const want = parseKey(v.signer).type === 6 ? "unknown version" : v.signed ? "ok" : "signature";
    check(v.name, want, () => verify(v.file, [v.vkey], { actor: v.signer }), (r) => assert(r.checked));
  });
}
for (const v of load("proof/refused")) {
  check(v.name, "ok", () => verify(v.file, [v.vkey]));
  const file = Buffer.from(v.file);
  for (const { at, cut = 0, put = "" } of v.edits) {
    const edited = Buffer.concat([file.subarray(0, at), Buffer.from(put), file.subarray(at + cut)]);
    const end = edited.indexOf("\nsum ") + 1;
    if (end) edited.write(createHash("sha256").update(edited.subarray(0, end)).digest("hex").slice(0, 16), end + 4);
    check(`${v.name}, ${put} at ${at}`, "refused", () => verify(edited, [v.vkey]));
  }
}
for (const [name, want] of [["handover", "ok"], ["handover-next-version", "unknown version"]]) {
  check(name, want, () => verify(read("handover/" + name), [read("handover/old.vkey").trim()], { subject: "handover:3" }));
}
const continued = (name, key = "new") => verify(read("origin/" + name), [read(`origin/${key}.vkey`).trim()], { newOrigins });
const [loss] = continued("handover").predecessors;
assert.equal(claimedLoss(read("origin/handover"), loss.origin).loss.reason, "fire");
assert.equal(continued("signed").kind, "signed");
assert.throws(() => continued("handover", "old"), { code: "origin" });
assert.throws(() => continued("handover-wrong-root"), /another root/);
for (const v of load("proof/transitions").filter((v) => v.want !== "ok")) {
  assert.throws(() => verify(v.file, [v.vkey]), (e) => (e.code === "damaged") === (v.want === "damaged"), v.name);
}
for (const v of load("sql/keys").filter((v) => v.value !== null)) {
  check(`${v.type} ${v.value}`, "ok", () => equal(spell(v.type.replace(/\(.*\)/, ""), v.value) + " ", rawOf(v.key)));
}
for (const sql of [load("sql/rows"), load("sql/rows3")]) {
  for (const v of sql.files) {
    check(v.what, v.rows ? "ok" : "refused", () => verify(v.file, [sql.vkey], { within }), (r) => equal([r.rows, r.at], [v.rows, v.at ?? r.at]));
  }
}
for (const name of readdirSync(new URL("record", folder)).filter((name) => name.startsWith("record-"))) {
  for (const v of JSON.parse(read("record/" + name))) {
    const line = bytes(v, "line");
    check(`${name}, ${v.name}`, validity(v), () => parseRecord(line), (r) => equal([isKnown(r), leafHash(line)], [v.meaning === "known", v.leaf]));
  }
}
for (const v of load("record/document-authority")) {
  check(v.name, v.meaning === "unknown version" ? v.meaning : validity(v), () => readAuthority(rawOf(bytes(v, "line"))));
}
for (const v of load("record/subject")) {
  check(v.name, validity(v), () => parse(object({ "space?": space, key }), rawOf(bytes(v, "subject"))), (s) => {
    equal([btoa(s.key), subjects.history(Buffer.from(v.key, "base64"), s)], [v.key, "history:" + v.subject]);
  });
}
for (const v of load("record/op")) check(v.name, "ok", () => readOp(rawOf(v.op)), () => equal(leafHash(v.op), v.digest));
for (const v of load("record/jump")) check(`j(${v.n})`, "ok", () => equal(jump(v.n), v.j));
for (const v of load("record/request")) check(v.name, "ok", () => checkRequest(v, v.requests.map((line) => ({ line: rawOf(line) }))));
for (const wide of load("record/wide")) {
  const record = { seq: Number.MAX_SAFE_INTEGER, wide };
  check(wide.name, "ok", () => equal(wideOps(record, wide.artifact).length, wide.count));
  for (const more of ["x", "\n"]) check(wide.name, "refused", () => wideOps(record, wide.artifact + more));
}
console.log(count, "vectors");
