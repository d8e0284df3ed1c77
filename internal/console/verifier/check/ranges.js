// Ranges of stored keys (§31.3). A stored key is raw, and begins with the byte of its space.
import { byte } from "../bytes.js";

/** @typedef {{ low: string, high: string }} Range the keys in [low, high) */

export const SYSTEM = "\x00";
export const USER = "\x6b";
export const SQL = "\x73";
export const BINDINGS = SYSTEM + "retention/bind/";
export const TABLE_MARKERS = SYSTEM + "retention/table/";
/** By their kinds, where the changes of a version are. Its name follows the prefix. */
export const CHANGES = { "s3-delete": "\x68", lock: SYSTEM + "retention/lock/version:", "s3-hold": SYSTEM + "retention/hold/s3/version:" };

/**
 * @param {string} prefix
 * @returns {Range}
 */
export function prefixRange(prefix) {
  const stem = prefix.replace(/\xff+$/, "");
  return { low: prefix, high: stem.slice(0, -1) + byte(stem.charCodeAt(stem.length - 1) + 1) };
}

/** @param {string} key */
export const keyRange = (key) => ({ low: key, high: key + "\0" });

/**
 * @param {Range} outer
 * @param {Range} inner
 */
export const covers = (outer, inner) => outer.low <= inner.low && inner.high <= outer.high;

/**
 * Sorts ranges, and drops those that another one covers. Ranges of keys and prefixes never overlap in part.
 * @param {Range[]} ranges
 */
export function outermost(ranges) {
  /** @type {Range[]} */
  const kept = [];
  for (const range of [...ranges].sort((a, b) => Number(a.low > b.low) - Number(a.low < b.low))) {
    const last = kept.at(-1);
    if (last && covers(last, range)) continue;
    if (last && covers(range, last)) kept.pop();
    kept.push(range);
  }
  return kept;
}

/**
 * @param {Range[]} ranges as `outermost` returns them
 * @param {string} key
 */
export function contains(ranges, key) {
  let [from, to] = [0, ranges.length];
  while (from < to) {
    const middle = (from + to) >> 1;
    if (key < ranges[middle].low) to = middle;
    else if (key >= ranges[middle].high) from = middle + 1;
    else return true;
  }
  return false;
}
