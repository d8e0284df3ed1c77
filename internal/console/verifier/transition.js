// That a group leads from one state to the next (§10.11).
import { Reader, base64, bytesOf, need, rawID, show, textOf } from "./bytes.js";
import { integer, object, parse } from "./json.js";
import { Tree, include, leafOf } from "./merkle.js";
import { unfolder } from "./range.js";
import { checkRequest, inLog, isKnown, joinLines, opsOf, readRecord } from "./record.js";
import * as state from "./state.js";

const { branch } = state;

// Adds to the spaces what the sorted keys lead to.
function readTrees(r, written, spaces) {
  const below = (keys, interval, depth) => {
    if (keys.length === 0) return state.readClosed(r);
    state.checkDepth(depth);
    const tag = r.byte();
    r.expect(tag === 1 || tag === 2, "a part of a tree");
    const word = state.readWord(r, keys[0]);
    if (tag === 1) {
      state.checkInside(word, interval);
      const [digest, seq, n] = [r.take(32), r.number(), r.number()];
      return state.leaf(word, digest, seq, n, n === 1 ? seq : r.number(), r.byte());
    }
    const [low, high] = state.divide(interval, word);
    const left = below(keys.filter((key) => key < word), low, depth + 1);
    return state.join(left, word, below(keys.filter((key) => key >= word), high, depth + 1));
  };
  for (const space of new Set(written.map((key) => key[0]))) {
    state.addSpace(spaces, space, r.skip("\0") ? null : below(written.filter((key) => key[0] === space), state.wholeSpace(space), 0));
  }
  r.end();
  for (const { live } of spaces.values()) need(live < 1n << 50n, "proof", `${live} keys are more than the limit`);
}

const turnRight = ({ left, route, right }) => branch(left.left, left.route, branch(left.right, route, right));
const turnLeft = ({ left, route, right }) => branch(branch(left, route, right.left), right.route, right.right);

function balance(left, route, right) {
  if (left.height > right.height + 1) return turnRight(branch(left.right.height > left.left.height ? turnLeft(left) : left, route, right));
  if (right.height > left.height + 1) return turnLeft(branch(left, route, right.left.height > right.right.height ? turnRight(right) : right));
  return branch(left, route, right);
}

// Returns the tree with the op's version in it. A contradiction is an error of this code.
function put(node, op, seq, code) {
  if (node?.left) {
    const { left, route, right } = node;
    return op.stored < route ? balance(put(left, op, seq, code), route, right) : balance(left, route, put(right, op, seq, code));
  }
  const old = node?.key === op.stored ? node : { n: 0, seq: 0, created: seq };
  need(op.n === old.n + 1 && op.prev === old.seq, code, `record ${seq} does not follow version ${old.n} of ${show(op.key)}`);
  const leaf = state.leafOfOp(op, seq, old.created, code);
  if (!node || node === old) return leaf;
  const [left, right] = leaf.key < node.key ? [leaf, node] : [node, leaf];
  return branch(left, state.separator(left.key, right.key), right);
}

function checkChain(before, group, tree) {
  let time = "";
  for (const record of before ? [before, ...group] : group) {
    const seq = tree.size;
    need(record.seq === seq && (seq === 0) === (record.kind === "genesis"), "damaged", `record ${seq} is out of order`);
    need(record.time >= time, "damaged", `the time of record ${seq} is out of order`);
    need(record.kind !== "commit" || record.root === tree.root(), "damaged", `commit ${seq} has the wrong root`);
    if (record.req) checkRequest(record, record.ops);
    time = record.time;
    tree.append(bytesOf(record.line));
  }
  const { seq, height, prev, epoch, lines } = group.at(-1);
  const follows = before
    ? height === before.height + 1 && prev === btoa(leafOf(before.line)) && [0, 1].includes(epoch - before.epoch)
    : height === 0 && epoch === 0;
  need(follows, "damaged", `commit ${seq} does not follow the one before it`);
  need(lines === rawID(joinLines(group.slice(0, -1).map((record) => record.line))), "damaged", `commit ${seq} does not match its group`);
}

export function transitionClaim({ r, json, log }) {
  const { size } = parse(object({ size: integer }), json);
  const shown = size > 0 ? [{ seq: size - 1, line: r.line("before"), ops: [] }] : [];
  const first = size - shown.length;
  const unfold = unfolder();
  do shown.push({ seq: first + shown.length, line: r.line("record"), ops: r.lines("op").map(unfold) });
  while (r.sees("record "));
  const edge = include(log, shown);
  const group = shown.map(({ seq, line, ops }, i) => {
    const record = inLog(() => readRecord(line));
    const ends = seq < size || i === shown.length - 1;
    need((record.kind === "commit") === ends, "proof", `at record ${seq} the file does not show one complete group`);
    need(!ends || record.v === 1, "version", `record ${seq} has the unknown version ${record.v}`);
    return { ...record, ops: opsOf(record, joinLines(ops)) };
  });
  const before = size > 0 ? group.shift() : null;
  const commit = group.at(-1);
  checkChain(before, group, new Tree(first, edge));

  const writes = group.flatMap(({ seq, ops }) => ops.filter((op) => op.n).map((op) => ({ op, seq })));
  const trees = new Reader(writes.length > 0 ? base64(r.line("tree")) : "");
  const spaces = state.readSpaces(r);
  r.end();
  readTrees(trees, writes.map(({ op }) => op.stored).sort(), spaces);
  const from = before?.state ?? state.stateRoot([]);
  state.checkState(spaces, [], { state: from });

  const code = group.every(isKnown) ? "damaged" : "version";
  for (const { op, seq } of writes) spaces.set(op.stored[0], put(spaces.get(op.stored[0]), op, seq, code));
  need(state.stateRoot(spaces) === commit.state, code, `the group does not lead to the state of commit ${commit.seq}`);
  const lines = { before: before && textOf(before.line), line: textOf(commit.line) };
  return { subject: `transition:${size}`, commit: state.commitOf(commit), size, records: group.length, writes: writes.length, from, ...lines };
}
