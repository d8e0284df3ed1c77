// Finds the same events as Search.scan, in less time. Scanner in graven/record/events does the same. Lines and terms are raw.
//
// A search with dates relies on the hour of every line, and so checks each. A search without dates parses and dates only the lines
// that have the bytes of its terms. It counts the others as undated, and takes the numbers of guessed times from the batch's key.
import { MAX_BATCH, readBatch } from "./eventbatch.js";
import { EventLine, afterSpace, unescaped } from "./eventlines.js";
import { watch } from "./events.js";
import { SECOND, readTime } from "./eventtimes.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { Field, Match, Search, Term } from "./events.js" */

/**
 * Returns a test that rules out lines by their bytes, or null if no group requires any. A line can match only if it has one term
 * of each group, as it is written or with its escapes replaced. A search compares bytes, so case and Unicode need no care.
 * @param {Term[][]} all
 */
function sieveOf(all) {
  const groups = all.filter((group) => group.every(({ value, negated }) => value !== "" && !negated)).map((group) => group.map(({ value }) => value));
  const escape = groups.flat().some((needle) => /["\\/\b\f\n\r\t]/.test(needle)) ? "\\" : "\\u"; // no other escape can be part of a needle
  if (groups.length === 0) return null;
  return (/** @type {string} */ text) => {
    let replaced = "";
    return groups.every((needles) => {
      if (needles.some((needle) => text.includes(needle))) return true;
      if (replaced === "" && text.includes(escape)) replaced = unescaped(text);
      return needles.some((needle) => replaced.includes(needle));
    });
  };
}

/**
 * Reports whether a line begins and ends like a JSON object with a member, or is the empty object.
 * @param {string} line
 */
function hasBraces(line) {
  const start = afterSpace(line, 0);
  let end = line.length - 1;
  while (end > start && line[end] !== "}" && " \t\r".includes(line[end])) end--;
  if (end <= start || line[start] !== "{" || line[end] !== "}") return false;
  const first = line[afterSpace(line, start + 1)];
  return first === '"' || first === "}";
}

/**
 * Notes whether some line has a field, so that the verdict names the same unknown fields as after a plain scan.
 * @param {Field} field
 * @param {string} lines
 */
function lookFor(field, lines) {
  const longestPart = (/** @type {string} */ name) => ({ value: name.split(".").reduce((a, b) => (b.length > a.length ? b : a)) });
  const mayHave = sieveOf([[field.name, field.alias].filter(Boolean).map(longestPart)]) ?? (() => true);
  for (let at = mayHave(lines) ? 0 : lines.length; at < lines.length && !field.met; ) {
    const line = lines.slice(at, lines.indexOf("\n", at));
    if (mayHave(line)) watch(new EventLine(line), field);
    at += line.length + 1;
  }
}

/**
 * Yields the matches among the lines that pass the sieve, and adds the batch to the tally. If it meets text, whose time can depend
 * on any earlier line, or anything wrong, it leaves the tally alone, and returns how many matches it has yielded.
 * @param {Search} search
 * @param {ReturnType<typeof readBatch>} rules
 * @param {string} lines
 * @param {(text: string) => boolean} passes
 * @returns {Generator<Match, number | null>}
 */
function* skimLines(search, rules, lines, passes) {
  const mayMatch = passes(lines);
  let [events, matches, undated, text] = [0, 0, 0, 0];
  for (let at = 0; at < lines.length; events++) {
    const line = lines.slice(at, lines.indexOf("\n", at));
    const isText = !hasBraces(line);
    at += line.length + 1;
    if (line === "" || (isText && mayMatch)) return matches;
    if (!mayMatch || !passes(line)) {
      undated++;
      if (isText && search.fields.length > 0) text++;
      continue;
    }
    const event = new EventLine(line);
    const { time } = readTime(event, rules, null); // the time of an object does not depend on other lines
    if (!event.isJSON || time < rules.hour || time >= rules.hour + 3600n * SECOND) return matches;
    if (!search.selects(event, time)) continue;
    matches++;
    yield { line, time, event };
  }
  for (const field of search.fields) if (!field.met) lookFor(field, lines);
  const { tally } = search;
  tally.batches++;
  tally.events += events;
  tally.matches += matches;
  tally.undated += undated;
  tally.text += text;
  return null;
}

/**
 * Is search.scan, but leaves the lines that cannot match undated where a search allows that.
 * @param {Search} search
 * @param {Batch} batch
 * @param {string | null} lines null if the batch is erased
 * @returns {Generator<Match>}
 */
export function* skim(search, batch, lines) {
  const [rules, passes] = [readBatch(batch), search.dated ? null : sieveOf(search.groups)];
  const guesses = rules.counted && /_u(\d+)y(\d+)z(\d+)[^_]*$/.exec(batch.key);
  if (!passes || !guesses || !lines?.endsWith("\n") || lines.length > MAX_BATCH) return yield* search.scan(batch, lines);
  let yielded = yield* skimLines(search, rules, lines, passes);
  if (yielded === null) {
    search.tally.untimed += Number(guesses[1]);
    search.tally.unsure += Number(guesses[2]);
    search.tally.zoneless += Number(guesses[3]);
    return;
  }
  for (const match of search.scan(batch, lines)) if (yielded-- <= 0) yield match;
}
