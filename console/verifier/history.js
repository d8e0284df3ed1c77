// Joins proofs to a page of a key's history, for which the proof of all versions may be too large.
import { Reader, base64, need } from "./bytes.js";
import { checkLinks } from "./state.js";

const sameBytes = (a, b) => a?.length === b.length && a.every((byte, i) => byte === b[i]);

// The path of a key's own leaf begins with the record of its newest version, and then that of its first.
function createdOf(file) {
  const path = new Reader(base64(/\npath (.*)/.exec(file)[1]));
  path.number();
  return path.number();
}

export function historyPage(key, file, ops, previous) {
  const newest = key.version;
  need(!previous || (newest?.seq === previous.prev && newest.n === previous.n - 1), "proof", "the page does not continue the history");
  need(!newest || ops.length > 0, "proof", `the page of a history lacks version ${newest?.n}`);
  const created = newest && createdOf(file);
  let { seq, n } = newest ?? { seq: 0, n: 0 };
  return ops.map((proven) => {
    const { op, checkpoint } = proven;
    need(n > 0, "proof", "the page of a history continues before version 1");
    need(proven.kind === "op" && (op.space ?? "6b") === key.space && sameBytes(op.key, key.key), "proof", "the page has a proof that is no version of the key");
    need(["origin", "size", "root"].every((field) => checkpoint[field] === key.checkpoint[field]), "proof", "the page has proofs under different checkpoints");
    need(proven.seq === seq && op.n === n, "proof", `expected version ${n} of the key in record ${seq}`);
    const { prev = 0, skip = 0, value = null, size = 0, type = "", enc } = op;
    checkLinks({ n, prev, skip }, seq, created);
    const version = { key: key.key, seq, n, live: op.op === "put", value, size, type, ...(enc && { enc }), prev, record: proven.record };
    need(n < newest.n || ["value", "size", "type", "enc"].every((field) => version[field] === newest[field]), "proof", `record ${seq} has another op than the proof of the key`);
    seq = prev;
    n--;
    return version;
  });
}
