// The basis (§31.3) and the proof of a part (§31.5).
import { Reader, base64, need, rawID } from "../bytes.js";
import { integer, parse } from "../json.js";
import { include } from "../merkle.js";
import { readOp, readRecord } from "../record.js";
import { BINDINGS, SQL } from "./ranges.js";
import { SHARED_VERSION } from "./shared.js";

/** @import { LogRecord, Op, Report } from "./types.js" */
/** @typedef {{ seq: number, op: Op, value?: string }} Version */

/**
 * Reads the rest of a line that has a number and an op.
 * @param {Reader} r
 * @returns {Op & { number: number }}
 */
function readNumberedOp(r) {
  const number = parse(integer, r.until(" "));
  return Object.assign(readOp(r.until("\n")), { number });
}

/**
 * Reads the basis, and checks each value against its op. Only the trail proves the ops.
 * @param {string} raw
 */
export function readBasis(raw) {
  const r = new Reader(raw);
  r.expect(r.skip("graven-basis 1\n"), "the header of a basis");
  /** @type {Version[]} */
  const basis = [];
  while (r.skip("version ")) {
    const op = readNumberedOp(r);
    need(op.n && op.number >= (basis.at(-1)?.seq ?? 0), "format", `record ${op.number} is out of order, or writes no key`);
    const value = op.op === "put" && (op.stored[0] === SQL || op.stored.startsWith(BINDINGS)) ? r.line("value") : undefined;
    need(value === undefined || rawID(value) === op.value, "proof", `the definition is not the one that record ${op.number} names`);
    basis.push({ seq: op.number, op, value });
  }
  r.end();
  return basis;
}

/**
 * Reads the digests of the named keys (§31.9).
 * @param {string} raw
 */
export function readNamed(raw) {
  const r = new Reader(raw);
  r.expect(r.skip("graven-keys 1\n"), "the header of the named keys");
  /** @type {string[]} */
  const digests = r.lines("key");
  r.end();
  need(digests.every((digest, i) => /^[0-9a-f]{32}$/.test(digest) && (i === 0 || digests[i - 1] < digest)), "format", "it is not in canonical form");
  return new Set(digests);
}

/**
 * Requires that lines, by ascending number, and the hashes in base64 lead to the root of a tree.
 * @param {{ seq: number, line: string }[]} leaves
 * @param {string} text
 * @param {{ size: number, root: string }} tree
 * @param {string} message
 */
function prove(leaves, text, { size, root }, message) {
  const r = new Reader(base64(text));
  const hashes = [];
  while (r.more) hashes.push(r.take(32));
  need(leaves.length > 0 && leaves.every(({ seq }, i) => i === 0 || leaves[i - 1].seq < seq), "proof", message);
  try {
    include({ size: BigInt(size), root, hashes }, leaves);
  } catch {
    need(false, "proof", message);
  }
}

/**
 * Reads the records of the lines that begin with a word, and verifies that they are in the log.
 * @param {Reader} r
 * @param {string} word
 * @param {Report} report
 */
function readRecords(r, word, report) {
  /** @type {LogRecord[]} */
  const records = [];
  while (r.skip(word + " ")) {
    const record = readRecord(r.until("\n"));
    need(record.kind !== "tx" || record.v === 1, "version", `record ${record.seq} has the unknown version ${record.v}; use a page from a newer program`);
    /** @type {LogRecord["disclosed"]} */
    const disclosed = (record.ops ?? []).map((/** @type {Op} */ op, /** @type {number} */ number) => Object.assign(op, { number }));
    if (record.wide) {
      while (r.skip("op ")) disclosed.push(readNumberedOp(r));
      const leaves = disclosed.map(({ number, line }) => ({ seq: number, line }));
      prove(leaves, r.line("siblings"), { size: record.wide.count, root: record.wide.root }, `the ops of record ${record.seq} are not those that the record names`);
    }
    records.push({ ...record, disclosed });
  }
  prove(records, r.line("hashes"), report, "its records do not lead to the root of the checkpoint, so one was changed, added or removed");
  return records;
}

/**
 * Reads the proof of a part, and verifies that all its records and ops are under the report's checkpoint.
 * @param {string} raw
 * @param {Report} report
 */
export function openPart(raw, report) {
  const r = new Reader(raw);
  r.expect(r.skip("graven-records 1\n"), "the header of a part");
  const part = { records: readRecords(r, "record", report), support: readRecords(r, "support", report), disposals: r.lines("value"), lines: r.lines("lines") };
  need(part.lines.every((ids) => /^[0-9a-f]{32}( [0-9a-f]{32}){0,1023}$/.test(ids)), "format", "expected the ids of 1 to 1024 data keys");
  need(part.lines.length === 0 || report.version >= SHARED_VERSION, "proof", `the data keys of a shared batch require version ${SHARED_VERSION} of the format`);
  r.end();
  return part;
}
