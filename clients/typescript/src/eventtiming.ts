// Finds the times that a program's event may have (docs/format.md §54.8). A span is never narrower than that of the Go library, whose
// rules are in internal/events/eventfiling/timing.go. Where that bounds a guess by its reason, this one allows all times.
import { OTHER_TIMES, has } from "./eventinput.js";
import type { LocalClock } from "./eventzone.js";
import { ALL_TIMES, type EventLine, type EventTime, HOUR, RANKED_FIELDS, SECOND, type Span, type TimeRules, covers, datesAt, othersOf, readTime, widened } from "./verifier.js";

/** How far a time may be off if it was read in a wrong zone. */
const MISREAD = 28n * HOUR;
const FIRST_PLAUSIBLE = BigInt(Date.UTC(1990, 0)) * 1_000_000n;
const LONGEST_AHEAD = 366n * 24n * HOUR;
/** How long a live event may be on its way. */
const DELAY = 300n * SECOND;
/** The rules take these names for zones of the US, and ignore them in a stream of the other zone that has them. */
const HOMONYMS = [{ name: "PST", zone: "Asia/Manila", offset: 8n * HOUR }, { name: "CDT", zone: "America/Havana", offset: -4n * HOUR }];

const MONTH = "(?:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*";
/** They match what may be a date or a time in a form that no rule reads. testdata/format/events/timelike.jsonl has cases. */
const TIME_LIKE = [
  /\d:\d\d|\d\\?\/\d\d?\\?\/\d|(?:^|[^\d.-])(?:\d\d-\d\d-\d\d|\d\d\.\d\d\.\d\d)(?:[^\d.-]|$)/,
  /(?:^|\D)(?:(?:19|20)\d\d(?:[-._ ]\d\d?[-._ ]\d|[01]\d[0-3]\d|\xe5\xb9\xb4)|\d\d?[-._]\d\d?[-._](?:19|20)\d\d|1\d{9}(?:\d{3}){0,3}(?:\D|$))/,
  new RegExp(String.raw`\b${MONTH}[-./ ]+\d|\d[-./ ]*${MONTH}\b`, "i"),
];
/** The rules do not read a date whose day and month could be swapped. */
const SWAPPABLE = /\b\d\d?(?:\\?\/|-)\d\d?(?:\\?\/|-)\d{4}\b/;

/** Returns the rules with the offset that the stream's zone has for an event. Any offset suits a time that is not local. */
export function withOffset(event: EventLine, rules: TimeRules, clock: LocalClock | null): TimeRules {
  const wall = clock && readTime(event, { ...rules, offset: 0n, repeated: true }, null);
  if (!clock || !wall?.zoneless) return rules;
  const { offset, repeated } = clock.offsetOf(Number(wall.time / SECOND), Number(rules.arrived / SECOND));
  return { ...rules, offset: BigInt(offset) * SECOND, repeated };
}

/** Returns the other meaning of the name of a time's zone. An event that has just happened in the US has none. */
function inOtherZones(event: EventLine, time: bigint, rules: TimeRules): Span {
  if (rules.zone || (rules.arrived - DELAY < time && time < rules.arrived + DELAY)) return [];
  return HOMONYMS.filter(({ name }) => event.line.includes(name)).flatMap(({ zone, offset }) => {
    const wall = readTime(event, { ...rules, zone, offset: 0n }, null);
    return wall.untimed || wall.time === time ? [] : [datesAt(wall.time - offset)];
  });
}

/** Returns the other times that the doubts about one written time allow. */
function doubtsOf(event: EventLine, read: EventTime, rules: TimeRules): Span {
  const { line } = event;
  const others = [...othersOf(read), ...inOtherZones(event, read.time, rules)];
  const namedZone = rules.zone && line.includes("CEF:") ? line.split("dtz=", 2)[1] : undefined;
  if (namedZone !== undefined && !namedZone.startsWith(rules.zone)) others.push(widened(datesAt(read.time), MISREAD));
  if (!rules.year) return others;
  // The setting may have outlived the log for which it was made.
  const [written, arrived] = [read.time, rules.arrived].map((time) => new Date(Number(time / 1_000_000n)));
  const shift = BigInt(new Date(written).setUTCFullYear(arrived.getUTCFullYear()) - written.getTime()) * 1_000_000n;
  const now = datesAt(read.time + shift);
  return shift !== 0n && covers([widened(datesAt(rules.arrived), MISREAD)], [now]) ? [...others, widened(now, 14n * HOUR)] : others;
}

/** Returns the times in the known fields of an object. If it has a time of its own, those of other things do not count. */
function timesInFields(event: EventLine, time: bigint, rules: TimeRules, clock: LocalClock | null): Span {
  const fields = RANKED_FIELDS.filter((field) => has(event, field)).map((field) => {
    const named = withOffset(event, { ...rules, field }, clock && clock.clone());
    return { field, read: readTime(event, named, null) };
  });
  const chosen = fields.find(({ read }) => !read.untimed && read.time === time);
  if (!chosen || has(event, "@borrowed")) return [ALL_TIMES];
  return fields.filter(({ field }) => OTHER_TIMES.includes(chosen.field) || !OTHER_TIMES.includes(field)).flatMap(({ field, read }) => {
    if (read.untimed) return event.some(field, (value) => SWAPPABLE.test(value)) ? [ALL_TIMES] : [];
    return [...(read.time === time ? [] : [datesAt(read.time)]), ...doubtsOf(event, read, { ...rules, field })];
  });
}

/** Returns the times that an event may have besides the one that the rules have read. */
export function otherTimesOf(event: EventLine, read: EventTime, rules: TimeRules, clock: LocalClock | null): Span {
  if (read.untimed) return [SWAPPABLE, ...TIME_LIKE].some((pattern) => pattern.test(event.line)) ? [ALL_TIMES] : []; // otherwise it has just happened
  const others = read.unsure && event.isJSON && !rules.field ? timesInFields(event, read.time, rules, clock) : doubtsOf(event, read, rules);
  const clockWasSet = read.time >= FIRST_PLAUSIBLE && read.time < rules.arrived + LONGEST_AHEAD;
  return clockWasSet ? others : [...others, datesAt(rules.arrived)];
}
