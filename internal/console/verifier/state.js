// The state (§9), and what all claims about it share. A node has hash, live (a BigInt) and height;
// `first` and `last` are the keys of its outermost leaves, where a proof shows them.
import { Reader, base64, bigEndian, byte, bytesOf, commonPrefix, decimal, hash, hash64, hex, need, numberOf, show } from "./bytes.js";
import { Tree, include, leafOf } from "./merkle.js";
import { joinLines, jump, readFrame, spaceOf } from "./record.js";

const withLength = (key) => bigEndian(key.length, 2) + key;

// The interval [low, high) of a space. That of space ff ends with a character above all bytes.
export const wholeSpace = (space) => [space + "\0", byte(space.charCodeAt(0) + 1)];
export const separator = (left, right) => right.slice(0, commonPrefix(left, right) + 1);

export function checkDepth(depth) {
  need(depth <= 91, "proof", "a tree is higher than 91");
}

function possible(node) {
  checkDepth(node.height);
  need(node.live <= 1n << BigInt(node.height) && node.live < 1n << 64n, "proof", () => `${node.live} keys do not fit in height ${node.height}`);
  return node;
}

export const readClosed = (r) => possible({ hash: r.take(32), live: r.varint(), height: r.byte() });

export function readWord(r, base) {
  const shared = r.number();
  const word = base.slice(0, shared) + r.take(r.number());
  r.expect(commonPrefix(word, base) === shared, "the longest common prefix");
  return word;
}

export function checkInside(key, [low, high]) {
  need(key.length <= 1025 && low <= key && key < high, "proof", () => `the key ${show(key)} is out of order`);
}

// The intervals of the two children of a node.
export function divide([low, high], route) {
  checkInside(route, [low + "\0", high]);
  return [[low, route], [route, high]];
}

export function leaf(key, digest, seq, n, created, live) {
  const fits = created >= 1 && n >= 1 && (n === 1) === (seq === created) && seq - created >= n - 1;
  need(fits && live <= 1, "proof", () => `the leaf of ${show(key)} contradicts itself`);
  return { hash: hash("\x10" + withLength(key) + digest + bigEndian(seq, 8) + bigEndian(n, 8) + bigEndian(created, 8) + byte(live)), live: BigInt(live), height: 0, first: key, last: key, key, seq, n, created };
}

export function readLeaf(text) {
  const r = new Reader(base64(text));
  const number = (width) => Number(numberOf(r.take(width)));
  r.expect(r.byte() === 0x10, "a leaf");
  const node = leaf(r.take(number(2)), r.take(32), number(8), number(8), number(8), r.byte());
  r.end();
  return node;
}

// Each version needs a record of its own (§10.2).
export function checkLinks({ n, prev, skip }, seq, created, code = "proof") {
  const j = jump(n);
  const room = (m, r) => m === 0 || ((r === created) === (m === 1) && r - created >= m - 1 && seq - r >= n - m);
  need(room(n - 1, prev) && room(j, skip) && prev - skip >= n - 1 - j, code, `version ${n} in record ${seq} has the wrong prev or skip`);
}

export function leafOfOp(op, seq, created, code) {
  need(op.n, "format", `an op "${op.op}" writes no version`);
  checkLinks(op, seq, created, code);
  return { ...leaf(op.stored, leafOf(op.line), seq, op.n, created, Number(op.op === "put")), op };
}

export const branch = (left, route, right) => ({ left, route, right, first: left.first, last: right.last, live: left.live + right.live, height: 1 + Math.max(left.height, right.height) });
const child = (node) => hashOf(node) + bigEndian(node.live, 8) + byte(node.height);
const hashOf = (node) => (node.hash ??= hash("\x11" + child(node.left) + child(node.right) + withLength(node.route)));

// A branch as a proof shows it.
export function join(left, route, right) {
  need(Math.abs(left.height - right.height) <= 1, "proof", `siblings have the heights ${left.height} and ${right.height}`);
  need(!left.last || route.slice(0, -1) <= left.last, "proof", () => `the routing key ${show(route)} is too long`);
  need(!right.first || right.first.startsWith(route), "proof", () => `the routing key ${show(route)} is not a prefix of the next key`);
  return possible(branch(left, route, right));
}

// The lines `space`, as a map from the space's byte to its root.
export function readSpaces(r) {
  const spaces = new Map();
  let last = "";
  for (const line of r.lines("space")) {
    const [, space, root, live, height] = /^([0-9a-f]{2}) (\S+) (\d+) (\d+)$/.exec(line) ?? [];
    r.expect(space > last, "spaces in ascending order");
    spaces.set(spaceOf({ space }), possible({ hash: hash64(root), live: decimal(live, 64n), height: Number(decimal(height)) }));
    last = space;
  }
  return spaces;
}

export function addSpace(spaces, space, node) {
  need(!spaces.has(space), "proof", `space ${hex(space)} must not have a line`);
  if (node) spaces.set(space, node);
}

export function stateRoot(spaces) {
  const lines = [...spaces].map(([space, node]) => `${hex(space)} ${btoa(hashOf(node))} ${node.live} ${node.height}`);
  return btoa(hash(joinLines(["graven/state/v1", ...lines.sort()])));
}

export function checkState(spaces, leaves, commit) {
  need(stateRoot(spaces) === commit.state, "proof", `the proof does not lead to the state ${commit.state}`);
  need(leaves.every((leaf) => leaf.seq < commit.seq), "proof", `a version is not older than its commit ${commit.seq}`);
}

// The position that a subject names (0: now), and the records that show it (§10.8).
export function readMoment(r, { at = 0, time }) {
  if (!time) return { at, around: [] };
  r.expect(!at, "either at or time");
  const [then, after] = [readFrame(r.line("then")), readFrame(r.line("after"))];
  need(then.seq >= 1 && after.seq === then.seq + 1, "proof", `records ${then.seq} and ${after.seq} are out of order`);
  need(then.time <= time && time < after.time, "proof", `record ${then.seq} was not the newest at ${time}`);
  return { at: then.seq, around: [then, after] };
}

// Proves a commit and other records; with `newest`, that the log ends with this commit.
export function includeCommit(log, commit, others, newest) {
  const last = BigInt(commit.seq) === log.size - 1n;
  need(last || !newest, "proof", `commit ${commit.seq} is not the last of ${log.size} records`);
  const edge = include(log, [commit, ...others]);
  need(!last || commit.root === new Tree(commit.seq, edge).root(), "damaged", `commit ${commit.seq} has the wrong root`);
}

export const commitOf = ({ seq, time, height, epoch, state }) => ({ seq, time, height, epoch, state });

export function versionOf({ op: { op, key, n, value = null, size = 0, type = "", enc }, seq }) {
  return { key: bytesOf(key), seq, n, live: op === "put", value, size, type, ...(enc && { enc }) };
}
