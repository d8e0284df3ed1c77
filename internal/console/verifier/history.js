// Joins proofs to a page of a key's history, for which the proof of all versions may be too large.
import { Reader, base64, need } from "./bytes.js";
import { checkLinks } from "./state.js";

/** @typedef {import("./index.js").Result} Result */
/** @typedef {import("./history.js").RecordedVersion} RecordedVersion */
/** @typedef {{ n: number, prev?: number, skip?: number, value?: string, size?: number, type?: string, enc?: string }} Write */

/** @type {(a: Uint8Array | undefined, b: Uint8Array) => boolean} */
const sameBytes = (a, b) => a?.length === b.length && a.every((byte, i) => byte === b[i]);

/**
 * The path of a key's own leaf begins with the record of its newest version, and then that of its first.
 * @type {(file: string) => number}
 */
function createdOf(file) {
  const path = new Reader(base64(/\npath (.*)/.exec(file)?.[1] ?? ""));
  path.number();
  return path.number();
}

/** @type {(key: Result, file: string, ops: Result[], previous?: RecordedVersion) => RecordedVersion[]} */
export function historyPage(key, file, ops, previous) {
  need("version" in key, "proof", "a page of a history must begin with the proof of a key");
  const { version: newest, space, checkpoint } = /** @type {Extract<Result, { kind: "past" }>} */ (key);
  need(!previous || (newest?.seq === previous.prev && newest.n === previous.n - 1), "proof", "the page does not continue the history");
  need(Boolean(newest) === ops.length > 0, "proof", "the page of a history must have versions exactly if the key has");
  if (!newest) return [];
  const created = createdOf(file);
  let { seq, n } = newest;
  return /** @type {Extract<Result, { kind: "op" }>[]} */ (ops).map((proven) => {
    const { op, checkpoint: { origin, size: logSize, root } } = proven;
    need(n > 0, "proof", "the page of a history continues before version 1");
    need(proven.kind === "op" && (op.space ?? "6b") === space && sameBytes(op.key, newest.key), "proof", "the page has a proof that is no version of the key");
    need(origin === checkpoint.origin && logSize === checkpoint.size && root === checkpoint.root, "proof", "the page has proofs under different checkpoints");
    need(proven.seq === seq && op.n === n, "proof", `expected version ${n} of the key in record ${seq}`);
    const { prev = 0, skip = 0, value = null, size = 0, type = "", enc } = /** @type {Write} */ (/** @type {unknown} */ (op));
    checkLinks({ n, prev, skip }, seq, created);
    const same = value === newest.value && size === newest.size && type === newest.type && enc === newest.enc;
    need(n < newest.n || same, "proof", `record ${seq} has another op than the proof of the key`);
    const version = { key: newest.key, seq, n, live: op.op === "put", value, size, type, ...(enc && { enc }), prev, record: proven.record };
    seq = prev;
    n--;
    return version;
  });
}
