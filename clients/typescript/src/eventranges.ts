// Writes the ranges of a span into a line or a key (docs/format.md §54.8).
import { HOUR, MAX_RANGES, OPEN, type Span, merged } from "./verifier.js";

/** Returns a span that covers another, can be stored, and has whole units. The closest ranges are joined. */
export function rounded(span: Span, unit: bigint): Span {
  const ranges = merged(span, unit);
  while (ranges.length > MAX_RANGES) {
    const gaps = ranges.slice(1).map(({ from }, i) => from - ranges[i].before);
    const closest = gaps.indexOf(gaps.reduce((a, b) => (b < a ? b : a)));
    ranges.splice(closest, 2, { from: ranges[closest].from, before: ranges[closest + 1].before });
  }
  return ranges;
}

/** Spells a rounded span in units from the start of the one that has a time. */
export function spellRanges(span: Span, time: bigint, unit: bigint): string {
  const origin = time / unit;
  return span.map(({ from, before }) => `${from === -OPEN ? "" : from / unit - origin}${unit === HOUR ? "~" : ":"}${before === OPEN ? "" : before / unit - origin - 1n}`).join();
}
