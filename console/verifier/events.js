// Searches batches of events (§54). graven/record/events does the same. Keys, lines and values are raw.
import { need, rawOf, show, textOf } from "./bytes.js";
import { eventsOf, nanosOf, spellTime } from "./eventbatch.js";
import { quote } from "./json.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { EventLine } from "./eventlines.js" */
/**
 * @typedef {{ stream: string, from?: string, before?: string, where?: string[], text?: string[], any?: string[][], anyText?: string[][], aliases?: string[] }} Query
 *   its times are as §2 spells them
 */
/** @typedef {{ name: string, alias: string, met: boolean }} Field that of a condition; met is set once an event has had it */
/** @typedef {{ field?: Field, value: string, negated?: boolean }} Term a condition, or a text if it has no field */
/** @typedef {{ line: string, time: bigint, event: EventLine }} Match its time is in nanoseconds since 1970 */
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

const always = () => true;

/**
 * Returns the name under which an event has the values of a field.
 * @param {EventLine} event
 * @param {{ name: string, alias: string }} field
 */
const nameIn = (event, { name, alias }) => (alias && !event.some(name, always) ? alias : name);

/** @param {string} alias */
const splitAlias = (alias) => /^([^=]+)=(.+)$/s.exec(alias)?.slice(1) ?? [];

/** Applies a query to batches by the rules of a saved proof, and counts what it has read. eventterms.js has all other searches. */
export class Search {
  tally = { matches: 0, events: 0, untimed: 0, batches: 0, erased: 0, unsure: 0, zoneless: 0, continued: 0, text: 0, undated: 0 };
  /** @type {Field[]} */
  fields = [];
  /** @type {bigint | null} */
  #from;
  /** @type {bigint | null} */
  #before;

  /** @param {Query} query */
  constructor({ stream, from, before, where = [], text = [], any = [], anyText = [], aliases = [] }) {
    need(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(stream), "format", `${show(stream)} is not the name of a stream`);
    [this.#from, this.#before] = [from ? nanosOf(from) : null, before ? nanosOf(before) : null];
    need(!from || !before || from < before, "format", "the search ends before it begins");
    this.dated = Boolean(from || before);
    const others = aliases.map((alias) => splitAlias(rawOf(alias)));
    need(others.every(([name]) => name), "format", "an alias is not FIELD=OTHER");
    const readCondition = (/** @type {string} */ condition) => {
      const [, name = "", negated, value] = /^([^=]*?)(!?)=(.*)$/s.exec(rawOf(condition)) ?? [];
      need(name, "format", `the condition ${show(condition)} is not FIELD=VALUE or FIELD!=VALUE`);
      const field = { name, alias: others.find(([aliased]) => aliased === name)?.[1] ?? "", met: false };
      this.fields.push(field);
      return { field, value, negated: negated === "!" };
    };
    /** @type {Term[][]} One term of each group must hold. */
    this.groups = [
      ...[...where.map((term) => [term]), ...any].map((group) => group.map(readCondition)),
      ...[...text.map((term) => [term]), ...anyText].map((group) => group.map((term) => ({ value: rawOf(term) }))),
    ];
    need(this.groups.every((group) => group.length > 0), "format", "a group of alternatives is empty");
    this.countsText = this.fields.length > 0;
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
      if (this.countsText && !event.isJSON) tally.text++;
      if (!this.selects(event, time)) continue;
      tally.matches++;
      yield { line: event.line, time, event };
    }
  }

  /** @param {bigint} time */
  covers(time) {
    return time >= (this.#from ?? time) && (this.#before === null || time < this.#before);
  }

  /**
   * @param {EventLine} event
   * @param {bigint} time
   */
  selects(event, time) {
    for (const field of this.fields) field.met ||= event.some(nameIn(event, field), always);
    if (!this.covers(time)) return false;
    const holds = (/** @type {Term} */ { field, value, negated }) => (field ? event.some(nameIn(event, field), (found) => found === value) !== negated : event.contains(value));
    return this.groups.every((group) => group.some(holds));
  }

  /**
   * Says in sentences what a complete search up to a record proves, and what it could not see.
   * @param {number} position
   * @param {Elsewhere | null} [elsewhere] null if the vault gave no count
   * @param {boolean} [partial] whether other hours were left unread
   */
  proven(position, elsewhere = null, partial = this.dated) {
    const { matches, events, erased, untimed, unsure, zoneless, continued, text, undated } = this.tally;
    const unknown = this.fields.filter(({ met }) => events > 0 && !met).map(({ name }) => name);
    return [
      `${matches} of the ${events} events that are filed under these hours up to record ${position} match, and no match is left out. ` +
        `Each batch has the hash that the log names${undated > 0 ? ". The search has no dates, so it has checked the hour only of events that may match" : ", and holds only events of its hour"}.`,
      counted("ERASED batches of these hours, which may have had matches: #. The log records each erasure.", erased),
      counted("Events without a time of their own, which count at the time of their arrival: #.", untimed),
      counted("Events whose year or date was guessed: #.", unsure),
      counted("Events whose time has no known zone and was read as UTC, or occurs twice in its zone: #.", zoneless),
      counted("Continuation lines, which take the time of an earlier line and are matched by themselves: #.", continued),
      counted("NOT SEEN: the fields of lines that are not JSON objects: #. Search these lines by text.", text),
      unknown.length > 0 ? `NOT SEEN: no event of these hours has the field ${nameFields(unknown)}. Check the spelling and the case.` : [],
      partial ? otherHours(elsewhere) : [],
    ].flat();
  }
}

export const NOT_PROVEN = "that every event was sent, that its content and its time are true, that it was filed under its hour on arrival, or that no event of these hours arrives later.";

/** @param {Query} query */
export function describeSearch({ stream, from, before, where = [], text = [], any = [], anyText = [], aliases = [] }) {
  const quoted = (/** @type {string[]} */ ...terms) => terms.map((term) => JSON.stringify(term)).join(" or ");
  const conditions = [
    ...where.map((term) => quoted(term)), ...text.map((term) => `the text ${quoted(term)}`),
    ...any.map((group) => `(${quoted(...group)})`), ...anyText.map((group) => `(the text ${quoted(...group)})`),
  ].join(" and ");
  const others = aliases.map(splitAlias).map(([name, other]) => `, where ${quoted(other)} stands for a missing ${quoted(name)}`);
  const brief = (/** @type {string} */ time) => time.replace(/\.?0*Z$/, "Z");
  return [`the events of the stream ${JSON.stringify(stream)}`, from && `from ${brief(from)}`, before && `before ${brief(before)}`, conditions && `with ${conditions}`].filter(Boolean).join(" ") + others.join("");
}
