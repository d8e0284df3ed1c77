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
  const got = btoa(walk(() => hashes[used++] ?? ""));
  need(used === hashes.length, "proof", `the proof has ${hashes.length} hashes, expected ${used}`);
  need(got === root, "proof", `the hashes lead to ${got}, expected ${root}`);
}

// Proves that records {seq, line} are in a tree {size, root, hashes}. Returns the edge of the tree
// before the first of the list.
export function include(tree, records) {
  const lines = new Map();
  for (const { seq, line } of records) {
    need(seq < tree.size, "proof", `record ${seq} is not in a tree of ${tree.size}`);
    need((lines.get(BigInt(seq)) ?? line) === line, "proof", `record ${seq} has two lines`);
    lines.set(BigInt(seq), line);
  }
  const edge = [];
  const walk = (next, from, to, seqs) => {
    if (seqs.length === 0) return null;
    if (to - from === 1n) return leafOf(lines.get(from));
    const middle = from + split(to - from);
    let left = walk(next, from, middle, seqs.filter((seq) => seq < middle));
    const right = walk(next, middle, to, seqs.filter((seq) => seq >= middle)) ?? next();
    left ??= next();
    if (middle <= records[0].seq && records[0].seq < to) edge.unshift(btoa(left));
    return nodeOf(left, right);
  };
  reach(tree, (next) => walk(next, 0n, tree.size, [...lines.keys()]));
  return edge;
}

// Proves that the tree had this root at that size.
export function extend(tree, size, root) {
  need(size >= 1n && size <= tree.size, "proof", `size ${size} is not 1 to ${tree.size}`);
  let old;
  const walk = (next, from, to) => {
    if (to === size) return (old = from === 0n ? root : next());
    const middle = from + split(to - from);
    if (size <= middle) return nodeOf(walk(next, from, middle), next());
    const right = walk(next, middle, to);
    const left = next();
    old = nodeOf(left, old);
    return nodeOf(left, right);
  };
  reach(tree, (next) => walk(next, 0n, tree.size));
  need(old === root, "proof", `the hashes lead to the wrong root at size ${size}`);
}
