// Checks of the caller's arguments. Inside the package a key is a raw string, with one character for each byte.
import { utf8 } from "./bytes.js";
import { type Bytes, rawOf, show } from "./verifier.js";

export const MAX_KEY = 1024;

/** A point in the past. Without either field, it is now. */
export interface Moment {
  /** Right after this record. */
  at?: number | bigint;
  /** At this time, by the log's clock. A string is RFC 3339, and keeps its nanoseconds. */
  time?: Date | string;
}

/** A checked Moment. `time` is in UTC with nine digits of fraction, so it compares as text. */
export interface When {
  at?: number;
  time?: string;
}

/** Refuses what has no UTF-8 form. An encoder would replace it silently, and so name another key. */
export function checkText(text: unknown, what: string): string {
  if (typeof text !== "string") throw new TypeError(`${what} must be a string, got ${typeof text}`);
  if (/\p{Cs}/u.test(text)) throw new TypeError(`${what} has half of a surrogate pair, and so is not valid Unicode`);
  return text;
}

/** Returns a copy of the bytes, which the caller can no longer change. */
export function checkBytes(data: unknown, what: string): Uint8Array {
  if (typeof data === "string") return utf8(checkText(data, what));
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice();
  if (data instanceof ArrayBuffer) return new Uint8Array(data.slice(0));
  throw new TypeError(`${what} must be a string or bytes, got ${data === null ? "null" : typeof data}`);
}

/** Checks a prefix or the end of a range. An empty one is no bound. */
export function checkBound(bound: Bytes | undefined, what: string): string {
  const bytes = checkBytes(bound ?? "", what);
  if (bytes.length > MAX_KEY) throw new RangeError(`${what} has ${bytes.length} bytes, but the limit is ${MAX_KEY}`);
  return rawOf(bytes);
}

export function checkKey(key: Bytes): string {
  const raw = checkBound(checkBytes(key, "a key"), "a key");
  if (raw === "") throw new RangeError("a key must not be empty");
  return raw;
}

/** The format keeps the numbers in records below 2^53, so a number holds each one exactly. */
export function checkInteger(value: number | bigint, what: string, least = 0): number {
  const number = typeof value === "bigint" ? Number(value) : value;
  if (!Number.isSafeInteger(number) || number < least) throw new RangeError(`${what} is ${show(String(value))}, expected an integer from ${least} to 2^53-1`);
  return number;
}

export function checkTime(time: Date | string): string {
  const text = time instanceof Date ? (time.toJSON() ?? "Invalid Date") : checkText(time, "time");
  const [, seconds = "", fraction = "", zone] = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const exists = seconds !== "" && new Date(`${seconds}Z`).toJSON()?.startsWith(seconds); // Date turns 30 February into March
  const utc = exists ? new Date(seconds + zone).toJSON() : null;
  if (!utc) throw new RangeError(`time is ${show(text)}, expected a Date or a time such as 2026-01-02T03:04:05Z`);
  return `${utc.slice(0, 20)}${fraction.padEnd(9, "0")}Z`;
}

export function checkMoment({ at, time }: Moment): When {
  if (at !== undefined && time !== undefined) throw new TypeError("give either at or time, not both");
  if (at !== undefined) return { at: checkInteger(at, "at", 1) };
  return time === undefined ? {} : { time: checkTime(time) };
}

/** Refuses an unknown option. A misspelled condition or moment would otherwise be dropped silently. */
export function checkOptions<T extends object>(options: T, ...known: (keyof T & string)[]): T {
  if (typeof options !== "object" || options === null || options instanceof Date) throw new TypeError(`expected an object with the options ${known.join(", ")}`);
  const unknown = Object.keys(options).find((name) => !(known as string[]).includes(name));
  if (unknown !== undefined) throw new TypeError(`unknown option ${show(unknown)}, expected one of ${known.join(", ")}`);
  return options;
}
