// Says where events were not filed as their writer may expect.
import type { Stream } from "./eventstream.js";
import { type EventLine, type EventTime, rawOf } from "./verifier.js";

/** An event with what its filer has found. */
export interface Filed {
  event: EventLine;
  read: EventTime;
  /** Raw, or "". */
  subject: string;
}

/** The lists of CloudTrail, Azure Monitor and CloudWatch Logs. */
const VENDOR_LISTS = ["Records", "records", "logEvents"];

export function warningsAbout(events: Filed[], stream: Stream): string[] {
  const set = (flag: string) => `"graven events set ${stream.name} ${flag}"`;
  const [subjectField, named] = [rawOf(stream.subject), JSON.stringify(stream.subject)];
  const lists = stream.list === "-" ? [] : [rawOf(stream.list), ...VENDOR_LISTS].filter(Boolean);
  const isList = (event: EventLine) => lists.some((list) => event.values(list).filter((value) => value[0] === "{").length > 1);
  const reasons: [applies: (filed: Filed) => boolean, text: string][] = [
    [({ read }) => read.untimed, `count at the time of their arrival, because they have no time that could be read; name its field with ${set("--time-field FIELD")}, and an unusual form with --time-layout`],
    [({ read }) => read.zoneless && !stream.zone, `have a time without a zone, which was read as UTC; if it is local time, name the zone for later events with ${set("--zone ZONE")}`],
    [({ read }) => read.zoneless && stream.zone !== "", `have a time that ${stream.zone} has twice, because its clocks went back; their order and their arrival decided`],
    [({ read }) => read.unsure, "have a time that is a guess, because it lacks a year, can be read in two ways, is borrowed, or disagrees with another field; " +
      `write it as in RFC 3339, or describe it with ${set("--time-field FIELD --time-layout LAYOUT")}`],
    [({ subject }) => subjectField !== "" && subject === "", `name no data subject in the field ${named}, so erasing a person does not reach them`],
    [({ event }) => isList(event), "seem to be lists of events, so a search may combine the fields of different ones; pass each element as an event of its own"],
  ];
  return reasons.flatMap(([applies, text]) => {
    const count = events.filter(applies).length;
    return count > 0 ? [`${count} of ${events.length} events ${text}`] : [];
  });
}
