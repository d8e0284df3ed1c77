// Sorts the events of one transaction into batches (docs/format.md §54). The batches depend only on the events, the stream's
// settings, the id and the moment of the call, so a repeated call is the same request. No key depends on the content of an event,
// because keys outlive an erasure.
import { chunksOf, concat, utf8 } from "./bytes.js";
import { type Pending, stamped } from "./eventinput.js";
import { rounded, spellRanges } from "./eventranges.js";
import { shared, sharedTypeOf } from "./eventsharing.js";
import { STORED_TIMES, type Stream, rulesOf, typeOf } from "./eventstream.js";
import { subjectOf } from "./eventsubject.js";
import { otherTimesOf, withOffset } from "./eventtiming.js";
import { type Filed, warningsAbout } from "./eventwarnings.js";
import { LocalClock } from "./eventzone.js";
import {
  type EventTime, HOUR, MAX_BATCH, MAX_RANGES, OVERHEAD, POINTER_TYPE, SECOND, SHA256, type Span, type TimeRules,
  bytesOf, covers, datesAt, othersOf, rawOf, reachOf, readBatch, readTime, spellTime, textOf,
} from "./verifier.js";

/** Keeps a batch within the default value limit, also when it is encrypted. A longer event is a batch of its own. */
const BATCH_SIZE = (256 << 10) - OVERHEAD;
/** The lines of a compressed batch are at most so many times longer than its value. */
const MAX_RATIO = 32;
const GZIP_HEADER = 10;

export interface Batch {
  key: string;
  value: Uint8Array;
  type: string;
  /** Its data subject, or "". */
  subject: string;
}

/** A batch that is being filled. */
export interface Draft {
  /** Its start. */
  hour: bigint;
  /** They have the offset of its local times. */
  rules: TimeRules;
  events: Filed[];
  size: number;
  /** Whether the rules would give some event another span. The lines then take at most `timeBytes` more. */
  storesTimes: boolean;
  timeBytes: number;
  /** What a verifier of the batch would continue after its last line. */
  lead: EventTime["lead"];
  /** Whether it has the events of several data subjects. */
  shared?: boolean;
}

/** Bounds the bytes that a line needs for its times. */
const sizeOf = (others: Span): number => 20 + 24 * Math.min(others.length, MAX_RANGES);

function draftsOf(events: Pending[], stream: Stream, arrived: bigint): Draft[] {
  const [clock, subjectField] = [stream.zone ? new LocalClock(stream.zone) : null, rawOf(stream.subject)];
  const drafts: Draft[] = [];
  const open = new Map<string, Draft>();
  let rules = rulesOf(stream, arrived);
  for (const pending of events) {
    const event = stamped(pending, rules);
    rules = withOffset(event, rules, clock);
    const [read, subject] = [readTime(event, rules, null), subjectField && subjectOf(event, subjectField)];
    const [ruled, own] = [othersOf(read), otherTimesOf(event, read, rules, clock)];
    const others = stream.takes >= STORED_TIMES && event.line.length + sizeOf(own) < MAX_BATCH ? own : ruled;
    const differs = !covers(ruled, others) || !covers(others, ruled);
    const hour = read.time - (read.time % HOUR);
    const place = [hour, rules.offset, rules.repeated, subject].join();
    let draft = open.get(place);
    // No event takes the time of the one before it, so a text that would is the first of another batch.
    let inDraft = draft?.lead && !event.isJSON ? readTime(event, rules, draft.lead) : read;
    const alike = inDraft.time === read.time && inDraft.unsure === read.unsure && !inDraft.continued;
    const timeBytes = draft && (differs || draft.storesTimes) ? draft.timeBytes + sizeOf(others) : 0;
    if (!draft || !alike || draft.size + event.line.length + timeBytes >= BATCH_SIZE) {
      [draft, inDraft] = [{ hour, rules, events: [], size: 0, storesTimes: false, timeBytes: 0, lead: null }, read];
      open.set(place, draft);
      drafts.push(draft);
    }
    draft.events.push({ event, read, others, subject });
    draft.storesTimes ||= differs;
    draft.timeBytes += sizeOf(others);
    draft.size += event.line.length + 1;
    draft.lead = inDraft.lead;
  }
  return drafts;
}

/** Reads the times of a draft as a verifier does, with or without the doubts of version 3. */
function timesIn({ events, rules }: Draft, doubted: number): EventTime[] {
  const as = { ...rules, doubted };
  let lead: EventTime["lead"] = null;
  return events.map(({ event }) => {
    const read = readTime(event, as, lead);
    lead = read.lead;
    return read;
  });
}

/** Returns the end of the key of a batch whose times follow from its rules. */
function notesOf(draft: Draft): string {
  const { rules } = draft;
  const count = (all: EventTime[], name: keyof EventTime) => all.filter((read) => read[name]).length;
  const times = timesIn(draft, 0);
  const doubted = rules.doubted ? count(timesIn(draft, 1), "unsure") - count(times, "unsure") : 0;
  const guesses = `_u${count(times, "untimed")}y${count(times, "unsure")}z${count(times, "zoneless")}`;
  return [doubted > 0 && `_d${doubted}`, guesses, rules.offset && `o${rules.offset / SECOND}`, rules.repeated && "r"].filter(Boolean).join("");
}

/** Returns the end of the key of a batch that stores its times. */
function spanNoteOf({ hour, events }: Draft): string {
  return `_s${spellRanges(rounded([datesAt(hour), ...events.flatMap(({ others }) => rounded(others, SECOND))], HOUR), hour, HOUR)}`;
}

/** Returns the lines of a batch, its version and the notes of its key. */
function contentOf(draft: Draft): { lines: string[]; version: number; notes: string } {
  if (!draft.storesTimes) return { lines: draft.events.map(({ event }) => `${event.line}\n`), version: draft.rules.version, notes: notesOf(draft) };
  const lines = draft.events.map(({ event, read: { time }, others }) => `${time}${others.length > 0 ? "," : ""}${spellRanges(rounded(others, SECOND), time, SECOND)}\t${event.line}\n`);
  return { lines, version: STORED_TIMES, notes: spanNoteOf(draft) };
}

const spellHour = (hour: bigint): string => spellTime(hour).slice(0, 13);

/** Returns a pointer for each hour that has doubtful batches (§54.9). `name` is the arrival and the tag of their keys. */
function pointersTo(batches: Batch[], stream: Stream, name: string): Batch[] {
  const spans = new Map<bigint, Span>();
  for (const { key, type } of batches) {
    const { hour, span } = readBatch({ key, type, n: 1 });
    if (!covers([datesAt(hour, HOUR)], span)) spans.set(hour, rounded([...(spans.get(hour) ?? []), ...span], HOUR));
  }
  return Array.from(spans, ([hour, span]) => ({
    key: `events/${stream.name}/~${reachOf(hour, span)}/${spellHour(hour)}/${name}_s${spellRanges(span, hour, HOUR)}`,
    value: new Uint8Array(),
    type: POINTER_TYPE,
    subject: stream.unattributed,
  }));
}

/** Returns lines as gzip, or null if that would be too long for a batch. */
async function compress(lines: Uint8Array): Promise<Uint8Array | null> {
  const parts = [];
  for await (const part of chunksOf(new Blob([lines as BlobPart]).stream().pipeThrough(new CompressionStream("gzip")))) parts.push(part);
  const packed = concat(parts);
  const emptyBlock = "\0\0\0\xff\xff"; // of DEFLATE; it pads a value that would expand too much
  const padding = emptyBlock.repeat(Math.max(0, Math.ceil((lines.length / MAX_RATIO - packed.length) / emptyBlock.length)));
  const value = concat([packed.subarray(0, GZIP_HEADER), bytesOf(padding), packed.subarray(GZIP_HEADER)]);
  return value.length <= MAX_BATCH ? value : null;
}

/** Returns ten characters of base32 that tell the keys of one id from those of others. */
function tagOf(id: string): string {
  const bits = new DataView(new SHA256().update(utf8(id)).digest().buffer).getBigUint64(0);
  return Array.from({ length: 10 }, (_, i) => "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"[Number((bits >> BigInt(59 - 5 * i)) & 31n)]).join("");
}

/** Returns the batches, and then their pointers. */
export async function fileEvents(events: Pending[], stream: Stream, id: string, arrived: bigint): Promise<{ batches: Batch[]; warnings: string[] }> {
  const drafts = draftsOf(events, stream, arrived);
  const name = `${spellTime(arrived).replace(/[-:]/g, "")}-${tagOf(id)}`;
  const batches: Batch[] = [];
  for (const draft of shared(drafts, stream, spanNoteOf)) {
    const { version, notes, ...content } = contentOf(draft);
    const lines = bytesOf(content.lines.join(""));
    const packed = stream.compress && !draft.shared ? await compress(lines) : null;
    batches.push({
      key: `events/${stream.name}/${spellHour(draft.hour)}/${name}${String(batches.length).padStart(5, "0")}${notes}`,
      value: packed ?? lines,
      type: draft.shared ? sharedTypeOf(stream) : typeOf(stream, version, packed !== null),
      subject: (!draft.shared && textOf(draft.events[0].subject)) || stream.unattributed,
    });
  }
  const pointers = stream.pointers ? pointersTo(batches, stream, name) : [];
  return { batches: [...batches, ...pointers], warnings: warningsAbout(drafts.flatMap((draft) => draft.events), stream) };
}
