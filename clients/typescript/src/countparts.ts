// Reads which subtrees the proof of a count shows (docs/format.md §10.3). The verifier has accepted the proof.
import { Reader, base64, readClosed, readLeaf, readWord } from "./primitives.js";

/** A closed subtree or an open leaf, with all keys in [low, high). An empty `high` is no bound. All three texts are raw. */
export interface Part {
  low: string;
  high: string;
  hash: string;
  height: number;
}

/** Returns the parts in key order, also those outside the range. `least` is the least key of the proof's range. */
export function partsOf(file: string, least: string): Part[] {
  const lines = file.slice(0, file.indexOf("\ncommit ")).split("\n");
  const fields = (name: string) => lines.filter((line) => line.startsWith(name)).map((line) => line.slice(name.length));
  const [leaves, [tree]] = [fields("leaf ").map(readLeaf), fields("tree ")];
  const parts: Part[] = [];
  if (!tree) return parts;
  const r = new Reader(base64(tree));
  const [LEAF, LEFT_CLOSED, RIGHT_CLOSED, BOTH_CLOSED] = [0, 2, 3, 4];
  const open = new Set<Part>();
  const add = ({ hash, height }: { hash: string; height: number }, low = "\0") => parts[parts.push({ low, high: "", hash, height }) - 1];
  const read = (closed: boolean): unknown => {
    if (closed) return add(readClosed(r));
    const kind = r.byte();
    if (kind === LEAF) return open.add(add(leaves[open.size], leaves[open.size].key.slice(1)));
    read(kind === LEFT_CLOSED || kind === BOTH_CLOSED);
    const gap = parts.length;
    read(kind === RIGHT_CLOSED || kind === BOTH_CLOSED);
    const [before, after] = [parts[gap - 1], parts[gap]];
    before.high = open.has(before) && open.has(after) ? after.low : readWord(r, `k${least}`).slice(1);
    if (!open.has(after)) after.low = before.high;
  };
  read(false);
  return parts;
}
