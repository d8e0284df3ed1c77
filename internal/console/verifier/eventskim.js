// Finds the same events as Search.scan, in less time. Scanner in graven/record/events does the same.
//
// A search with dates relies on the hour of every line, and so checks each. A search without dates parses and dates only the lines
// that have the bytes of its terms. The other lines never become strings, which a browser is slow to free.
import { bytesOf, rawOf, textOf } from "./bytes.js";
import { MAX_BATCH, readBatch, readLine } from "./eventbatch.js";
import { EventLine, unescaped } from "./eventlines.js";
import { BEYOND_ASCII, watch } from "./eventterms.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { Field, Match, Search, Term } from "./events.js" */

const [LINE_FEED, TAB, QUOTE, OPEN, CLOSE] = bytesOf('\n\t"{}');

/**
 * Returns a test whether some bytes contain a raw text, by Horspool's algorithm.
 * @param {string} text
 */
function finderOf(text) {
  const [needle, last] = [bytesOf(text), text.length - 1];
  const shifts = new Uint32Array(256).fill(text.length);
  for (let i = 0; i < last; i++) shifts[needle[i]] = last - i;
  return (/** @type {Uint8Array} */ bytes) => {
    const first = bytes.indexOf(needle[0]); // which settles it at once for a rare byte, such as a backslash
    for (let end = first < 0 ? bytes.length : first + last; end < bytes.length; end += shifts[bytes[end]]) {
      let same = 0;
      while (same <= last && bytes[end - same] === needle[last - same]) same++;
      if (same > last) return true;
    }
    return false;
  };
}

/**
 * Returns a test that rules out lines by their bytes, or null if no group requires any. A line can match only if it has one term
 * of each group, as it is written or with its escapes replaced. A search compares bytes, so case and Unicode need no care.
 * @param {Term[][]} all
 */
function sieveOf(all) {
  const groups = all.filter((group) => group.every(({ value, negated }) => value !== "" && !negated)).map((group) => group.map(({ value }) => value));
  if (groups.length === 0) return null;
  const finders = groups.map((needles) => needles.map(finderOf));
  const hasEscape = finderOf(groups.flat().some((needle) => /["\\/\b\f\n\r\t]/.test(needle)) ? "\\" : "\\u"); // no other can be part of a needle
  const foreign = BEYOND_ASCII.test(groups.join()); // a line that is not UTF-8 may have such a needle in other bytes
  return (/** @type {Uint8Array} */ lines) => {
    let replaced = "";
    const hasAll = groups.every((needles, i) => {
      if (finders[i].some((has) => has(lines))) return true;
      if (replaced === "" && hasEscape(lines)) replaced = unescaped(rawOf(lines));
      return needles.some((needle) => replaced.includes(needle));
    });
    return hasAll || (foreign && textOf(rawOf(lines)) === null);
  };
}

/** @param {number} byte */
const isSpace = (byte) => byte === 32 || byte === 9 || byte === 13;

/**
 * Reports whether a line begins and ends like a JSON object with a member, or is the empty object.
 * @param {Uint8Array} lines
 * @param {number} start of the line
 * @param {number} end the offset of its line feed
 */
function hasBraces(lines, start, end) {
  while (isSpace(lines[start])) start++;
  do end--;
  while (end > start && isSpace(lines[end]));
  if (end <= start || lines[start] !== OPEN || lines[end] !== CLOSE) return false;
  do start++;
  while (isSpace(lines[start]));
  return lines[start] === QUOTE || lines[start] === CLOSE;
}

/**
 * Returns the event in a line. It is empty if a line of version 4 has none.
 * @param {Uint8Array} line
 * @param {boolean} stored whether times precede it
 */
const eventIn = (line, stored) => (stored ? line.subarray(line.indexOf(TAB) + 1 || line.length) : line);

/**
 * Notes whether some line has a field, so that the verdict names the same unknown fields as after a plain scan.
 * @param {Field} field
 * @param {Uint8Array} lines
 * @param {boolean} stored
 */
function lookFor(field, lines, stored) {
  const longestPart = (/** @type {string} */ name) => ({ value: name.split(".").reduce((a, b) => (b.length > a.length ? b : a)) });
  const mayHave = sieveOf([[field.name, field.alias].filter(Boolean).map(longestPart)]) ?? (() => true);
  for (let at = mayHave(lines) ? 0 : lines.length; at < lines.length && !field.met; ) {
    const line = lines.subarray(at, lines.indexOf(LINE_FEED, at));
    if (mayHave(line)) watch(new EventLine(rawOf(eventIn(line, stored))), field);
    at += line.length + 1;
  }
}

/**
 * Yields the matches among the lines that pass the sieve, and adds the batch to the tally. If it meets text whose time can depend
 * on an earlier line, or anything wrong, it leaves the tally alone, and returns how many matches it has yielded.
 * @param {Search} search
 * @param {ReturnType<typeof readBatch>} rules
 * @param {Uint8Array} lines
 * @param {(lines: Uint8Array) => boolean} passes
 * @returns {Generator<Match & { number: number }, number | null>}
 */
function* skimLines(search, rules, lines, passes) {
  const [mayMatch, stored] = [passes(lines), rules.version === 4];
  let [number, erased, matches] = [0, 0, 0];
  for (let at = 0; at < lines.length; ) {
    const [start, end] = [at, lines.indexOf(LINE_FEED, at)];
    at = end + 1;
    number++;
    if (start === end && rules.shared) {
      erased++;
      continue;
    }
    if (stored ? eventIn(lines.subarray(start, end), true).length === 0 : start === end || (mayMatch && !hasBraces(lines, start, end))) return matches;
    if (!mayMatch || !passes(eventIn(lines.subarray(start, end), stored))) continue;
    const read = readLine(rawOf(lines.subarray(start, end)), rules, null); // the time of an object does not depend on other lines
    if (!read || !(stored || read.event.isJSON)) return matches;
    const match = search.matchOf(read);
    if (!match) continue;
    matches++;
    yield { ...match, number };
  }
  for (const field of search.fields) if (!field.met) lookFor(field, lines, stored);
  const { tally } = search;
  tally.batches++;
  tally.events += number - erased;
  tally.erased += erased;
  tally.matches += matches;
  return null;
}

/**
 * Is search.scan for bytes, but leaves the lines that cannot match undated where a search allows that.
 * @param {Search} search
 * @param {Batch} batch
 * @param {Uint8Array | null} lines null if the batch is erased
 * @returns {Generator<Match & { number: number }>} with the number of each line, from 1
 */
export function* skim(search, batch, lines) {
  const [rules, passes] = [readBatch(batch), search.dated ? null : sieveOf(search.groups)];
  const skims = passes && lines?.at(-1) === LINE_FEED && lines.length <= MAX_BATCH;
  let yielded = skims ? yield* skimLines(search, rules, lines, passes) : 0;
  if (yielded === null) return;
  for (const match of search.scan(batch, lines && rawOf(lines))) if (yielded-- <= 0) yield match;
}
