// The value of a fact that disposes of a block: version 1 (§28.1), and version 2 with its moves and copies (§52.4).
import { between, id, integer, matching, object, parse, where } from "../json.js";

/** @import { LogRecord, Op } from "./types.js" */
/** @typedef {{ v: number, record: number, from: number, to: number, list?: string, value?: string, moved?: string }} Disposal */
/** @typedef {{ seq: number, op: Op, class: string }} Use a put or an append */

const MOVED_DIGITS = 8;

/** @param {string} moved */
const ascends = (moved) => moved.split(" ").every((group, i, groups) => i === 0 || groups[i - 1] < group);

/** @param {Disposal} disposal */
function hasItsVersion({ v, list, value, moved }) {
  const forms = [list, value, moved].filter(Boolean).length;
  return forms <= 1 && v === (value || moved ? 2 : 1);
}

const movedShape = where(matching(/^[0-9a-f]{8}( [0-9a-f]{8})*$/), ascends, "ascending order");
const shape = where(
  object({ v: between(1, 2), record: integer, from: integer, to: integer, "list?": id, "value?": id, table: id, "moved?": movedShape }),
  hasItsVersion,
  "a disposal of version 1 or 2",
);

/** @type {(raw: string) => Disposal} */
export const parseDisposal = (raw) => parse(shape, raw);

/**
 * Reports whether a disposal leaves a value alone: it moves the value, or it disposes of the copy of another.
 * @param {Disposal} disposal
 * @param {string} value the value's id
 */
export function spares({ value: copied, moved = "" }, value) {
  if (copied) return copied !== value;
  return moved.includes(value.slice("sha256:".length, "sha256:".length + MOVED_DIGITS)); // spaces separate the groups
}

/**
 * Reports whether a disposal names a value. Only then does it explain why the value is gone.
 * @param {{ disposal: Disposal, block: LogRecord }} target
 * @param {Use} use
 */
export function names({ disposal, block }, { seq, op, class: className }) {
  const isInRange = className === block.class && disposal.from <= seq && seq <= disposal.to;
  if (!isInRange || spares(disposal, op.value)) return false;
  if (!op.chunks) return !disposal.list;
  return block.number === undefined && op.chunks === disposal.list;
}
