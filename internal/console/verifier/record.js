// Records and ops (§2). Inside this package each keeps its raw `line`, and an op its `stored` key.
import { Reader, base64, byte, bytesOf, need, rawID, rawOf, textOf } from "./bytes.js";
import { array, between, id, integer, key, matching, members, object, parse, positive, quote, root, sized, sorted, space, string, time, where, yes } from "./json.js";
import { Tree } from "./merkle.js";
import { isOrigin } from "./note.js";

const MAX_OPS = 100000;
export const spaceOf = ({ space = "6b" }) => byte(parseInt(space, 16));

// j(n): the version that `skip` of version n leads to.
export function jump(n) {
  let weight = 2 ** 53 - 1;
  for (let rest = n; rest > 0; rest -= weight) {
    while (weight > rest) weight = (weight - 1) / 2;
  }
  return n && n - weight;
}

function linked({ n, prev, skip }) {
  const j = jump(n);
  return (prev === 0) === (n === 1) && (skip === 0) === (j === 0) && (j === n - 1 ? skip === prev : skip < prev);
}

const count = (value, ...names) => names.filter((name) => name in value).length;
const tests = (op) => count(op, "absent", "present", "seq", "value");
const isCondition = (op) => (op.key ? tests(op) === 1 && count(op, "from", "to", "since") === 0 : tests(op) === 0 && "since" in op);
const test = { "absent?": yes, "present?": yes, "seq?": integer, "value?": id };
const anyClass = matching(/^[a-z0-9][a-z0-9._-]{0,62}$/);
const valueClass = where(anyClass, (name) => name !== "log", "a class other than log");
const value = { value: id, size: integer, "type?": sized(1, 255), "chunks?": id, "enc?": anyClass };
const links = { "if?": where(object(test), (op) => tests(op) === 1, "one condition"), prev: integer, skip: integer, n: positive };
const write = (shapes) => where(object({ op: string, "space?": space, key, ...shapes, ...links }), linked, "prev and skip that fit n");
const opShapes = Object.entries({
  put: write(value),
  delete: write({}),
  append: object({ op: string, ...value }),
  if: where(object({ op: string, "space?": space, "key?": key, ...test, "from?": key, "to?": key, "since?": integer }), isCondition, "one condition"),
});

function op(r) {
  const start = r.at;
  const found = opShapes.find(([name]) => r.sees(`{"op":"${name}"`));
  r.expect(found, "an op");
  const op = found[1](r);
  op.line = r.raw.slice(start, r.at);
  op.stored = op.key && spaceOf(op) + op.key;
  return op;
}

export const readOp = (line) => parse(op, line);

function checkOps(ops, seq) {
  const keys = new Set();
  ops.forEach((op, i) => {
    need(op.op !== "if" || i === 0 || ops[i - 1].op === "if", "format", `op ${i} is a condition after a write`);
    need(!op.stored || !keys.has(op.stored), "format", `op ${i} repeats a key`);
    need(!op.n || op.prev < seq, "format", `prev of op ${i} is not below ${seq}`);
    keys.add(op.stored);
  });
}

const frame = { v: integer, kind: matching(/^[a-z][a-z0-9-]{0,31}$/), seq: integer, time };
const frameShape = members(frame);
const record = (shapes) => object({ ...frame, ...shapes });
const vaultID = matching(/^[0-9a-f]{32}$/);
const sha256 = matching(/^sha256$/);
const sig = object({
  key: where(matching(/\+[0-9a-f]{8}$/), (label) => isOrigin(label.slice(0, -9)), "the name of a key"),
  sig: sized(1, 8192, base64),
});
const signedDocument = record({ number: positive, doc: id, sigs: sorted(sig, (sig) => sig.key) });
const genesis = record({
  vault: vaultID,
  name: anyClass,
  origin: where(string, isOrigin, "an origin"),
  store: vaultID,
  "region?": sized(1, 63),
  hashes: object({ leaf: sha256, node: sha256, artifact: sha256, state: sha256 }),
  features: sorted(where(matching(/^[a-z][a-z0-9-]{0,31}\/\d+$/), (name) => parse(integer, name.split("/")[1]) >= 0, "a feature")),
  index: positive,
  shards: between(0, 12),
  block: positive,
  file: object({ records: positive, bytes: positive }),
  run: object({ records: positive, ops: positive, bytes: positive }),
  oplines: positive,
  value: positive,
  chunk: positive,
  class: valueClass,
  sealed: matching(/^none$/),
  authority: id,
  policy: id,
});
const tx = record({
  actor: sized(0, 256),
  id: sized(0, 256),
  "class?": valueClass,
  req: id,
  "sig?": sig,
  "ops?": array(op),
  "wide?": object({ lines: id, size: positive, count: between(1, MAX_OPS), root }),
});
const commit = record({ epoch: integer, height: integer, "prev?": root, lines: id, root, state: root });
const kinds = {
  genesis: where(genesis, (g) => g.chunk >= g.value, "a chunk of at least the value limit"),
  tx: where(tx, (t) => count(t, "ops", "wide") === 1, "either ops or wide"),
  commit: where(commit, (c) => !c.prev === (c.height === 0), "prev if and only if height > 0"),
  block: record({ "number?": integer, id, size: integer, count: integer, class: anyClass }),
  segment: record({ level: integer, number: integer, format: integer, root }),
  snapshot: record({ number: integer, position: integer, manifest: id }),
  authority: signedDocument,
  policy: signedDocument,
  witness: signedDocument,
};

export const isKnown = ({ v, kind }) => v === 1 && Object.hasOwn(kinds, kind);

export function readFrame(line) {
  need(line.length <= 65535 && !/[\0-\x1f]/.test(line) && textOf(line) !== null, "format", "a record is not plain text of at most 65,535 bytes");
  const r = new Reader(line);
  const frame = frameShape(r);
  r.expect(line.endsWith("}") && (r.at === line.length - 1 || r.skip(",")), "the rest of a record");
  return { ...frame, line };
}

// Reads a record; of this kind in version 1, if one is named.
export function readRecord(line, kind) {
  const frame = readFrame(line);
  if (kind) {
    need(frame.kind === kind, "format", `record ${frame.seq} is a ${frame.kind}, expected a ${kind}`);
    need(frame.v === 1, "version", `record ${frame.seq} has the unknown version ${frame.v}`);
  }
  if (!isKnown(frame)) return frame;
  const record = parse(kinds[frame.kind], line);
  need((record.seq === 0) === (record.kind === "genesis"), "format", "genesis must be record 0");
  checkOps(record.ops ?? [], record.seq);
  return { ...record, line };
}

// For reading what is proven to be in the log: what is malformed there is the log's fault.
export function inLog(read) {
  try {
    return read();
  } catch (error) {
    if (error.code === "format") error.code = "damaged";
    throw error;
  }
}

export const joinLines = (lines) => lines.map((line) => line + "\n").join("");

// The ops of a record: its own, or of a wide transaction those of the artifact.
export function opsOf({ seq, ops = [], wide }, artifact) {
  need(wide || !artifact, "format", `record ${seq} is not wide, and has op lines`);
  if (!wide) return ops;
  need(rawID(artifact) === wide.lines, "proof", `record ${seq} does not match its op lines`);
  const lines = artifact.split("\n");
  const end = lines.pop();
  const tree = new Tree();
  for (const line of lines) tree.append(bytesOf(line));
  need(end === "" && artifact.length === wide.size && tree.size === wide.count && tree.root() === wide.root, "damaged", `record ${seq} does not match its op lines`);
  inLog(() => checkOps((ops = lines.map(readOp)), Infinity));
  return ops;
}

export function checkRequest(tx, ops) {
  const head = `{"actor":${quote(tx.actor)},"id":${quote(tx.id)},${tx.class ? `"class":"${tx.class}",` : ""}"count":${ops.length}}`;
  const lines = ops.map((op) => op.line.replace(/,"prev":\d+,"skip":\d+,"n":\d+}$/, "}"));
  need(rawID(joinLines(["graven/req/v1", rawOf(head), ...lines])) === tx.req, "damaged", `record ${tx.seq} does not match its request`);
}

// A record or an op as callers get it.
export function exported({ line, stored, ...fields }) {
  for (const name of ["key", "from", "to"]) fields[name] &&= bytesOf(fields[name]);
  fields.ops &&= fields.ops.map(exported);
  return fields;
}

export const parseRecord = (line) => exported(readRecord(rawOf(line)));

export function wideOps(record, bytes) {
  need(record.wide, "format", `record ${record.seq} is not wide`);
  return opsOf(record, rawOf(bytes)).map(exported);
}
