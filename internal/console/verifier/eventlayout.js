// Matches a layout of a time (§54.6, §54.7). Texts and layouts are raw.
import { MAX_SECONDS, epochTime, scaled } from "./eventlines.js";
import { EVENING, GAP, LATIN_HALF, LAYOUT_SPACE, MORNING, leavesHalf, offsetAt } from "./eventsuffixes.js";

const MONTHS = "january february march april may june july august september october november december".split(" ");
/** @type {Record<string, number | undefined>} */
const ZONES = {
  Z: 0, UT: 0, UTC: 0, GMT: 0, WET: 0, WEST: 60, BST: 60, CET: 60, CEST: 120, EET: 120, EEST: 180,
  SAST: 120, MSK: 180, HKT: 480, SGT: 480, AWST: 480, JST: 540, KST: 540, ACST: 570, ACDT: 630,
  AEST: 600, AEDT: 660, NZST: 720, NZDT: 780, EST: -300, EDT: -240, CDT: -300, MST: -420, MDT: -360,
  PST: -480, PDT: -420, AKST: -540, AKDT: -480, HST: -600, AST: -240, ADT: -180, NST: -210, NDT: -150,
  WAT: 60, CAT: 120, EAT: 180, IDT: 180, PKT: 300, WIB: 420, WITA: 480, WIT: 540,
};
/** @type {Record<string, "month" | "day" | "hour" | "minute" | undefined>} */
const NUMBERS = { m: "month", d: "day", e: "day", H: "hour", I: "hour", M: "minute" };

/** @param {string} [c] */
export const isWord = (c = "") => /[0-9A-Za-z]/.test(c);

/**
 * @param {string} text
 * @param {number} at
 */
export const endsWord = (text, at) => !/^[-._:]?[0-9A-Za-z]/.test(text.slice(at, at + 2));

/** A time as a line has it. Nothing has checked its ranges yet. */
export class Written {
  /** @type {number | null} */
  year = null;
  month = 0;
  day = 0;
  hour = 0;
  minute = 0;
  second = 0;
  nanos = 0n;
  /** @type {number | null} seconds ahead of UTC */
  offset = null;
  /** @type {bigint | null} nanoseconds since 1970 */
  epoch = null;
  half = "";
  zoneName = "";
  /** Whether a zone or a half of the day may have been missed. */
  doubt = false;
  #version3;

  /**
   * @param {string} text
   * @param {number} at
   * @param {boolean} version3
   */
  constructor(text, at, version3) {
    this.#version3 = version3;
    this.text = text;
    /** The offset after what has been read. */
    this.at = at;
  }

  /**
   * Reads a layout and what may follow it.
   * @param {string} layout
   */
  match(layout) {
    if (!this.#layout(layout) || this.#take(/(?<=\d)\d/y)) return false;
    this.#version3 &&= this.epoch === null;
    const [start, hadZone] = [this.at, this.offset !== null];
    if (this.#version3) this.#take(/:\d+(?:[.,]\d+)?/y);
    const clockEnd = this.at;
    if (!this.half) this.#optional(() => this.#halfOfDay());
    const attached = !hadZone && !/[ \t,[(]/.test(this.text.charAt(this.at));
    if (!hadZone) this.#optional(() => this.#zone());
    if (this.#version3) this.#leftovers(attached);
    if (this.at === clockEnd) this.at = start;
    return true;
  }

  /**
   * Reads a zone that is further away, and notes what seems to be left over.
   * @param {boolean} attached whether a zone would have followed the time directly
   */
  #leftovers(attached) {
    let end = this.at;
    this.#take(/[ \t,[(]{0,4}/y);
    const far = this.offset === null ? offsetAt(this.text, this.at) : null;
    this.doubt ||= Boolean(far?.named && far.doubt);
    if (far?.named && far.read && this.#zone()) {
      end = this.at;
      this.#take(/[ \t,[(]{0,4}/y);
    }
    if (this.offset === null) this.#take(/[CI]ST[ \t,[(]{0,4}/y);
    const other = offsetAt(this.text, this.at);
    this.doubt ||= Boolean(other?.full && other.read && other.minutes * 60 !== this.offset);
    if (!this.half && !(attached && this.offset !== null)) this.doubt ||= leavesHalf(this.text, end, this.hour);
    this.at = end;
  }

  /** @param {RegExp} pattern a sticky one */
  #take(pattern) {
    pattern.lastIndex = this.at;
    const [found = ""] = pattern.exec(this.text) ?? [];
    this.at += found.length;
    return found;
  }

  /** @param {() => boolean} read */
  #optional(read) {
    const start = this.at;
    this.#take(this.#version3 ? GAP : / /y);
    if (!read()) this.at = start;
  }

  /**
   * @param {string} layout
   * @returns {boolean}
   */
  #layout(layout) {
    for (let i = 0; i < layout.length; i++) {
      if (layout[i] === "%" && i + 1 < layout.length) {
        i++;
        if (!this.#directive(layout[i], layout.slice(i + 1))) return false;
      } else if (layout[i] === " " && this.#version3) {
        if (layout.endsWith("%Y", i) && layout.startsWith("%T", i + 1)) this.#take(/,| at/y);
        if (!this.#take(LAYOUT_SPACE) && layout[i - 1] !== " " && !layout.startsWith("%p", i + 1)) return false;
      } else if (layout[i] === " ") {
        if (!this.#take(/[ \t]+/y) && layout[i - 1] !== " ") return false;
      } else if (this.text[this.at++] !== layout[i]) return false;
    }
    return true;
  }

  /**
   * @param {string} name
   * @param {string} rest of the layout
   * @returns {boolean}
   */
  #directive(name, rest) {
    const part = NUMBERS[name];
    if (part) return this.#number(part, /\d\d?/y);
    switch (name) {
      case "Y":
        return this.#number("year", /\d{4}/y);
      case "y":
        if (!this.#number("year", /\d\d/y)) return false;
        this.year = 1970 + ((Number(this.year) + 30) % 100);
        return true;
      case "b":
      case "B":
        return this.#monthName();
      case "a":
      case "A":
        return this.#take(/[A-Za-z]{1,10}/y) !== "";
      case "S":
        if (!this.#number("second", /\d\d?/y)) return false;
        return rest.includes("%f") || !this.#take(/[.,](?=\d)/y) || this.#fraction();
      case "f":
        return this.#fraction();
      case "p":
        return this.#halfOfDay();
      case "z":
      case "Z":
        return this.#zone() || this.#take(/[A-Z]{3,5}/y) !== "";
      case "s":
        this.epoch = epochTime(this.#take(/\d{1,20}(?:\.\d+)?/y));
        return this.epoch !== null;
      case "F":
        return this.#layout("%Y-%m-%d");
      case "T":
        return this.#layout("%H:%M:") && this.#directive("S", rest);
      default:
        return name === "%" && this.#take(/%/y) !== "";
    }
  }

  /**
   * @param {"year" | "month" | "day" | "hour" | "minute" | "second"} part
   * @param {RegExp} pattern
   */
  #number(part, pattern) {
    const digits = this.#take(pattern);
    this[part] = Number(digits);
    return digits !== "";
  }

  #monthName() {
    const word = this.#take(/[A-Za-z]{3,10}/y).toLowerCase();
    this.month = MONTHS.findIndex((name) => name.startsWith(word)) + 1;
    return word !== "" && this.month > 0;
  }

  #fraction() {
    const digits = this.#take(/\d+/y);
    this.nanos = scaled(digits, 9);
    return digits !== "";
  }

  #halfOfDay() {
    this.half = endsWord(this.text, this.at + 2) ? this.#take(/[AP]M|[ap]m/y).toLowerCase() : "";
    return this.half !== "" || (this.#version3 && this.#otherHalfOfDay());
  }

  #otherHalfOfDay() {
    const start = this.at;
    const latin = this.#take(LATIN_HALF);
    if (latin && (endsWord(this.text, this.at) || offsetAt(this.text, this.at)?.full)) {
      if (latin[1] === ".") this.#take(/\./y);
      this.half = `${latin[0].toLowerCase()}m`;
      return true;
    }
    this.at = start;
    if (this.#take(MORNING)) this.half = "am";
    else if (this.#take(EVENING)) this.half = "pm";
    return this.half !== "";
  }

  #zone() {
    const found = this.#version3 ? offsetAt(this.text, this.at) : null;
    this.doubt ||= Boolean(found?.doubt);
    if (!found?.read) return this.#zoneOfVersion2();
    [this.at, this.offset, this.zoneName] = [found.end, found.minutes * 60, ""];
    return true;
  }

  #zoneOfVersion2() {
    const start = this.at;
    const name = this.#take(/[A-Z]{1,5}/y);
    const sign = ["", "UTC", "GMT"].includes(name) ? this.#take(/[+-](?=\d)/y) : "";
    let minutes = sign ? this.#numericZone() : undefined;
    if (minutes === undefined || isWord(this.text[this.at])) [minutes, this.at] = [ZONES[name], start + name.length];
    if (minutes === undefined || isWord(this.text[this.at])) {
      this.at = start;
      return false;
    }
    [this.offset, this.zoneName] = [minutes * (sign === "-" ? -60 : 60), name];
    return true;
  }

  #numericZone() {
    const hours = this.#take(/0\d|1[0-4]/y);
    const minutes = Number(this.#take(/:?\d\d/y).slice(-2));
    return hours && [0, 15, 30, 45].includes(minutes) ? Number(hours) * 60 + minutes : undefined;
  }

  /**
   * Returns the seconds since 1970 if the time exists in a year, or null.
   * @param {number} year
   */
  secondsIn(year) {
    const hour = this.half && this.hour <= 12 ? (this.hour % 12) + (this.half === "pm" ? 12 : 0) : this.hour;
    const date = new Date(Date.UTC(year, this.month - 1, this.day));
    if (year < 1970 || date.getUTCMonth() !== this.month - 1 || hour > 23 || this.minute > 59 || this.second > 60) return null;
    const seconds = date.getTime() / 1000 + hour * 3600 + this.minute * 60 + this.second - (this.offset ?? 0);
    return seconds >= 0 && seconds < MAX_SECONDS ? seconds : null;
  }
}
