// Says where events were not filed as their writer may expect.
import type { Stream } from "./eventstream.js";
import { type EventLine, type EventTime, SECOND, type Span, covers, datesAt, othersOf, rawOf, widened } from "./verifier.js";

/** An event with what its filer has found. */
export interface Filed {
  event: EventLine;
  read: EventTime;
  /** The times that it may have besides the one that was read. */
  others: Span;
  /** Raw, or "". */
  subject: string;
}

/** The lists of CloudTrail, Azure Monitor and CloudWatch Logs. */
const VENDOR_LISTS = ["Records", "records", "logEvents"];

/** Says why an event's time is uncertain by more than five minutes, or returns "". */
function doubtOf({ read, others }: Filed, stream: Stream): string {
  if (covers([widened(datesAt(read.time), 300n * SECOND)], others)) return "";
  if (read.untimed) return "untimed";
  return !stream.zone && !read.unsure && covers(othersOf(read), others) ? "zoneless" : "unsure";
}

export function warningsAbout(events: Filed[], stream: Stream): string[] {
  const set = (flag: string) => `"graven events set ${stream.name} ${flag}"`;
  const [subjectField, named] = [rawOf(stream.subject), JSON.stringify(stream.subject)];
  const lists = stream.list === "-" ? [] : [rawOf(stream.list), ...VENDOR_LISTS].filter(Boolean);
  const isList = (event: EventLine) => lists.some((list) => event.values(list).filter((value) => value[0] === "{").length > 1);
  const reasons: [applies: (filed: Filed) => boolean, text: string][] = [
    [(filed) => doubtOf(filed, stream) === "untimed", `are possible matches for any dates, because they have no time that could be read; name its field with ${set("--time-field FIELD")}, and an unusual form with --time-layout`],
    [(filed) => doubtOf(filed, stream) === "zoneless", `are possible matches for 14 hours around their time, because that has no zone; name it for later events with ${set("--zone ZONE")}`],
    [(filed) => doubtOf(filed, stream) === "unsure", `are possible matches for more than one time; say which is theirs for later events with ${set("--time-field FIELD")}, --time-layout, --year or --zone`],
    [({ subject }) => subjectField !== "" && subject === "", `name no data subject in the field ${named}, so erasing a person does not reach them`],
    [({ event }) => isList(event), "seem to be lists of events, so a search may combine the fields of different ones; pass each element as an event of its own"],
  ];
  return reasons.flatMap(([applies, text]) => {
    const count = events.filter(applies).length;
    return count > 0 ? [`${count} of ${events.length} events ${text}`] : [];
  });
}
