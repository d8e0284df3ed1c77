// Finds the time of an event (§54.3, §54.6, §54.7). All strings are raw.
import { Written, endsWord, isWord } from "./eventlayout.js";
import { EventLine, MAX_SECONDS, TIME_FIELDS, calendarTime, epochTime } from "./eventlines.js";

/** @typedef {{ time: bigint, unsure: boolean, zoneless: boolean }} Moment its time is in nanoseconds since 1970 */
/** @typedef {Moment & { epoch?: boolean }} Offer */
/** @typedef {{ version: number, field: string, zone: string, layout: string, year: string, arrived: bigint, offset: bigint, repeated: boolean, doubted?: number }} Rules of a batch */

export const SECOND = 1_000_000_000n;
export const END_OF_TIME = BigInt(MAX_SECONDS) * SECOND;
const [DAY, FIRST_CALENDAR, FIRST_EPOCH] = [86_400, 631_152_000, 1_000_000_000];
const [CLOCK_BYTES, HEADER_BYTES, TEXT_BYTES] = [64, 256, 8192];

const LATER_FIELDS = `CreationTime CreationDate TimeCreated.value TimeCreated TimeCreated.SystemTime System.TimeCreated.SystemTime
  Event.System.TimeCreated.SystemTime Event.System.TimeCreated.@SystemTime Event.System.TimeCreated.#attributes.SystemTime
  EventTime UtcTime TimeGenerated activityDateTime createdDateTime eventTimestamp event_timestamp id.time t.$date ts.$date
  asctime timeMillis instant.epochSecond record.time.timestamp time_iso8601 time_local start_time StartUTC EdgeStartTimestamp
  unixTime timeStamp TimeStamp TIMESTAMP dateTime DateTime Datetime Date _time occurred_at date_create When t`;
const ALL_FIELDS = [...TIME_FIELDS, ...LATER_FIELDS.split(/\s+/)];
const UTC_FIELDS = ["CreationTime", "UtcTime"];
export const RANKED_FIELDS = [...new Set(["@timestamp", "@t", ...ALL_FIELDS])];
const PLAIN_FIELDS = RANKED_FIELDS.slice(0, 9);
const START_FIELDS = ["requestReceivedTimestamp", "start_time", "StartUTC", "EdgeStartTimestamp"];

const HOMONYMS = new Map([["Asia/Manila", "PST"], ["America/Havana", "CDT"], ["Cuba", "CDT"]]);
const AMERICAN = "%m/%d/%Y %T %p";
const EITHER_ORDER = ["%m/%d/%Y %T", "%d/%m/%Y %T"];
const NUMBER_LAYOUTS = [
  "%FT%T", "%F %T", "%d/%b/%Y:%T", "%Y/%m/%d %T", "%Y.%m.%d %T", "%F, %T", "%F-%H.%M.%S", "%Y/%m/%d - %T",
  "%d/%b/%Y %T", "%d-%b-%Y %T", "%d %b %Y %T", "%Y %b %d %T", "%d.%m.%Y %T", AMERICAN, ...EITHER_ORDER,
  "%Y%m%dT%H%M%S", "%Y%m%d %T", "%Y%m%d-%T", "%d %b %T",
];
const NAME_LAYOUTS = ["%b %d %Y %T", "%b %d, %Y %T", "%b %d %T %Y", "%b %d %T %z %Y", "%b %d %T"];
const NAME_LAYOUTS_3 = ["%b %d %T %p %Y", "%b %d %T %p %z %Y", ...NAME_LAYOUTS];
const START_LAYOUTS = ["%s", "[%s]", "/Date(%s", "%y%m%d %T", "%y%m%d %H%M%S", "%m-%d %T.%f", "I%m%d %T", "W%m%d %T", "E%m%d %T", "F%m%d %T"];
const VALUE_LAYOUTS = ["%s", "%F time=%T", "%a %b %d %T %Y"];
const TIME_NAMES = 'audit( SystemTime= time= ts= timestamp= @timestamp= t= eventtime= datetime= date= "timestamp": "time": "ts":'.split(" ");
const CEF_NAMES = ["rt=", "devTime=", "end=", "start=", "startTime=", "*eventtime=", "*utcTime="];

/** @param {string} text */
const isCEF = (text) => /^(?:<\d+>)? *(?:[^ ]+ +){0,2}(?:CEF|LEEF): ?\d/.test(text);
/** @param {string} before the text before a time */
const isMention = (before) => !before.endsWith("[") && /(?:Exception|Error): |'$| [a-z]+ [a-z]+:? | (?:at|on|since|until|from|to|before|after|is|was|of|by|than) "?$/.test(before);
/** @param {string} line */
const isIndented = (line) => /^(?:\t| {2})/.test(line) && !/^ +(?:TRACE|DEBUG|INFO|NOTICE|WARN|ERROR|FATAL)/.test(line);

/** @param {string} line one without a time */
function canContinue(line) {
  if (isIndented(line)) return true;
  if (/^[<[]?\d/.test(line) || isCEF(line)) return false;
  const at = line.slice(0, CLOCK_BYTES).search(/(?:\d[\d/.-]*[ T])?\d+:\d\d:\d\d/);
  return at < 0 || isMention(line.slice(0, at));
}

/**
 * Returns the offset of a named time, or -1.
 * @param {string} line
 * @param {string} pattern
 */
function afterName(line, pattern) {
  const name = pattern.replace(/^\*/, "");
  if (!line.includes(name)) return -1;
  for (let at = 0, quoted = false; at < line.length; at++) {
    const begins = name !== pattern || at === 0 || " \t|,;>=^{".includes(line[at - 1]);
    if (begins && !quoted && line.startsWith(name, at)) return at + name.length;
    if (line[at] === "\\") at++;
    else if (line[at] === '"') quoted = !quoted;
  }
  return -1;
}

/**
 * Reads a time of version 1.
 * @param {string} text
 * @returns {Offer | null}
 */
function plainTime(text) {
  const calendar = calendarTime(text);
  if (calendar !== null) return { time: calendar, unsure: false, zoneless: /^[.,\d]*$/.test(text.slice(19)) };
  const time = epochTime(text);
  return time === null ? null : { time, unsure: false, zoneless: false, epoch: true };
}

/**
 * Reports whether another time is sure, and cannot be the same moment.
 * @param {Moment} one
 * @param {Moment | null} other
 */
function contradicts(one, other) {
  if (!other || other.unsure) return false;
  const allowed = BigInt(300 + (one.zoneless || other.zoneless ? 14 * 3600 : 0)) * SECOND;
  return one.time - other.time > allowed || other.time - one.time > allowed;
}

/** Collects the time of one event. */
class Reading {
  /** @type {Moment | null} */
  found = null;
  #named = false;

  /** @param {Rules} rules */
  constructor(rules) {
    this.rules = rules;
    this.arrived = Number(rules.arrived / SECOND);
  }

  /** @param {EventLine} event */
  version1(event) {
    if (event.isJSON) {
      event.firstField(this.rules.field ? [this.rules.field] : TIME_FIELDS, (value) => {
        this.found = plainTime(value);
        return this.found !== null;
      });
      return;
    }
    const word = plainTime(event.line.replace(/^<\d+>(?:1 )?/, "").split(" ", 1)[0]);
    if (!word?.epoch) this.found = word;
  }

  /** @param {EventLine} event */
  object(event) {
    this.#named = this.rules.field !== "";
    if (this.#named) this.#firstField(event, [this.rules.field]);
    else if (this.rules.version === 2) this.#firstField(event, ALL_FIELDS);
    else this.#ranked(event);
    if (this.rules.version === 2 || !["", "time"].includes(this.rules.field)) return;
    const sources = event.values("@borrowed");
    const observed = sources.includes("observedTime");
    if (observed && this.#inRecord(event)) return;
    if (this.found && (observed || (!this.#named && sources.includes("@wrapper")))) this.found.unsure = true;
  }

  /**
   * Offers some fields, and returns the one that has a plausible time.
   * @param {EventLine} event
   * @param {string[]} fields
   */
  #firstField(event, fields) {
    const field = event.firstField(fields, (value) => {
      if (this.#byLayout(value)) return true;
      const plain = plainTime(value);
      return plain ? this.#offer(plain) : this.#header(value) > 0;
    });
    if (this.found && UTC_FIELDS.includes(field ?? "") && !this.#named) this.found.zoneless = false;
    return field;
  }

  /**
   * Offers the known fields, compares the first plausible time with later ones, and returns its field.
   * @param {EventLine} event
   */
  #ranked(event) {
    const chosen = this.#firstField(event, RANKED_FIELDS);
    for (let field = chosen; this.found && field && field !== "@t"; ) {
      const rival = new Reading(this.rules);
      field = rival.#firstField(event, RANKED_FIELDS.slice(RANKED_FIELDS.indexOf(field) + 1));
      if (field && !START_FIELDS.includes(field)) this.#doubt(rival.found);
    }
    return chosen;
  }

  /**
   * Replaces the observed time of a record of OpenTelemetry by a plausible one from its body or its attributes.
   * @param {EventLine} event
   */
  #inRecord(event) {
    const [other, own] = ["attributes", "body"].map((field) => {
      const reading = new Reading(this.rules);
      const plausible = event.some(field, (value, isString) => {
        const event = new EventLine(value);
        reading.found = null;
        if (isString && field !== "body") return false;
        if (event.isJSON) return PLAIN_FIELDS.includes(reading.#ranked(event) ?? "");
        return isString && reading.#unnamedText(value.slice(0, TEXT_BYTES)) && (/^[<[]?\d/.test(value) || reading.#doubt(this.found)); // a text may only speak of a time
      });
      return plausible ? reading.found : null;
    });
    if (!own && !other) return false;
    this.found = own ?? other;
    return this.#doubt(other);
  }

  /**
   * Makes the time unsure if another contradicts it, and returns true.
   * @param {Offer | null} other
   */
  #doubt(other) {
    if (this.found && contradicts(this.found, other)) this.found.unsure = true;
    return true;
  }

  /** @param {string} line */
  indented(line) {
    this.#byLayout(line);
    if (this.found) this.found.unsure = true;
  }

  /** @param {string} line */
  text(line) {
    this.#named = this.rules.field !== "";
    if (this.#named && this.#byNames(line, [`${this.rules.field}=`])) return;
    this.#named = false;
    this.#unnamedText(line);
  }

  /** @param {string} line */
  #unnamedText(line) {
    if (this.#byLayout(line)) return true;
    const end = this.#header(line);
    if (isCEF(line.slice(end)) && this.#byNames(line, CEF_NAMES)) return true;
    return end > 0 || this.#byNames(line, TIME_NAMES);
  }

  /**
   * Reports whether a time is plausible, which ends the search.
   * @param {Offer | null} offer
   */
  #offer(offer) {
    if (!offer) return false;
    const seconds = Number(offer.time / SECOND);
    const late = this.arrived >= FIRST_EPOCH && seconds > this.arrived + 366 * DAY;
    const plausible = seconds >= (offer.epoch ? FIRST_EPOCH : FIRST_CALENDAR) && !late;
    if (plausible) this.found = offer;
    else if (!offer.epoch || this.#named) this.found ??= offer;
    return plausible;
  }

  /** @param {Written} written */
  #secondsOf(written) {
    const { year } = this.rules;
    if (written.year !== null) return written.secondsIn(written.year);
    if (year) {
      const [first, month = 0, day = 0] = year.split("-").map(Number);
      if (written.month === 0 && written.day === 0) [written.month, written.day] = [month, day];
      return written.secondsIn(first + Number(written.month < month));
    }
    const limit = this.arrived + 2 * DAY;
    for (let back = 0; back < 9; back++) {
      const seconds = written.secondsIn(new Date(limit * 1000).getUTCFullYear() - back);
      if (seconds !== null && seconds <= limit) return seconds;
    }
    return null;
  }

  /**
   * @param {string} layout
   * @param {string} text
   * @param {number} at
   * @returns {Offer & { written: Written } | null}
   */
  #timeAt(layout, text, at) {
    const written = new Written(text, at, this.rules.version === 3);
    if (!written.match(layout)) return null;
    if (written.epoch !== null) return { written, time: written.epoch, unsure: false, zoneless: false, epoch: true };
    if (HOMONYMS.get(this.rules.zone) === written.zoneName) written.offset = null;
    const seconds = this.#secondsOf(written);
    if (seconds === null) return null;
    return { written, time: BigInt(seconds) * SECOND + written.nanos, unsure: written.doubt || (written.year === null && !this.rules.year), zoneless: written.offset === null };
  }

  /**
   * @param {string[]} layouts known ones
   * @param {string} text
   * @param {number} at
   */
  #firstOf(layouts, text, at) {
    for (const layout of layouts) {
      const found = this.#timeAt(layout, text, at);
      if (!found) continue;
      const { day, month, at: end } = found.written;
      const swappable = day <= 12 && day !== month;
      const ambiguous = EITHER_ORDER.includes(layout) && swappable;
      if (layout === AMERICAN && swappable) found.unsure = true;
      const hostAsYear = layout.endsWith("%Y") && !endsWord(text, end);
      if (!ambiguous && !hostAsYear) return found;
    }
    return null;
  }

  /**
   * @param {string} text
   * @param {number} at
   */
  #calendarAt(text, at) {
    if (/\d/.test(text.charAt(at))) return this.#firstOf(NUMBER_LAYOUTS, text, at);
    return /[JFMASOND]/.test(text.charAt(at)) ? this.#firstOf(this.rules.version === 3 ? NAME_LAYOUTS_3 : NAME_LAYOUTS, text, at) : null;
  }

  /** @param {string} whole */
  #byLayout(whole) {
    if (!this.rules.layout) return false;
    const text = whole.slice(0, TEXT_BYTES);
    for (const { index } of text.matchAll(/\d+|[ \t]+|./gs)) {
      if (this.#offer(this.#timeAt(this.rules.layout, text, index))) return true;
    }
    return false;
  }

  /**
   * Step 3. Returns the end of a plausible time, or 0.
   * @param {string} text
   */
  #header(text) {
    const first = this.#firstOf(START_LAYOUTS, text, 0);
    if (first && endsWord(text, first.written.at) && this.#offer(first)) return first.written.at;
    for (let at = 0; at < Math.min(text.length, HEADER_BYTES) && text[at] !== "="; at++) {
      const found = isWord(text[at - 1]) ? null : this.#calendarAt(text, at);
      if (!found) continue;
      if (isMention(text.slice(0, at))) break;
      if (this.#offer(found)) return found.written.at;
      at = found.written.at - 1;
    }
    return 0;
  }

  /**
   * @param {string} line
   * @param {string[]} names
   */
  #byNames(line, names) {
    return names.some((name) => {
      let at = afterName(line, name);
      if (at < 0) return false;
      if (/["']/.test(line.charAt(at))) at++;
      if (this.rules.layout && this.#offer(this.#timeAt(this.rules.layout, line, at))) return true;
      const found = this.#calendarAt(line, at) ?? this.#firstOf(VALUE_LAYOUTS, line, at);
      const hasUnit = found?.epoch && /[A-Za-z]/.test(line.charAt(found.written.at));
      return !hasUnit && this.#offer(found);
    });
  }
}

/**
 * Returns the time of an event, and the lead of the next line.
 * @param {EventLine} event
 * @param {Rules} rules
 * @param {Moment | null} lead
 * @returns {Moment & { untimed: boolean, continued: boolean, lead: Moment | null }}
 */
export function readTime(event, rules, lead) {
  const read = readByVersion(event, rules, lead);
  if (!rules.doubted || rules.version === 3 || read.untimed) return read;
  const newer = readByVersion(event, { ...rules, version: 3 }, rules.version === 1 ? null : lead);
  if (!newer.unsure && newer.time === read.time) return read;
  const ownLead = read.lead && !read.continued && !isIndented(event.line);
  return { ...read, unsure: true, lead: ownLead ? { time: read.time, unsure: true, zoneless: read.zoneless } : read.lead };
}

/** @type {typeof readTime} */
function readByVersion(event, rules, lead) {
  const [reading, indented, head] = [new Reading(rules), isIndented(event.line), event.line.slice(0, TEXT_BYTES)];
  if (rules.version === 1) reading.version1(event);
  else if (event.isJSON) reading.object(event);
  else if (indented && lead) reading.indented(head);
  else reading.text(head);
  const { found } = reading;
  const isText = rules.version > 1 && !event.isJSON;
  if (!found && lead && isText && canContinue(head)) return { ...lead, unsure: lead.unsure || /\d:\d\d:\d\d/.test(head), untimed: false, continued: true, lead };
  const local = found?.zoneless && rules.zone !== "";
  const time = (found?.time ?? -1n) - (local ? rules.offset : 0n);
  if (!found || time < 0n || time >= END_OF_TIME) return { time: rules.arrived, unsure: false, zoneless: false, untimed: true, continued: false, lead: null };
  const own = { time, unsure: found.unsure, zoneless: local ? rules.repeated : found.zoneless };
  const next = indented ? lead : own;
  return { ...own, untimed: false, continued: false, lead: isText ? next : null };
}
