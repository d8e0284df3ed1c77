// Searches batches of events (§54). graven/record/events does the same. Keys, lines and values are raw.
import { need, rawOf, show, textOf } from "./bytes.js";
import { eventsOf, nanosOf, spellTime } from "./eventbatch.js";
import { quote } from "./json.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { EventLine } from "./eventlines.js" */
/** @typedef {{ stream: string, from?: string, before?: string, where?: string[], text?: string[] }} Query its times are as §2 spells them */
/** @typedef {{ line: string, time: bigint }} Match its time is in nanoseconds since 1970 */
/** @typedef {{ untimed: number, unsure: number, zoneless: number, unexamined: number }} Elsewhere the vault's own count of other hours */

/**
 * Returns a sentence with its number in place of #, or nothing for 0.
 * @param {string} sentence
 * @param {number} n
 */
const counted = (sentence, n) => (n > 0 ? [sentence.replace("#", String(n))] : []);

/** @param {string[]} fields raw */
function nameFields(fields) {
  const distinct = [...new Set(fields)].sort();
  const names = distinct.slice(0, 5).map((field) => quote([...(textOf(field) ?? "")].slice(0, 100).join("")));
  return [...names, ...counted("# more", distinct.length - names.length)].join(" or ");
}

/** @param {Elsewhere | null} elsewhere */
function otherHours(elsewhere) {
  if (!elsewhere) return ["NOT COUNTED: events that are filed under other hours because their time was not read. A search without dates counts them."];
  const says = [
    counted("NOT SEEN: events without a time of their own, which arrived in other hours and may belong to these: #.", elsewhere.untimed),
    counted("NOT SEEN: events with a guessed year or date, which are filed under other hours and may belong to these: #.", elsewhere.unsure),
    counted("NOT SEEN: events without a known zone, which are filed under nearby hours and may belong to these: #.", elsewhere.zoneless),
    counted("NOT COUNTED: batches of other hours that were not examined for missing or guessed times: #.", elsewhere.unexamined),
  ].flat();
  if (says.length > 0) says.push("The count of other hours is the vault's own, and may include erased events. A search without dates reads and verifies all hours.");
  return says;
}

/** Applies a query to batches, and counts what it has read. */
export class Search {
  tally = { matches: 0, events: 0, untimed: 0, batches: 0, erased: 0, unsure: 0, zoneless: 0, continued: 0, text: 0 };
  /** @type {bigint | null} */
  #from;
  /** @type {bigint | null} */
  #before;
  #conditions;
  #texts;

  /** @param {Query} query */
  constructor({ stream, from, before, where = [], text = [] }) {
    need(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(stream), "format", `${show(stream)} is not the name of a stream`);
    [this.#from, this.#before] = [from ? nanosOf(from) : null, before ? nanosOf(before) : null];
    need(!from || !before || from < before, "format", "the search ends before it begins");
    this.#conditions = where.map((condition) => {
      const [, field = "", negated, value] = /^([^=]*?)(!?)=(.*)$/s.exec(rawOf(condition)) ?? [];
      need(field, "format", `the condition ${show(condition)} is not FIELD=VALUE or FIELD!=VALUE`);
      return { field, value, negated: negated === "!", met: false };
    });
    this.#texts = text.map((term) => rawOf(term));
    const prefix = `events/${stream}/`;
    /** The range of keys that has every batch of the query's hours. */
    this.keys = {
      prefix,
      from: from ? `${prefix}${from.slice(0, 13)}/` : prefix,
      to: this.#before === null ? `events/${stream}0` : `${prefix}${spellTime(this.#before - 1n).slice(0, 13)}0`,
    };
  }

  /**
   * Checks that all events of a batch are filed correctly, and yields those that match.
   * @param {Batch} batch
   * @param {string | null} lines from linesOf; null if the batch is erased
   * @returns {Generator<Match>}
   */
  *scan(batch, lines) {
    const { tally } = this;
    tally[lines === null ? "erased" : "batches"]++;
    for (const { event, time, untimed, unsure, zoneless, continued } of eventsOf(batch, lines)) {
      tally.events++;
      if (untimed) tally.untimed++;
      if (unsure) tally.unsure++;
      if (zoneless) tally.zoneless++;
      if (continued) tally.continued++;
      if (this.#conditions.length > 0 && !event.isJSON) tally.text++;
      if (!this.#matches(event, time)) continue;
      tally.matches++;
      yield { line: event.line, time };
    }
  }

  /**
   * @param {EventLine} event
   * @param {bigint} time
   */
  #matches(event, time) {
    for (const condition of this.#conditions) condition.met ||= event.some(condition.field, () => true);
    if ((this.#from !== null && time < this.#from) || (this.#before !== null && time >= this.#before)) return false;
    return this.#conditions.every(({ field, value, negated }) => event.some(field, (found) => found === value) !== negated) && this.#texts.every((text) => event.contains(text));
  }

  /**
   * Says in sentences what a complete search up to a record proves, and what it could not see.
   * @param {number} position
   * @param {Elsewhere | null} [elsewhere] null if the vault gave no count
   */
  proven(position, elsewhere = null) {
    const { matches, events, erased, untimed, unsure, zoneless, continued, text } = this.tally;
    const unknown = this.#conditions.filter(({ met }) => events > 0 && !met).map(({ field }) => field);
    return [
      `${matches} of the ${events} events that are filed under these hours up to record ${position} match, and no match is left out. ` +
        "Each batch has the hash that the log names, and holds only events of its hour.",
      counted("ERASED batches of these hours, which may have had matches: #. The log records each erasure.", erased),
      counted("Events without a time of their own, which count at the time of their arrival: #.", untimed),
      counted("Events whose year or date was guessed: #.", unsure),
      counted("Events whose time has no known zone and was read as UTC, or occurs twice in its zone: #.", zoneless),
      counted("Continuation lines, which take the time of an earlier line and are matched by themselves: #.", continued),
      counted("NOT SEEN: the fields of lines that are not JSON objects: #. Search these lines by text.", text),
      unknown.length > 0 ? `NOT SEEN: no event of these hours has the field ${nameFields(unknown)}. Check the spelling and the case.` : [],
      this.#from === null && this.#before === null ? [] : otherHours(elsewhere),
    ].flat();
  }
}

export const NOT_PROVEN = "that every event was sent, that its content and its time are true, that it was filed under its hour on arrival, or that no event of these hours arrives later.";

/** @param {Query} query */
export function describeSearch({ stream, from, before, where = [], text = [] }) {
  const conditions = [...where.map((condition) => JSON.stringify(condition)), ...text.map((term) => `the text ${JSON.stringify(term)}`)].join(" and ");
  const brief = (/** @type {string} */ time) => time.replace(/\.?0*Z$/, "Z");
  return [`the events of the stream ${JSON.stringify(stream)}`, from && `from ${brief(from)}`, before && `before ${brief(before)}`, conditions && `with ${conditions}`].filter(Boolean).join(" ");
}
