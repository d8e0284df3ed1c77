// The times that an event or a batch may have (§54.8). span.go in graven/record/events does the same.
import { SECOND } from "./eventtimes.js";

/** @typedef {{ from: bigint, before: bigint }} Dates in nanoseconds since 1970; -OPEN and OPEN leave a side open */
/** @typedef {Dates[]} Span */

export const HOUR = 3600n * SECOND;
/** It is later than any stored time, and a whole number of hours. */
export const OPEN = HOUR << 40n;
export const ALL_TIMES = { from: -OPEN, before: OPEN };
export const MAX_RANGES = 4;

/** @type {(from: bigint, length?: bigint) => Dates} */
export const datesAt = (from, length = 1n) => ({ from, before: from + length });

/** @type {(dates: Dates, margin: bigint) => Dates} */
export const widened = ({ from, before }, margin) => ({ from: from === -OPEN ? from : from - margin, before: before === OPEN ? before : before + margin });

/** @type {(span: Span, dates: Dates) => boolean} */
export const touches = (span, { from, before }) => span.some((range) => range.from < before && from < range.before);

/**
 * Reports whether each range of one span is within one range of another.
 * @type {(outer: Span, inner: Span) => boolean}
 */
export const covers = (outer, inner) => inner.every(({ from, before }) => outer.some((range) => range.from <= from && before <= range.before));

/**
 * Returns the range of a time or an hour that rules have given.
 * @type {(filed: Dates, unbounded: boolean, zoneless: boolean) => Dates}
 */
export const guessed = (filed, unbounded, zoneless) => (unbounded ? ALL_TIMES : widened(filed, zoneless ? 14n * HOUR : 0n));

/**
 * Returns whole units that cover a span, in order, in ranges that do not meet.
 * @param {Span} span
 * @param {bigint} unit
 */
export function merged(span, unit) {
  const floor = (/** @type {bigint} */ time) => time - (((time % unit) + unit) % unit);
  /** @type {Span} */
  const ranges = [];
  for (const range of [...span].sort((a, b) => Number(a.from - b.from))) {
    const [from, before, last] = [floor(range.from), floor(range.before + unit - 1n), ranges.at(-1)];
    if (!last || last.before < from) ranges.push({ from, before });
    else if (last.before < before) last.before = before;
  }
  return ranges;
}

/**
 * Reads RANGES, or returns null if they are malformed.
 * @param {string} text
 * @param {bigint} origin the start of unit 0
 * @param {bigint} unit HOUR in a key, and SECOND in a line
 * @returns {Span | null}
 */
export function readRanges(text, origin, unit) {
  const syntax = unit === HOUR ? /^(0|-?[1-9]\d{0,6})?~(0|-?[1-9]\d{0,6})?$/ : /^(0|-?[1-9]\d{0,9})?:(0|-?[1-9]\d{0,9})?$/;
  const span = [];
  for (const range of text.split(",", MAX_RANGES + 1)) {
    const [found, first, last] = syntax.exec(range) ?? [];
    const [from, before] = [first ? origin + BigInt(first) * unit : -OPEN, last ? origin + (BigInt(last) + 1n) * unit : OPEN];
    if (!found || from >= before || span.length === MAX_RANGES) return null;
    span.push({ from, before });
  }
  return span;
}
