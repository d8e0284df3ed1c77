// Searches batches of events (§54). graven/record/events does the same. Keys, lines and values are raw.
import { need, rawOf, show, textOf } from "./bytes.js";
import { countErased, eventsOf, hourKeys, nanosOf, readBatch } from "./eventbatch.js";
import { OPEN, covers, datesAt, touches } from "./eventspans.js";
import { quote } from "./json.js";

/** @import { Batch } from "./eventbatch.js" */
/** @import { EventLine } from "./eventlines.js" */
/** @import { Span } from "./eventspans.js" */
/**
 * @typedef {{ stream: string, from?: string, before?: string, where?: string[], text?: string[], any?: string[][], anyText?: string[][], aliases?: string[] }} Query
 *   its times are as §2 spells them
 */
/** @typedef {{ name: string, alias: string, met: boolean }} Field that of a condition; met is set once an event has had it */
/** @typedef {{ field?: Field, value: string, negated?: boolean }} Term a condition, or a text if it has no field */
/** @typedef {{ line: string, time: bigint, possible: boolean, event: EventLine }} Match its time is in nanoseconds since 1970 */
/** @typedef {{ event: EventLine, time: bigint, others: Span }} Dated an event with the times that it may have */
/** @typedef {{ newest?: boolean, paged?: boolean, limited?: boolean }} Extent the matches came by descending time, follow a cursor, or ended at a limit */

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

/**
 * @param {Extent} extent
 * @param {Search["tally"]} tally
 * @param {number} position
 */
function claimOf({ newest, paged, limited }, { matches, events }, position) {
  const some = `${matches} of the matches up to record ${position}`;
  if (paged) return `This page has the ${limited ? "next" : "last"} ${some}, and follows its cursor without a gap.`;
  if (limited && newest) return `These are the newest ${some}, by the times under which they are filed. Older events may match too.`;
  if (limited) return `These are the first ${some}. More events may match.`;
  return `${matches} of the ${events} events that were read match, and no match is left out up to record ${position}.`;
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

/** Applies a query to batches by the rules of a package before version 5, and counts what it has read. eventterms.js has all other searches. */
export class Search {
  tally = { matches: 0, possible: 0, events: 0, batches: 0, erased: 0 };
  /** @type {Field[]} */
  fields = [];
  /** Whether it selects by an event's time alone. */
  earlier = true;

  /** @param {Query} query */
  constructor({ stream, from, before, where = [], text = [], any = [], anyText = [], aliases = [] }) {
    need(/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(stream), "format", `${show(stream)} is not the name of a stream`);
    this.dates = { from: from ? nanosOf(from) : -OPEN, before: before ? nanosOf(before) : OPEN };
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
    this.stream = stream;
    this.prefix = `events/${stream}/`;
  }

  /** The range of keys that has every batch of the query's own hours. */
  get keys() {
    return hourKeys(this.prefix, this.dates, this.earlier ? `events/${this.stream}0` : undefined);
  }

  /**
   * Checks that all events of a batch are filed correctly, and yields those that match.
   * @param {Batch} batch
   * @param {string | null} lines from linesOf; null if the batch is erased
   * @returns {Generator<Match & { number: number }>} with the number of each line, from 1
   */
  *scan(batch, lines) {
    const { tally } = this;
    tally[lines === null ? "erased" : "batches"]++;
    if (lines && readBatch(batch).shared) tally.erased += countErased(lines);
    for (const read of eventsOf(batch, lines)) {
      tally.events++;
      const match = this.matchOf(read);
      if (!match) continue;
      tally.matches++;
      if (match.possible) tally.possible++;
      yield { ...match, number: read.number };
    }
  }

  /**
   * @param {Dated} read
   * @returns {Match | null}
   */
  matchOf({ event, time, others }) {
    const span = this.earlier ? [datesAt(time)] : [datesAt(time), ...others];
    this.watch(event);
    return touches(span, this.dates) && this.selects(event) ? { line: event.line, time, possible: !covers([this.dates], span), event } : null;
  }

  /**
   * Notes the fields that an event has.
   * @param {EventLine} event
   */
  watch(event) {
    for (const field of this.fields) field.met ||= event.some(nameIn(event, field), always);
  }

  /**
   * Reports whether the terms hold for an event.
   * @param {EventLine} event
   */
  selects(event) {
    const holds = (/** @type {Term} */ { field, value, negated }) => (field ? event.some(nameIn(event, field), (found) => found === value) !== negated : event.contains(value));
    return this.groups.every((group) => group.some(holds));
  }

  /**
   * Says in sentences what a search up to a record proves. The last one says what it does not prove.
   * @param {number} position
   * @param {Extent} [extent]
   * @param {Search["tally"]} [tally] it counts only the matches that were delivered
   */
  verdict(position, extent = {}, tally = this.tally) {
    const unknown = this.fields.filter(({ met }) => tally.events > 0 && !met).map(({ name }) => name);
    return [
      `${claimOf(extent, tally, position)} Each batch has the hash that the log names.`,
      counted("POSSIBLE matches among them, whose time is uncertain and may be outside the dates: #.", tally.possible),
      counted("ERASED batches, which may have had matches: #. The log records each erasure.", tally.erased),
      unknown.length > 0 ? `No event that was read has the field ${nameFields(unknown)}. Check the spelling and the case.` : [],
      this.earlier ? "This package is of a release before 0.6.0. It lacks events that match only by a guessed time, or by a field outside JSON." : [],
      `NOT PROVEN: ${NOT_PROVEN}`,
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
