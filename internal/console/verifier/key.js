// Claims about one key (§10.2, §10.4) and one op (§10.7).
import { Reader, base64, bytesOf, decimal, need, textOf } from "./bytes.js";
import { integer, key, object, parse, space } from "./json.js";
import { include } from "./merkle.js";
import { exported, jump, readOp, readRecord, spaceOf } from "./record.js";
import * as state from "./state.js";
import { moment, subjects } from "./subject.js";

// Reads the lines from `op` to `commit`. `own` is the key's leaf, if it has one.
function search(r, subject) {
  const stored = spaceOf(subject) + subject.key;
  const own = r.skip("op ");
  const steps = [];
  let leaf, top;
  if (own || r.skip("leaf ")) {
    const line = r.until("\n");
    const path = new Reader(base64(r.line("path")));
    leaf = own ? state.leafOfOp(readOp(line), path.number(), path.number()) : state.readLeaf(line);
    need((leaf.key === stored) === own, "proof", "the op or leaf has the wrong key");
    const descend = (interval) => {
      state.checkDepth(steps.length);
      state.checkInside(leaf.key, interval);
      if (!path.more) return leaf;
      const sibling = state.readClosed(path);
      const route = state.readWord(path, stored);
      const [left, right] = state.divide(interval, route);
      const side = stored < route ? "left" : "right";
      steps.push({ key: bytesOf(route.slice(1)), side, sibling: { hash: btoa(sibling.hash), live: Number(sibling.live), height: sibling.height } });
      return side === "left" ? state.join(descend(left), route, sibling) : state.join(sibling, route, descend(right));
    };
    top = descend(state.wholeSpace(stored[0]));
  }
  const spaces = state.readSpaces(r);
  state.addSpace(spaces, stored[0], top);
  const commit = readRecord(r.line("commit"), "commit");
  state.checkState(spaces, leaf ? [leaf] : [], commit);
  const about = { space: subject.space ?? "6b", key: bytesOf(subject.key), commit: state.commitOf(commit) };
  return { own: own ? leaf : null, steps, commit, about };
}

export function keyClaim({ r, kind, json, log }) {
  const { own, steps, commit, about } = search(r, parse(object({ "space?": space, key }), json));
  need((kind === "present") === Boolean(own?.live), "proof", `the key is not ${kind}`);
  state.includeCommit(log, commit, [], true);
  return { subject: subjects.key(about.key, about), ...about, version: own && state.versionOf(own), steps };
}

// Reads a transaction, and the ops of it that the file shows, by their numbers.
function readEvidence(r) {
  const tx = readRecord(r.line("record"), "tx");
  if (!tx.wide) return { tx, ops: tx.ops };
  const wide = new Reader(r.line("wide"));
  const number = decimal(wide.until(" "));
  const op = readOp(wide.raw.slice(wide.at));
  const hashes = [];
  const siblings = new Reader(tx.wide.count > 1 ? base64(r.line("siblings")) : "");
  while (siblings.more) hashes.push(siblings.take(32));
  include({ size: BigInt(tx.wide.count), root: tx.wide.root, hashes }, [{ seq: number, line: op.line }]);
  return { tx, ops: { [number]: op } };
}

export function chainClaim({ r, kind, json, log }) {
  const subject = parse(object({ "space?": space, key, ...moment }), json);
  const { own, commit, about } = search(r, subject);
  const { at, around: records } = state.readMoment(r, subject);
  need(at > 0 || kind === "history", "format", "the claim has no position or time");
  need(at < commit.seq, "proof", `position ${at} is not before commit ${commit.seq}`);
  const older = (n, seq) => {
    const { tx, ops } = readEvidence(r);
    const op = Object.values(ops).find((op) => op.stored === own.key);
    need(tx.seq === seq && op?.n === n, "proof", `expected version ${n} of the key in record ${seq}`);
    state.checkLinks(op, seq, own.created);
    records.push(tx);
    return { op, seq };
  };
  const versions = [];
  const limit = at || Infinity;
  for (let version = own?.created <= limit && own; version; ) {
    const { n, prev, skip } = version.op;
    if (version.seq <= limit) {
      versions.push(state.versionOf(version));
      if (kind === "past" || n === 1) break;
    }
    version = skip > limit ? older(jump(n), skip) : older(n - 1, prev);
  }
  state.includeCommit(log, commit, records, true);
  return { ...about, at, ...(kind === "past" ? { version: versions[0] ?? null } : { versions }) };
}

export function opClaim({ r, json, log }) {
  const { seq, op: number } = parse(object({ seq: integer, op: integer }), json);
  const { tx, ops } = readEvidence(r);
  need(tx.seq === seq && ops[number], "proof", `the file does not show op ${number} of record ${seq}`);
  include(log, [tx]);
  return { seq, number, line: textOf(ops[number].line), op: exported(ops[number]), record: exported(tx) };
}
