// The golden vectors of testdata/format/proof, through the public API.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFileSync, readdirSync } from "node:fs";
import { test } from "node:test";
import graven from "./package.js";

const { QuorumError, VerificationError, WitnessPolicy, verifyCheckpoint, verifyProof } = graven;
const format = new URL("../../../testdata/format/", import.meta.url);
const read = (name) => readFileSync(new URL(name, format));
const bytes = (vector, name) => (vector[`${name}64`] ? Buffer.from(vector[`${name}64`], "base64") : Buffer.from(vector[name] ?? ""));
const exact = true;
const isMLDSA = (vkey) => Buffer.from(vkey.split("+").slice(2).join("+"), "base64")[0] === 6;

/** Runs `verify`, and passes its result to `inspect` if `want` is "ok". Otherwise it must be refused for a matching reason. */
function expect({ name, want }, verify, inspect = () => {}) {
  let result;
  try {
    result = verify();
  } catch (error) {
    assert.ok(want !== "ok" && error instanceof (want === "quorum" ? QuorumError : VerificationError), `${name}: expected ${want}, got ${error.stack}`);
    assert.equal(error.code === "version", want === "unknown version", `${name}: ${error.message}`);
    assert.equal(error.code === "rollback", want === "too old", `${name}: ${error.message}`);
    return error;
  }
  assert.equal(want, "ok", `${name} was accepted`);
  inspect(result);
}

function claim(vector) {
  const error = expect(vector, () => verifyProof(bytes(vector, "file"), vector.vkey, { exact, subject: vector.subject }), (result) => {
    const brief = (versions) => versions.map(({ seq, n }) => [seq, n]);
    assert.deepEqual(brief(result.entries ?? result.versions ?? (result.version ? [result.version] : [])), brief(vector.versions ?? []), vector.name);
    const got = [result.commit?.seq, result.more ?? false, result.count ?? 0, result.root, result.line];
    assert.deepEqual(got, [vector.commit, vector.more ?? false, vector.live ?? 0, vector.old_root, vector.line], vector.name);
    if (vector.at) assert.equal(result.at, vector.at, vector.name);
  });
  if (vector.signer) {
    const want = isMLDSA(vector.signer) ? "unknown version" : vector.signed ? "ok" : "signature";
    expect({ name: vector.name, want }, () => verifyProof(vector.file, vector.vkey, { actor: vector.signer }));
  }
  return error;
}

const checks = {
  "keys.json"(vector) {
    const { note, vkeys } = JSON.parse(read("proof/checkpoints.json")).find(({ want }) => want === "ok");
    expect(vector, () => verifyCheckpoint(note, [...vkeys, vector.vkey], { exact }));
  },
  "checkpoints.json"(vector) {
    const verify = () => verifyCheckpoint(bytes(vector, "note"), vector.vkeys, { exact });
    if (vector.name === "cosignature of another time") {
      const { algorithm, checked } = verify().signatures[1];
      return assert.deepEqual([algorithm, checked], ["ML-DSA-44", false]);
    }
    expect(vector, verify, ({ origin, size, root }) => assert.deepEqual([origin, size, root], [vector.origin, vector.size ?? 0, vector.root]));
  },
  "policies.json"(vector) {
    // This quorum is met only with an ML-DSA-44 cosignature, which must be reported as unchecked.
    const want = vector.name === "two of three" ? "unknown version" : vector.want;
    if (want !== vector.want) assert.ok(vector.cosigned.some(({ vkey }) => isMLDSA(vkey)));
    const policy = () => new WitnessPolicy(bytes(vector, "policy"), { exact });
    if (vector.name.startsWith("policy:")) expect(vector, policy);
    expect({ ...vector, want }, () => verifyCheckpoint(vector.note, policy(), { exact }), ({ origin, size, signatures }) => {
      assert.deepEqual([origin, size], [vector.origin, vector.size]);
      for (const { vkey, time } of vector.cosigned ?? []) assert.equal(signatures.find(({ name, id }) => vkey.startsWith(`${name}+${id}`)).seconds, time);
    });
  },
  "proofs.json"(vector) {
    expect(vector, () => verifyProof(bytes(vector, "file"), vector.vkey, { exact, subject: vector.subject, minSize: vector.min_size }), (result) => {
      const { kind, checkpoint, commit, version } = result;
      assert.deepEqual([kind, checkpoint.root, commit?.state], [vector.claim.replace("deleted", "absent"), vector.under.root, vector.under.state]);
      assert.deepEqual([result.seq ?? version?.seq ?? 0, version?.n, version?.value ?? undefined], [vector.seq ?? 0, vector.n, vector.value]);
    });
  },
  "claims.json": claim,
  "transitions.json"(vector) {
    assert.equal(claim(vector)?.code === "damaged", vector.want === "damaged", vector.name);
  },
  "refused.json"({ name, file, vkey, edits }) {
    verifyProof(file, vkey);
    const original = Buffer.from(file);
    for (const { at, cut = 0, put = "" } of edits) {
      const edited = Buffer.concat([original.subarray(0, at), Buffer.from(put), original.subarray(at + cut)]);
      const end = edited.indexOf("\nsum ") + 1;
      if (end) edited.write(createHash("sha256").update(edited.subarray(0, end)).digest("hex").slice(0, 16), end + "sum ".length);
      assert.throws(() => verifyProof(edited, vkey, { exact }), VerificationError, `${name}: ${JSON.stringify(put)} at ${at}`);
    }
  },
};

for (const name of new Set([...Object.keys(checks), ...readdirSync(new URL("proof", format)).filter((file) => file.endsWith(".json"))])) {
  test(name, () => {
    const vectors = JSON.parse(read(`proof/${name}`));
    assert.ok(vectors.length > 0);
    for (const vector of vectors) checks[name](vector);
  });
}

test("a handover verifies under the old key, and one of the next version is unknown", () => {
  const key = read("handover/old.vkey");
  assert.equal(verifyProof(read("handover/handover"), key).number, 3);
  assert.throws(() => verifyProof(read("handover/handover-next-version"), key), { code: "version" });
});

test("proofs, keys and policies are read as people save them", () => {
  const { file, vkey, subject } = JSON.parse(read("proof/proofs.json")).find(({ want }) => want === "ok");
  const windows = (text) => Buffer.from(`\ufeff${text.trimEnd().replaceAll("\n", "\r\n")}`, "utf16le");
  const mailed = `Hello,\n> -----BEGIN GRAVEN PROOF-----\n> ${btoa(String.fromCharCode(...Buffer.from(file))).replace(/.{64}/g, "$&\n> ")}\n> -----END GRAVEN PROOF-----\n`;
  for (const saved of [windows(file), mailed]) {
    assert.equal(verifyProof(saved, windows(vkey)).subject, subject);
    assert.equal(verifyProof(saved, new WitnessPolicy(windows(`log ${vkey}\nquorum none\n`))).subject, subject);
    assert.throws(() => verifyProof(saved, vkey, { exact }), { code: "format" });
  }
  assert.throws(() => verifyProof(file, vkey, { subject: "another" }), { code: "subject" });
  assert.throws(() => verifyProof(file.slice(0, -20), vkey), (error) => error.code === "format" && error.line > 1);
});

test("a policy whose last word may be cut is refused", () => {
  const { policy } = JSON.parse(read("proof/policies.json")).find(({ name }) => name === "two of three");
  const cut = `${policy.replace(/^quorum.*\n/m, "").replace(/^group \S+/m, "group all-of-them")}quorum a`;
  assert.ok(new WitnessPolicy(`${cut}\n`).witnesses.length > 0);
  assert.throws(() => new WitnessPolicy(cut), /truncated/);
});
