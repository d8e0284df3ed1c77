// What a proof is about, as the text that Graven's commands and API take.
import { need, rawOf, show, textOf } from "./bytes.js";
import { positive, quote, time, where } from "./json.js";

const WORDS = /^(record|b64|space|list|count|history|past|size|op|signed|handover|transition):/;

export const moment = { "at?": positive, "time?": where(time, (t) => t > "0001-01-01T00:00:00.000000000Z", "a later time") };

// Any time of RFC 3339 as §2 spells it.
function canonicalTime(text) {
  const [, seconds, fraction = "", zone] = /^(.{10}T.{8})(?:\.(\d{1,9}))?(Z|[+-]\d\d:\d\d)$/.exec(text) ?? [];
  const utc = new Date(seconds + zone).toJSON();
  need(utc, "format", `${show(text)} is not a time like 2026-01-02T03:04:05Z`);
  return `${utc.slice(0, 20)}${fraction.padEnd(9, "0")}Z`;
}

function format(word, subject) {
  const parts = subject.space && subject.space !== "6b" ? [`"space":"${subject.space}"`] : [];
  for (const name of ["key", "prefix", "from", "to"]) {
    const raw = rawOf(subject[name] ?? "");
    const text = textOf(raw);
    if (raw) parts.push(text === null ? `"${name}64":"${btoa(raw)}"` : `"${name}":${quote(text)}`);
  }
  for (const name of ["limit", "reverse", "compact", "at"]) {
    if (subject[name]) parts.push(`"${name}":${subject[name]}`);
  }
  if (subject.time) parts.push(`"time":"${canonicalTime(subject.time)}"`);
  return `${word}:{${parts}}`;
}

export const subjects = {
  key(key, { space = "6b" } = {}) {
    const raw = rawOf(key);
    const text = textOf(raw);
    return (space === "6b" ? "" : `space:${space}:`) + (text === null || WORDS.test(text) ? "b64:" + btoa(raw) : text);
  },
  past: (key, when) => format("past", { ...when, key }),
  history: (key, when) => format("history", { ...when, key }),
  list: (range = {}) => format("list", range),
  count: (range = {}) => format("count", range),
};
