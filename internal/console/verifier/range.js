// Lists and counts (§10.3).
import { Reader, base64, byte, commonPrefix, need, show } from "./bytes.js";
import { integer, key, object, parse, positive, space, yes } from "./json.js";
import { leafOf } from "./merkle.js";
import { readOp, readRecord, spaceOf } from "./record.js";
import * as state from "./state.js";
import { moment } from "./subject.js";

export const MAX_FILE = 64 << 20;
const bounds = { "space?": space, "prefix?": key, "from?": key, "to?": key };
const countSubject = object({ ...bounds, ...moment });
export const listSubject = object({ ...bounds, "limit?": positive, "reverse?": yes, "compact?": yes, ...moment });
const min = (a, b) => (a < b ? a : b);
const max = (a, b) => (a < b ? b : a);

// Returns a function that unfolds the shortened op lines of one file, in their order.
export function unfolder() {
  let last = "";
  let total = 0;
  return (short) => {
    const r = new Reader(short);
    const head = parse(integer, r.until(" "));
    const tail = parse(integer, r.until(" "));
    const line = last.slice(0, head) + short.slice(r.at) + last.slice(last.length - tail);
    const inCharacter = (i) => (line.charCodeAt(i) & 0xc0) === 0x80;
    let c = min(commonPrefix(last, line), 255);
    while (c > 0 && inCharacter(c)) c--;
    let d = 0;
    while (d < Math.min(255, last.length - c, line.length - c) && last.at(-1 - d) === line.at(-1 - d)) d++;
    while (d > 0 && inCharacter(line.length - d)) d--;
    need(c === head && d === tail, "format", `an op line shares ${head} ${tail} bytes, expected ${c} ${d}`);
    need((total += line.length) <= MAX_FILE, "format", "the op lines have more than 64 MiB");
    return (last = line);
  };
}

// The lines `op` and `leaf`, as ops and leaves.
function readItems(r) {
  const unfold = unfolder();
  for (const items = []; ; ) {
    if (r.skip("op ")) items.push(readOp(unfold(r.until("\n"))));
    else if (r.skip("leaf ")) items.push(state.readLeaf(r.until("\n")));
    else return items;
  }
}

function covered(subject, ops) {
  const { prefix = "", from = "", to, limit = Infinity, reverse } = subject;
  const space = spaceOf(subject);
  const stem = space + prefix.replace(/\xff+$/, "");
  const behind = stem.slice(0, -1) + byte(stem.charCodeAt(stem.length - 1) + 1);
  const range = [space + max(prefix, from), to ? min(space + to, behind) : behind];
  need(ops.length <= limit, "proof", `${ops.length} keys are more than the limit`);
  for (const op of ops) state.checkInside(op.stored ?? "", range);
  if (ops.length < limit) return range;
  return reverse ? [ops[0].stored, range[1]] : [range[0], ops.at(-1).stored + "\0"];
}

function readTree(text, items, base) {
  const r = new Reader(base64(text));
  let used = 0;
  const part = (depth) => {
    state.checkDepth(depth);
    const tag = r.byte();
    r.expect(tag <= 4, "a part of a tree");
    if (tag === 0) {
      const item = items[used++];
      r.expect(item, "a line for each leaf");
      if (!item.op) return item;
      const seq = r.number();
      return state.leafOfOp(item, seq, item.n === 1 ? seq : r.number());
    }
    const left = tag === 2 || tag === 4 ? state.readClosed(r) : part(depth + 1);
    const right = tag >= 3 ? state.readClosed(r) : part(depth + 1);
    return state.join(left, left.last && right.first ? state.separator(left.last, right.first) : state.readWord(r, base), right);
  };
  const top = part(0);
  r.end();
  r.expect(used === items.length, "a leaf for each line");
  return top;
}

// Checks that exactly what must be open is. Returns the open leaves and the live keys in the range.
function survey(top, [from, to], counting, compact) {
  const leaves = [];
  const visit = (node, interval) => {
    const [low, high] = interval;
    const inside = from <= low && high <= to;
    const closes = max(low, from) >= min(high, to) || (inside && (counting || (compact && node.live === 0n)));
    const closed = !node.n && !node.left;
    need(closed === closes, "proof", `the tree at ${show(low)} must be ${closes ? "closed" : "open"}`);
    if (closed) return inside ? node.live : 0n;
    if (node.left) {
      const [left, right] = state.divide(interval, node.route);
      return visit(node.left, left) + visit(node.right, right);
    }
    state.checkInside(node.key, interval);
    const live = from <= node.key && node.key < to ? node.live : 0n;
    need(Boolean(node.op) === (live > 0n && !counting), "proof", `the key ${show(node.key)} is wrongly listed or omitted`);
    leaves.push(node);
    return live;
  };
  return { leaves, count: top ? visit(top, state.wholeSpace(from[0])) : 0n };
}

// For the entries of a list: all leaves in its range, those of deleted keys too.
export const leavesOf = new WeakMap();

export function rangeClaim({ r, kind, json, log }) {
  const counting = kind === "count";
  const subject = parse(counting ? countSubject : listSubject, json);
  const items = readItems(r);
  const range = covered(subject, items.filter((item) => item.op));
  const tree = items.length > 0 || r.sees("tree ") ? readTree(r.line("tree"), items, range[0]) : null;
  const spaces = state.readSpaces(r);
  if (tree) state.addSpace(spaces, spaceOf(subject), tree);
  const { leaves, count } = survey(spaces.get(spaceOf(subject)), range, counting, "compact" in subject);

  const commit = readRecord(r.line("commit"), "commit");
  state.checkState(spaces, leaves, commit);
  const next = subject.at || subject.time ? readRecord(r.line("next"), "commit") : null;
  const { at, around } = state.readMoment(r, subject);
  if (next) {
    need(commit.seq <= at && at < next.seq, "proof", `position ${at} is not between the commits ${commit.seq} and ${next.seq}`);
    need(next.height === commit.height + 1 && next.prev === btoa(leafOf(commit.line)), "proof", `commit ${next.seq} does not follow ${commit.seq}`);
  }
  state.includeCommit(log, next ?? commit, [commit, ...around], !next);

  const about = { space: subject.space ?? "6b", commit: state.commitOf(commit), at };
  if (counting) return { ...about, count: Number(count) };
  const entries = leaves.filter((leaf) => leaf.op).map(state.versionOf);
  leavesOf.set(entries, leaves.filter(({ key }) => range[0] <= key && key < range[1]));
  return { ...about, entries: subject.reverse ? entries.reverse() : entries, more: entries.length === subject.limit };
}
