// The pointers that lead a search to doubtful batches of other hours (§54.9). pointers.go in graven/record/events does the same.
import { need, show } from "./bytes.js";
import { hourKeys, needKnown, readHourKey, readSpanNote } from "./eventbatch.js";
import { readType } from "./eventtype.js";
import { ALL_TIMES, HOUR, OPEN, covers, datesAt, merged, touches, widened } from "./eventspans.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { Dates, Span } from "./eventspans.js" */

export const POINTER_TYPE = "application/vnd.graven.events.v4; pointer=1";
const NEARBY = 30n * HOUR;

/** @param {string} declared the media type of a stream's declaration */
export const hasPointers = (declared) => readType(declared)?.version === 4;

/**
 * Returns the part of a pointer's key that says how far its span reaches.
 * @param {bigint} hour
 * @param {Span} span
 */
export function reachOf(hour, span) {
  const near = widened(datesAt(hour, HOUR), NEARBY);
  if (covers([near], span)) return "near";
  return covers([{ ...near, from: -OPEN }], span) ? "past" : "far";
}

/** Collects the hours whose batches a search with dates must list, in a stream that has pointers. */
export class Hours {
  /** @type {Set<bigint>} */
  #pointed = new Set();
  #prefix;
  #dates;

  /** @param {{ prefix: string, dates: Dates }} search */
  constructor({ prefix, dates }) {
    this.#prefix = prefix;
    this.#dates = dates;
  }

  /** Returns the ranges of keys that have every pointer which can touch the dates, in order. */
  pointerKeys() {
    const near = widened(this.#dates, NEARBY);
    return Object.entries({ far: ALL_TIMES, near, past: { ...near, before: OPEN } }).map(([reach, dates]) => hourKeys(`${this.#prefix}~${reach}/`, dates, `${this.#prefix}~${reach}0`));
  }

  /**
   * Takes a pointer, and reports whether it touches the dates.
   * @param {Batch} pointer
   */
  add(pointer) {
    needKnown(pointer);
    const [, reach, rest = ""] = /^events\/[^/]+\/~([^/]*)\/(.*)$/s.exec(pointer.key) ?? [];
    const { valid, hour, suffix } = readHourKey(rest);
    const span = readSpanNote(suffix, hour);
    need(valid && span.length > 0 && reachOf(hour, span) === reach && pointer.type === POINTER_TYPE, "proof", `the key ${show(pointer.key)} is in the stream, but is not a pointer to batches of events`);
    const touching = touches(span, this.#dates);
    if (touching) this.#pointed.add(hour);
    return touching;
  }

  /** Returns the ranges of keys that have the batches of the hours, in order. */
  keys() {
    return merged([this.#dates, ...Array.from(this.#pointed, (hour) => datesAt(hour, HOUR))], HOUR).map((dates) => hourKeys(this.#prefix, dates));
  }
}
