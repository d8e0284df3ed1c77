// Proof files (§10): what all of them have, and the way to each claim.
import { Reader, base64, decimal, hash, hash64, hex, need, rawOf, show, textOf } from "./bytes.js";
import { big, object, parse } from "./json.js";
import { chainClaim, keyClaim, opClaim } from "./key.js";
import { extend, include, leafOf } from "./merkle.js";
import { isOrigin, openNote, parseKey } from "./note.js";
import { MAX_FILE, rangeClaim } from "./range.js";
import { exported, inLog, readRecord } from "./record.js";
import { rowsClaim } from "./rows.js";
import { handoverClaim, signedClaim } from "./signed.js";
import { subjects } from "./subject.js";
import { transitionClaim } from "./transition.js";

function consistencyClaim({ r, json, log }) {
  const { size } = parse(object({ size: big }), json);
  const root = r.line("root");
  extend(log, size, hash64(root));
  return { subject: `size:${size}`, size: Number(size), root };
}

// A claim gets `r`, the lines between subject and sum; `json`, the subject; and `log`, the signed tree.
const claims = {
  present: keyClaim,
  absent: keyClaim,
  list: rangeClaim,
  count: rangeClaim,
  history: chainClaim,
  past: chainClaim,
  consistency: consistencyClaim,
  op: opClaim,
  signed: signedClaim,
  handover: handoverClaim,
  transition: transitionClaim,
};

// Returns the version, or false for another kind of file.
function begins(r, magic, versions = [1n]) {
  if (!r.skip(magic)) return false;
  const version = decimal(r.until("\n"));
  need(versions.includes(version), "version", `the file has the unknown version ${version}: use a newer verifier`);
  return version;
}

function readTail(r, keys) {
  const hashes = [];
  while (!r.skip("\n")) hashes.push(hash64(r.until("\n")));
  return { ...openNote(r.raw.slice(r.at), keys), hashes };
}

function recordProof(r, keys) {
  const [line, seq] = [base64(r.line("extra")), decimal(r.line("index"))];
  const log = readTail(r, keys);
  include(log, [{ seq, line }]);
  const record = exported(inLog(() => readRecord(line)));
  need(BigInt(record.seq) === seq, "damaged", `record ${seq} is out of order`);
  return { kind: "record", subject: `record:${seq}`, checkpoint: log.checkpoint, seq: record.seq, line: textOf(line), record, leaf: btoa(leafOf(line)), path: log.hashes.map(btoa) };
}

function openProof(raw, keys, actor, newOrigins) {
  need(raw.length <= MAX_FILE, "unverified", "the file has more than 64 MiB");
  const file = new Reader(raw);
  if (begins(file, "c2sp.org/tlog-proof@v")) return recordProof(file, keys);
  file.expect(begins(file, "graven-proof "), "a proof file");
  const kind = file.line("claim");
  need(Object.hasOwn(claims, kind), /^[a-z0-9-]+$/.test(kind) ? "version" : "format", `the claim ${show(kind)} is unknown`);
  const json = file.line("subject");
  const end = raw.indexOf("\nsum ") + 1;
  file.expect(end > 0, 'a line "sum"');
  const r = new Reader(file.take(end - file.at));
  const sum = file.line("sum");
  need(sum === hex(hash(raw.slice(0, end)).slice(0, 8)), "format", "the sum is wrong: the file was changed");
  const open = (keys) => readTail(file, keys);
  // A handover itself says which key signs its checkpoint.
  const log = kind === "handover" ? null : open(keys);
  const claim = claims[kind]({ r, kind, json, log, open, keys, actor, newOrigins });
  r.end();
  return { kind, subject: `${kind}:${textOf(json)}`, checkpoint: log?.checkpoint, ...claim };
}

// A claim about now is also one about the position of its commit.
function subjectAtEnd({ subject, steps, key, space, at, commit }) {
  if (steps) return subjects.past(key, { space, at: commit.seq });
  return at === 0 ? `${subject.slice(0, -1)}${subject.endsWith("{}") ? "" : ","}"at":${commit.seq}}` : subject;
}

export function verify(file, vkeys, { subject, actor, newOrigins, within } = {}) {
  const keys = vkeys.map(parseKey);
  need(!(file.length > 4 * MAX_FILE), "unverified", "the file has more than 256 MiB");
  const r = new Reader(rawOf(file));
  const rows = begins(r, "graven-rows ", within && [1n, 3n]);
  const result = rows ? rowsClaim(r, (raw) => openProof(raw, keys), rows === 3n ? within : undefined) : openProof(r.raw, keys, actor, newOrigins);
  if (subject !== undefined) {
    need(subject === result.subject || subject === subjectAtEnd(result), "subject", `the proof is about ${show(result.subject)}, expected ${show(String(subject))}`);
  }
  need(actor === undefined || result.kind === "signed", "subject", "the proof is not a signed transaction");
  return result;
}

export function originOf(file) {
  const origin = textOf(/(?:^|\n\n)([^\n]{1,255})\n\d+\n[^\n]{44}\n\n/.exec(rawOf(file))?.[1] ?? "");
  need(origin && isOrigin(origin), "format", "the file has no checkpoint");
  return origin;
}
