// Reads and checks a batch of events (§54.1, §54.5, §54.7, §54.8). graven/record/events does the same. Keys, lines and values are raw.
import { ProofError, need, show } from "./bytes.js";
import { EventLine, MAX_SECONDS } from "./eventlines.js";
import { HOUR, covers, datesAt, guessed, readRanges } from "./eventspans.js";
import { END_OF_TIME, SECOND, readTime } from "./eventtimes.js";
import { isShared, readType } from "./eventtype.js";

/** @import { Dates, Span } from "./eventspans.js" */
/** @typedef {{ from: string, to: string }} Keys a range that excludes its end */
/** @typedef {{ key: string, type?: string, n: number }} Batch a version of a key */

export const MAX_BATCH = 16 << 20;
const KEY = /^(\d{4}-\d\d-\d\dT\d\d)\/(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{9}Z)-(.*)$/s;
const NOTES = /(?:_d([1-9]\d{0,7}))?_u(\d{1,8})y(\d{1,8})z(\d{1,8})(?:o(-?\d{1,5}))?(r?)(?:c(0|[1-9]\d{0,18})(y?)(z?))?$/;

/** @param {string} time as §2 spells it */
export const nanosOf = (time) => BigInt(Date.parse(`${time.slice(0, 19)}Z`)) * 1_000_000n + BigInt(time.slice(20, 29));

/**
 * Returns a time in nanoseconds as §2 spells it.
 * @param {bigint} nanos
 */
export function spellTime(nanos) {
  const fraction = ((nanos % SECOND) + SECOND) % SECOND;
  return `${new Date(Number((nanos - fraction) / 1_000_000n)).toISOString().slice(0, 20)}${String(fraction).padStart(9, "0")}Z`;
}

/** @param {string} time as §2 would spell it */
function timeInKey(time) {
  const seconds = Date.parse(`${time.slice(0, 19)}Z`) / 1000;
  return seconds >= 0 && seconds < MAX_SECONDS && spellTime(nanosOf(time)) === time ? nanosOf(time) : -1n;
}

/**
 * Returns the keys under a prefix that have the hours of some dates.
 * @param {string} prefix
 * @param {Dates} dates
 * @param {string} [end] the bound for dates without one
 * @returns {Keys}
 */
export function hourKeys(prefix, { from, before }, end = `${prefix}~`) {
  return {
    from: from < nanosOf("0001-01-01T00:00:00") ? prefix : `${prefix}${spellTime(from).slice(0, 13)}/`,
    to: before > nanosOf("9999-12-31T23:59:59.999999999") ? end : `${prefix}${spellTime(before - 1n).slice(0, 13)}0`,
  };
}

/** @param {string} text HOUR/ARRIVAL-SUFFIX */
export function readHourKey(text) {
  const m = KEY.exec(text) ?? [];
  const [hour, arrived] = [timeInKey(`${m[1]}:00:00.000000000Z`), timeInKey(`${m[2]}-${m[3]}-${m[4]}T${m[5]}:${m[6]}:${m[7]}`)];
  return { valid: hour >= 0n && arrived >= 0n, hour, arrived, suffix: m[8] ?? "" };
}

/**
 * Returns the span at the end of a suffix. It is empty unless there is one that has the hour.
 * @param {string} suffix
 * @param {bigint} hour
 */
export function readSpanNote(suffix, hour) {
  const span = readRanges(/_s([^_]*)$/.exec(suffix)?.[1] ?? "", hour, HOUR) ?? [];
  return covers(span, [datesAt(hour, HOUR)]) ? span : [];
}

/**
 * Without notes, a batch has no span, and the doubts of version 3 apply.
 * @param {string} suffix
 * @param {bigint} hour
 */
function readNotes(suffix, hour) {
  const [found, doubted = "0", untimed, guesses, unzoned, offset = "0", repeated, time, unsure, zoneless] = NOTES.exec(suffix) ?? [];
  const valid = Boolean(found) && Math.abs(Number(offset)) <= 14 * 3600 && BigInt(time ?? 0) < END_OF_TIME;
  return {
    span: valid ? [guessed(datesAt(hour, HOUR), Number(doubted + untimed + guesses) > 0, Number(unzoned) > 0)] : [],
    doubted: valid ? Number(doubted) : 1,
    offset: BigInt(offset) * SECOND,
    repeated: repeated === "r",
    lead: time ? { time: BigInt(time), unsure: unsure !== "", zoneless: zoneless !== "" } : null,
  };
}

/**
 * Reports whether the lines of a value are encrypted one by one. Only a full key then verifies its plaintext.
 * @param {{ type?: unknown, enc?: unknown }} version or an op
 */
export const hasSealedLines = ({ type, enc }) => Boolean(enc) && isShared(type);

/**
 * Counts the erased events in the lines of a shared batch.
 * @param {string} lines
 */
export const countErased = (lines) => lines.match(/(?<![^\n])\n/g)?.length ?? 0;

/**
 * Refuses a batch or a pointer that was replaced, or that has a later version of the format.
 * @param {Batch} batch
 */
export function needKnown({ key, type = "", n }) {
  need(n === 1, "proof", `the batch ${show(key)} was replaced or deleted`);
  need(!/^application\/vnd\.graven\.events\.v(?:[5-9]|[1-9]\d+)(?:;|$)/.test(type), "version", "a newer program has written a batch of events");
}

/**
 * Reads the key and the media type of a batch. If it is not `counted`, only its events tell its span.
 * @param {Batch} batch
 */
export function readBatch(batch) {
  needKnown(batch);
  const rules = readType(batch.type ?? "");
  const { valid, hour, arrived, suffix } = readHourKey(/^events\/[^/]+\/(.*)$/s.exec(batch.key)?.[1] ?? "");
  const notes = readNotes(suffix, hour);
  const span = rules?.version === 4 ? readSpanNote(suffix, hour) : notes.span;
  const counted = span.length > 0;
  need(rules && valid && (counted || rules.version === 1), "proof", `the key ${show(batch.key)} is in the stream, but is not a batch of events`);
  return { .../** @type {NonNullable<typeof rules>} */ (rules), ...notes, hour, arrived, span, counted };
}

/**
 * Reads a line of version 4. Its time is -1 if the times are malformed, or if the batch's span leaves some out.
 * @param {string} line
 * @param {Span} allowed
 */
function readStored(line, allowed) {
  const [times = "", digits = "-1", ranges] = /^(0|[1-9]\d{0,18})(?:,([^\t]*))?\t/.exec(line) ?? [];
  const time = BigInt(digits);
  const others = ranges === undefined ? [] : readRanges(ranges, time - (time % SECOND), SECOND);
  return { event: new EventLine(line.slice(times.length)), time: others && covers(allowed, others) ? time : -1n, others: others ?? [], lead: null };
}

/**
 * Returns the event in a line with its time and the other times that it may have, or null if it is misfiled.
 * @param {string} line
 * @param {ReturnType<typeof readBatch>} rules
 * @param {Parameters<typeof readTime>[2]} lead
 */
export function readLine(line, rules, lead) {
  const byRules = () => {
    const event = new EventLine(line);
    const read = readTime(event, rules, lead);
    return { event, ...read, others: othersOf(read) };
  };
  const read = rules.version === 4 ? readStored(line, rules.span) : byRules();
  return read.event.line !== "" && read.time >= rules.hour && read.time < rules.hour + HOUR ? read : null;
}

/**
 * Returns the span of an event that rules have dated. It is empty if the time is sure.
 * @param {ReturnType<typeof readTime>} read
 */
export const othersOf = ({ time, untimed, unsure, zoneless }) => (untimed || unsure || zoneless ? [guessed(datesAt(time), untimed || unsure, zoneless)] : []);

/**
 * Checks that all events of a batch are filed correctly, and yields them with their times and the numbers of their lines. It
 * skips the empty lines of a shared batch, so the caller must have verified that they are erased.
 * @param {Batch} batch
 * @param {string | null} lines from linesOf
 */
export function* eventsOf(batch, lines) {
  const rules = readBatch(batch);
  if (lines === null) return;
  need(lines.endsWith("\n") && lines.length <= MAX_BATCH, "proof", `the batch ${show(batch.key)} is not lines`);
  for (let at = 0, i = 1, { lead } = rules; at < lines.length; i++) {
    const end = lines.indexOf("\n", at);
    if (end === at && rules.shared) {
      at++;
      continue;
    }
    const read = readLine(lines.slice(at, end), rules, lead);
    if (!read) throw new ProofError("proof", `line ${i} of the batch ${show(batch.key)} is misfiled: it is empty, or its times do not fit the key`);
    [at, lead] = [end + 1, read.lead];
    yield { ...read, number: i };
  }
}
