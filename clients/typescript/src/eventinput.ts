// The events that a caller hands over, and the lines that they become.
import { utf8 } from "./bytes.js";
import { isBinary } from "./eventbinary.js";
import { checkBytes, checkText } from "./input.js";
import { EventLine, type TimeRules, quote, rawOf, readTime, show, spellTime } from "./verifier.js";

/** A string or bytes are one line, which is stored as it is. Anything else must become a JSON object with JSON.stringify. */
export type AuditEvent = string | Uint8Array | object;

/** An event before it is filed. */
export interface Pending {
  /** Raw, without a line feed. */
  line: string;
  /** Whether it gets a time unless it has one. */
  isObject: boolean;
  /** That time in nanoseconds. The default is the moment of the call. */
  at?: bigint;
}

const MAX_EVENT = (16 << 20) - 1;
/** Bounds what a time adds to an object. */
export const MAX_STAMP = 256;

export const nowInNanos = (): bigint => BigInt(Date.now()) * 1_000_000n;

export function checkStream(name: string): string {
  if (!/^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(checkText(name, "the stream"))) {
    throw new TypeError(`the stream is ${show(name)}, expected a letter or a digit, and then up to 62 letters, digits, dots, hyphens and underscores`);
  }
  return name;
}

/** Keeps the content of the members that JSON.stringify would write as {}. */
function withContent(_name: string, value: unknown): unknown {
  if (value instanceof Error) return { ...value, name: value.name, message: value.message, stack: value.stack };
  if (value instanceof Map) return Object.fromEntries(value);
  return value instanceof Set ? [...value] : value;
}

/** Returns what is stored of an event, before any check. */
export function encodeEvent(event: AuditEvent): Pending {
  if (typeof event === "string" || ArrayBuffer.isView(event) || event instanceof ArrayBuffer) return { line: rawOf(checkBytes(event, "a line")), isObject: false };
  // JSON.stringify would store these as {}, and so lose their content.
  const json = event instanceof Map || event instanceof Set || event instanceof Error || event instanceof Promise ? "" : JSON.stringify(event, withContent);
  if (json?.[0] !== "{") throw new TypeError("an event must be a string, bytes, or a plain object that becomes a JSON object");
  return { line: rawOf(utf8(json)), isObject: true };
}

/** Its errors do not quote the event, which may have personal data. */
export function checkEvent(event: Pending): Pending {
  const most = MAX_EVENT - (event.isObject ? MAX_STAMP : 0);
  if (/^[ \t\r\n]*$/.test(event.line)) throw new TypeError("the line is empty or blank");
  if (event.line.includes("\n")) throw new TypeError("the line has a line feed; pass each line by itself and without its end, or put the text into an object");
  if (!event.isObject && isBinary(event.line)) throw new TypeError("the line is binary data; pass text or an object");
  if (event.line.length > most) throw new RangeError(`the event has ${event.line.length} bytes, but the limit is ${most}`);
  return event;
}

/** These fields date a line of a log, but in a program's object they rather belong to the thing that it is about. */
export const OTHER_TIMES = "published created_at createdAt date Date CreationTime CreationDate createdDateTime date_create start_time StartUTC".split(" ");
/** It ends an object. Of the members with one name, only the last can date an event. */
const WITHOUT_OTHER_TIMES = `${OTHER_TIMES.map((name) => `,"${name}":null`).join("")}}`;

export const has = (event: EventLine, field: string): boolean => event.some(field, () => true);

/** Returns an object with a first member that has a time, unless it has that field. */
function withTime(event: EventLine, field: string, at: bigint): EventLine {
  const microseconds = `${spellTime(at).slice(0, 26)}Z`; // every library writes this form
  return has(event, field) ? event : new EventLine(`{${quote(field)}:"${microseconds}"${event.line === "{}" ? "" : ","}${event.line.slice(1)}`);
}

/** Returns an event as a stream with some rules stores it. A member of the caller is never replaced or repeated. */
export function stamped({ line, isObject, at: given }: Pending, rules: TimeRules): EventLine {
  const [event, call] = [new EventLine(line), given ?? rules.arrived];
  if (!isObject || !event.isJSON) return event;
  if (readTime(event, rules, null).untimed) return withTime(event, rules.field || "time", call);
  if (rules.field || !OTHER_TIMES.some((name) => line.includes(name))) return event;

  const read = (one: EventLine) => readTime(one, { ...rules, zone: "", doubted: 1 }, null); // with every doubt
  const own = read(new EventLine(line.slice(0, -1) + WITHOUT_OTHER_TIMES));
  if (!own.untimed && (own.time === read(event).time || own.unsure || own.zoneless)) return event; // a guess never becomes a stamp
  const at = own.untimed ? call : own.time;
  const timed = withTime(event, has(event, "time") ? "@timestamp" : "time", at);
  const { unsure, time } = read(timed);
  return unsure && time / 1000n === at / 1000n ? withTime(timed, "@t", at) : timed; // no field after that one counts as a time
}
