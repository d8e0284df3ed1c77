// The fields and the time of an event (§54.2, §54.3). Lines, names and values are raw. graven/record/events does the same.
import { rawOf } from "./bytes.js";

/** @typedef {[name: string, value: string]} Member the name is decoded, and the value is as it is written */

const MAX_DEPTH = 256;
/** An event keeps so many members. One with more is read again for each field. */
const MAX_INDEXED = 512;
export const MAX_SECONDS = 9214646400;
export const TIME_FIELDS = [
  "@timestamp", "timestamp", "time", "ts", "Timestamp", "Time", "eventTime", "event_time", "requestReceivedTimestamp",
  "__REALTIME_TIMESTAMP", "timeUnixNano", "timereported", "ISODATE", "published", "created_at", "createdAt", "datetime", "date", "@t",
];
const SPACE = /[ \t\r\n]*/y;
const BETWEEN = /[[\], \t\r\n]*/y;
const ORDINARY = /[ !#-[\]-\xff]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const SCALAR = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;

/**
 * Returns the offset after what a pattern matches at an offset, or -1.
 * @param {RegExp} pattern
 * @param {string} raw
 * @param {number} at
 */
function after(pattern, raw, at) {
  pattern.lastIndex = at;
  return at >= 0 && pattern.test(raw) ? pattern.lastIndex : -1;
}

/**
 * @param {string} raw
 * @param {number} at
 */
function endOfString(raw, at) {
  for (at = raw[at] === '"' ? at + 1 : -1; at >= 0; at = after(ESCAPE, raw, at)) {
    at = after(ORDINARY, raw, at);
    if (raw[at] === '"') return at + 1;
  }
  return -1;
}

/**
 * Returns the offset after the value at an offset, or -1 if it is malformed.
 * @param {string} raw
 * @param {number} at
 * @param {number} depth
 * @param {(member: Member) => void} [found] is called with the members of an object, or the elements of an array
 * @returns {number}
 */
function endOfValue(raw, at, depth, found) {
  const closing = raw[at] === "{" ? "}" : raw[at] === "[" ? "]" : "";
  if (!closing) return raw[at] === '"' ? endOfString(raw, at) : after(SCALAR, raw, at);
  if (depth >= MAX_DEPTH) return -1;
  at = after(SPACE, raw, at + 1);
  if (raw[at] === closing) return at + 1;
  for (;;) {
    let name = "";
    if (closing === "}") {
      const end = endOfString(raw, at);
      const colon = after(SPACE, raw, end);
      if (raw[colon] !== ":") return -1;
      [name, at] = [raw.slice(at + 1, end - 1), after(SPACE, raw, colon + 1)];
    }
    const end = endOfValue(raw, at, depth + 1);
    if (end < 0) return -1;
    found?.([unescaped(name), raw.slice(at, end)]);
    at = after(SPACE, raw, end);
    if (raw[at] !== ",") return raw[at] === closing ? at + 1 : -1;
    at = after(SPACE, raw, at + 1);
  }
}

/**
 * Replaces the escapes in valid JSON text. Half of a surrogate pair becomes U+FFFD.
 * @param {string} raw
 * @returns {string}
 */
const unescaped = (raw) =>
  raw.includes("\\") ? raw.replace(/\\u[dD][89abAB]..\\u[dD][c-fC-F]..|\\u....|\\./g, (escape) => rawOf(JSON.parse(`"${escape}"`).replace(/\p{Cs}/u, "\ufffd"))) : raw;

/** @param {string} value */
const contentOf = (value) => (value[0] === '"' ? unescaped(value.slice(1, -1)) : value);

/**
 * @param {string} name of a member
 * @param {string} field
 */
const leadsTo = (name, field) => field.startsWith(name) && [undefined, "."].includes(field[name.length]);

/**
 * Returns the last member of each wanted name, in their order.
 * @param {string} object
 * @param {(name: string) => boolean} wanted
 */
function lastMembers(object, wanted) {
  /** @type {Member[]} */
  let found = [];
  endOfValue(object, after(SPACE, object, 0), 0, (member) => {
    if (wanted(member[0])) found = [...found.filter(([name]) => name !== member[0]), member];
  });
  return found;
}

/**
 * Reports whether a test holds for a value of a field. It tries the values in their order.
 * @param {Member[]} members
 * @param {string} field
 * @param {(value: string, isString: boolean) => boolean} test
 * @returns {boolean}
 */
const someIn = (members, field, test) =>
  members.some(([name, value], i) => leadsTo(name, field) && !isRepeated(members, i) && someAt(value, field.slice(name.length), test));

/**
 * Reports whether a later member has the same name.
 * @param {Member[]} members
 * @param {number} i
 */
function isRepeated(members, i) {
  for (let later = i + 1; later < members.length; later++) {
    if (members[later][0] === members[i][0]) return true;
  }
  return false;
}

/**
 * An array stands for its elements at any depth, so its brackets and commas are skipped like white space.
 * @param {string} value
 * @param {string} rest of a field; it is empty or begins with a dot
 * @param {(value: string, isString: boolean) => boolean} test
 * @returns {boolean}
 */
function someAt(value, rest, test) {
  const field = rest.slice(1);
  for (let at = after(BETWEEN, value, 0); at < value.length; ) {
    const end = endOfValue(value, at, 0);
    const element = value.slice(at, end);
    if (rest === "") {
      if (test(contentOf(element), element[0] === '"')) return true;
    } else if (element[0] === "{") {
      const members = lastMembers(element, (name) => leadsTo(name, field));
      if (someIn(members, field, test)) return true;
    }
    at = after(BETWEEN, value, end);
  }
  return false;
}

/**
 * Returns the number that the first digits spell. Missing ones are zeros.
 * @param {string} digits
 * @param {number} count
 */
export const scaled = (digits, count) => BigInt(digits.slice(0, count).padEnd(count, "0"));

/** @param {string} text */
export function calendarTime(text) {
  const m = /^(\d{4})-(\d\d)-(\d\d)[Tt ](\d\d):(\d\d):(\d\d)(?:[.,](\d+))?(?: ?(?:[Zz]|UTC|([+-])(\d\d)(?::?(\d\d))?))?$/.exec(text);
  if (!m) return null;
  const [year, month, day, hour, minute, second, , , zoneHours, zoneMinutes] = m.slice(1).map((part) => Number(part ?? 0));
  const date = new Date(Date.UTC(year, month - 1, day));
  if (year < 1970 || date.getUTCMonth() !== month - 1 || hour > 23 || minute > 59 || second > 60 || zoneHours > 23 || zoneMinutes > 59) return null;
  const seconds = date.getTime() / 1000 + hour * 3600 + minute * 60 + second - (m[8] === "-" ? -60 : 60) * (zoneHours * 60 + zoneMinutes);
  return seconds < 0 || seconds >= MAX_SECONDS ? null : BigInt(seconds) * 1_000_000_000n + scaled(m[7] ?? "", 9);
}

/** @param {string} text */
export function epochTime(text) {
  const [, whole = "", fraction = "", exponent = "0"] = /^([1-9]\d*)(?:\.(\d+))?(?:[eE]([+-]?\d+))?$/.exec(text) ?? [];
  const point = whole.length + Number(exponent);
  if (!whole || Number(exponent) < -128 || point < 9 || point > 19 || point % 3 === 2) return null;
  const nanos = scaled(whole + fraction, 18 + (point % 3));
  return nanos < BigInt(MAX_SECONDS) * 1_000_000_000n ? nanos : null;
}

/** One line of a stream. */
export class EventLine {
  /** @type {Member[] | null} null if the line is text; incomplete if there are more than MAX_INDEXED */
  #members = [];

  /** @param {string} line */
  constructor(line) {
    this.line = line;
    const start = after(SPACE, line, 0);
    const members = this.#members ?? [];
    const index = (/** @type {Member} */ member) => {
      if (members.length <= MAX_INDEXED) members.push(member);
    };
    if (line[start] !== "{" || after(SPACE, line, endOfValue(line, start, 0, index)) !== line.length) this.#members = null;
  }

  /** @param {string[]} fields */
  #membersFor(fields) {
    const members = this.#members ?? [];
    return members.length <= MAX_INDEXED ? members : lastMembers(this.line, (name) => fields.some((field) => leadsTo(name, field)));
  }

  /**
   * Reports whether a test holds for a value of a field.
   * @param {string} field
   * @param {(value: string, isString: boolean) => boolean} test
   */
  some(field, test) {
    return someIn(this.#membersFor([field]), field, test);
  }

  /** @param {string} field */
  values(field) {
    /** @type {string[]} */
    const values = [];
    this.some(field, (value) => {
      values.push(value);
      return false;
    });
    return values;
  }

  /** @param {string} text */
  contains(text) {
    return this.line.includes(text) || (this.#members !== null && unescaped(this.line).includes(text));
  }

  /** Whether the line is a JSON object. */
  get isJSON() {
    return this.#members !== null;
  }

  /**
   * Returns the first of some fields that has a value for which a test holds.
   * @param {string[]} fields
   * @param {(value: string, isString: boolean) => boolean} test
   */
  firstField(fields, test) {
    const members = this.#membersFor(fields);
    return fields.find((name) => someIn(members, name, test));
  }
}
