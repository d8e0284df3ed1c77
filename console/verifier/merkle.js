// The tree of the log (§6, §10.5, §10.6). Sizes in proofs are BigInts: they go up to 2^63-1.
import { hash, hash64, need, rawOf } from "./bytes.js";

export const leafOf = (raw) => hash("\0" + raw);
export const leafHash = (line) => btoa(leafOf(rawOf(line)));
const nodeOf = (left, right) => hash("\x01" + left + right);
const split = (size) => 1n << BigInt((size - 1n).toString(2).length - 1);

export class Tree {
  #edge;

  constructor(size = 0, edge = []) {
    const fits = Number.isSafeInteger(size) && size >= 0 && size.toString(2).replaceAll("0", "").length === edge.length;
    need(fits, "format", `${edge.length} hashes are not the edge of a tree of ${size} records`);
    this.size = size;
    this.#edge = edge.map(hash64);
  }

  append(line) {
    let node = leafOf(rawOf(line));
    for (let n = this.size++; n % 2 === 1; n = (n - 1) / 2) node = nodeOf(this.#edge.pop(), node);
    this.#edge.push(node);
  }

  root() {
    return btoa(this.size ? this.#edge.reduceRight((right, left) => nodeOf(left, right)) : hash(""));
  }
}

// Runs a walk that must use up the hashes and end at the root.
function reach({ hashes, root }, walk) {
  let used = 0;
  const [got, other] = walk(() => {
    need(used < hashes.length, "proof", `${used} hashes are too few`);
    return hashes[used++];
  });
  need(used === hashes.length, "proof", `${hashes.length} hashes are too many`);
  need(btoa(got) === root, "proof", `the hashes lead to ${btoa(got)}, wanted ${root}`);
  return other;
}

// Proves that records {seq, line} are in a tree {size, root, hashes}. Returns the edge on their
// left and, if the tree's last record is among them, the root before that one.
export function include(tree, records) {
  const lines = new Map();
  for (const { seq, line } of records) {
    need(seq < tree.size, "proof", `record ${seq} is not in a tree of ${tree.size}`);
    need((lines.get(BigInt(seq)) ?? line) === line, "proof", `record ${seq} has two lines`);
    lines.set(BigInt(seq), line);
  }
  const edge = [];
  const walk = (next, from, to, seqs) => {
    if (seqs.length === 0) return [];
    if (to - from === 1n) return [leafOf(lines.get(from))];
    const middle = from + split(to - from);
    let [left] = walk(next, from, middle, seqs.filter((seq) => seq < middle));
    const [right = next(), rest] = walk(next, middle, to, seqs.filter((seq) => seq >= middle));
    if (!left) edge.unshift(btoa((left = next())));
    return [nodeOf(left, right), rest && to === tree.size ? nodeOf(left, rest) : left];
  };
  const before = reach(tree, (next) => walk(next, 0n, tree.size, [...lines.keys()]));
  return { edge, before: btoa(before ?? hash("")) };
}

// Proves that the tree had this root at that size.
export function extend(tree, size, root) {
  need(size >= 1n && size <= tree.size, "proof", `size ${size} is not 1 to ${tree.size}`);
  const walk = (next, m, n, whole) => {
    if (m === n) return Array(2).fill(whole ? root : next());
    const k = split(n);
    const [now, old] = m <= k ? walk(next, m, k, whole) : walk(next, m - k, n - k, false);
    const sibling = next();
    return m <= k ? [nodeOf(now, sibling), old] : [nodeOf(sibling, now), nodeOf(sibling, old)];
  };
  const old = reach(tree, (next) => walk(next, size, tree.size, true));
  need(old === root, "proof", `the hashes lead to another root at size ${size}`);
}
