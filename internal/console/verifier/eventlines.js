// The fields and the time of an event (§54.2, §54.3). Lines, names and values are raw. graven/record/events does the same.
import { rawOf } from "./bytes.js";

/** @typedef {[name: string, value: string]} Member the name is decoded, and the value is as it is written */
/** @typedef {(value: string, isString: boolean) => boolean} Test it gets a string without its quotes and escapes */

const MAX_DEPTH = 256;
/** An event keeps so many members. One with more is read again for each field. */
const MAX_INDEXED = 512;
export const MAX_SECONDS = 9214646400;
export const TIME_FIELDS = [
  "@timestamp", "timestamp", "time", "ts", "Timestamp", "Time", "eventTime", "event_time", "requestReceivedTimestamp",
  "__REALTIME_TIMESTAMP", "timeUnixNano", "timereported", "ISODATE", "published", "created_at", "createdAt", "datetime", "date", "@t",
];
const BETWEEN = /[[\], \t\r\n]*/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[0-9a-fA-F]{4})/y;
const SCALAR = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const ESCAPES = /\\(?:u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|u[\da-fA-F]{4}|["\\/bfnrt])/g;
// The loops that read every byte compare character codes, which is several times faster than a pattern for each token.
const [QUOTE, COMMA, DOT, COLON, BACKSLASH, OPEN_ARRAY, OPEN_OBJECT] = [34, 44, 46, 58, 92, 91, 123];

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
function afterSpace(raw, at) {
  for (; at >= 0 && at < raw.length; at++) {
    const c = raw.charCodeAt(at);
    if (c > 32 || (c !== 32 && c !== 9 && c !== 13 && c !== 10)) break;
  }
  return at;
}

/**
 * @param {string} raw
 * @param {number} at
 */
function endOfString(raw, at) {
  if (raw.charCodeAt(at++) !== QUOTE) return -1;
  while (at >= 0 && at < raw.length) {
    const c = raw.charCodeAt(at);
    if (c === QUOTE) return at + 1;
    if (c < 32) break;
    at = c === BACKSLASH ? after(ESCAPE, raw, at) : at + 1;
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
export function endOfValue(raw, at, depth, found) {
  const first = raw.charCodeAt(at);
  if (first !== OPEN_OBJECT && first !== OPEN_ARRAY) return first === QUOTE ? endOfString(raw, at) : after(SCALAR, raw, at);
  if (depth >= MAX_DEPTH) return -1;
  const closing = first + 2; // in ASCII, for both kinds of brackets
  at = afterSpace(raw, at + 1);
  if (raw.charCodeAt(at) === closing) return at + 1;
  for (;;) {
    let name = "";
    if (first === OPEN_OBJECT) {
      const end = endOfString(raw, at);
      const colon = afterSpace(raw, end);
      if (raw.charCodeAt(colon) !== COLON) return -1;
      if (found) name = raw.slice(at + 1, end - 1);
      at = afterSpace(raw, colon + 1);
    }
    const end = endOfValue(raw, at, depth + 1);
    if (end < 0) return -1;
    found?.([unescaped(name), raw.slice(at, end)]);
    at = afterSpace(raw, end);
    if (raw.charCodeAt(at) !== COMMA) return raw.charCodeAt(at) === closing ? at + 1 : -1;
    at = afterSpace(raw, at + 1);
  }
}

/**
 * Replaces the valid escapes of JSON in a text. Half of a surrogate pair becomes U+FFFD.
 * @param {string} raw
 * @returns {string}
 */
export const unescaped = (raw) => (raw.includes("\\") ? raw.replace(ESCAPES, (escape) => rawOf(JSON.parse(`"${escape}"`).replace(/\p{Cs}/u, "\ufffd"))) : raw);

/** @param {string} value */
const contentOf = (value) => (value[0] === '"' ? unescaped(value.slice(1, -1)) : value);

/**
 * @param {string} name of a member
 * @param {string} field
 */
const leadsTo = (name, field) => (name.length < field.length ? field.charCodeAt(name.length) === DOT && field.startsWith(name) : name === field);

/**
 * Returns the last member of each wanted name, in their order.
 * @param {string} object
 * @param {(name: string) => boolean} wanted
 */
function lastMembers(object, wanted) {
  /** @type {Member[]} */
  let found = [];
  endOfValue(object, afterSpace(object, 0), 0, (member) => {
    if (wanted(member[0])) found = [...found.filter(([name]) => name !== member[0]), member];
  });
  return found;
}

/**
 * Reports whether a test holds for a value of a field. It tries the values in their order.
 * @param {Member[]} members
 * @param {string} field
 * @param {Test} test
 * @returns {boolean}
 */
function someIn(members, field, test) {
  for (let i = 0; i < members.length; i++) {
    const name = members[i][0];
    if (leadsTo(name, field) && !isRepeated(members, i) && someAt(members[i][1], field.slice(name.length), test)) return true;
  }
  return false;
}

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
 * @param {Test} test
 * @returns {boolean}
 */
function someAt(value, rest, test) {
  const field = rest.slice(1);
  /** @param {string} element */
  const holds = (element) => (rest === "" ? test(contentOf(element), element[0] === '"') : element[0] === "{" && someIn(lastMembers(element, (name) => leadsTo(name, field)), field, test));
  if (value[0] !== "[") return holds(value);
  for (let at = after(BETWEEN, value, 0); at < value.length; ) {
    const end = endOfValue(value, at, 0);
    if (holds(value.slice(at, end))) return true;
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
  const [year, month, hour, minute, second] = [Number(m[1]), Number(m[2]) - 1, Number(m[4]), Number(m[5]), Number(m[6])];
  const [zoneHours, zoneMinutes, date] = [Number(m[9] ?? 0), Number(m[10] ?? 0), Date.UTC(year, month, Number(m[3]))];
  const exists = year >= 1970 && month >= 0 && month < 12 && m[3] !== "00" && (m[3] < "29" || date < Date.UTC(year, month + 1));
  if (!exists || hour > 23 || minute > 59 || second > 60 || zoneHours > 23 || zoneMinutes > 59) return null;
  const seconds = date / 1000 + hour * 3600 + minute * 60 + second - (m[8] === "-" ? -60 : 60) * (zoneHours * 60 + zoneMinutes);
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
    const start = afterSpace(line, 0);
    const members = this.#members ?? [];
    const index = (/** @type {Member} */ member) => {
      if (members.length <= MAX_INDEXED) members.push(member);
    };
    if (line[start] !== "{" || afterSpace(line, endOfValue(line, start, 0, index)) !== line.length) this.#members = null;
  }

  /** @param {string[]} fields */
  #membersFor(fields) {
    const members = this.#members ?? [];
    return members.length <= MAX_INDEXED ? members : lastMembers(this.line, (name) => fields.some((field) => leadsTo(name, field)));
  }

  /**
   * Reports whether a test holds for a value of a field.
   * @param {string} field
   * @param {Test} test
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
   * @param {Test} test
   */
  firstField(fields, test) {
    const members = this.#membersFor(fields);
    return fields.find((name) => someIn(members, name, test));
  }
}
