// What may follow a time of day in version 3 (§54.7): the half of the day, and the offset from UTC. Texts are raw.
import { rawOf } from "./bytes.js";

/** @param {string} source */
const sticky = (source) => new RegExp(rawOf(source), "y");

const WIDE = String.raw`(?:${"\u00a0|\u2009|\u200e|\u200f|\u202f"}|\\u00[aA]0|\\u202[fF]|\\xa0)`;
const GAP_SOURCE = `${WIDE}{0,3} ?${WIDE}{0,3}`;
const LATIN = String.raw`[AaPp](?:\.${GAP_SOURCE})?[Mm]`;
const ENDS_WORD = "(?![-._:]?[0-9A-Za-z])";
const ENDS_FOREIGN = String.raw`(?=${WIDE}|$|[^0-9A-Za-z\x80-\xff])`;

export const GAP = sticky(GAP_SOURCE);
export const LAYOUT_SPACE = sticky(String.raw`${WIDE}{0,3}[ \t]*${WIDE}{0,3}`);
export const LATIN_HALF = sticky(LATIN);
export const MORNING = sticky(String.raw`(?:上午|午前|오전|π\.μ\.|ص|vorm\.)${ENDS_FOREIGN}`);
export const EVENING = sticky(String.raw`(?:下午|午後|오후|μ\.μ\.|م|nachm\.)${ENDS_FOREIGN}`);

const HINTS = {
  a: sticky(String.raw`[Aa](?![0-9A-Za-z])|${GAP_SOURCE}(?:fm|SA|PG|ÖÖ|ap\.|p\.d\.|dop\.|de\.|凌晨|at night|midnight)${ENDS_FOREIGN}${ENDS_WORD}`),
  p: sticky(String.raw`[Pp](?![0-9A-Za-z])|${GAP_SOURCE}(?:P|em|CH|PTG|ÖS|ip\.|m\.d\.|odp\.|du\.|晚上|at night|in the afternoon|in the evening)${ENDS_FOREIGN}${ENDS_WORD}`),
};
const FAR_HALF = sticky(String.raw`[^\x000-9A-Za-z]{0,9}(${LATIN})(?![0-9A-Za-z])`);
const OFFSET = sticky(String.raw`(?:([Uu][Tt][Cc]?|[Gg][Mm][Tt])(${GAP_SOURCE}))?(\+|-|${"\u2212|\u2013"}|\\u2212)( ?)(?:(\d{3,})|(\d\d?)(?:([:.])(\d+))?)`);

/**
 * @param {RegExp} pattern a sticky one
 * @param {string} text
 * @param {number} at
 */
function matchAt(pattern, text, at) {
  pattern.lastIndex = at;
  return pattern.exec(text);
}

/**
 * Examines something that is written like an offset from UTC.
 * @param {string} text
 * @param {number} at
 * @returns {{ minutes: number, end: number, named: boolean, read: boolean, doubt: boolean, full: boolean } | null}
 */
export function offsetAt(text, at) {
  const m = matchAt(OFFSET, text, at);
  if (!m) return null;
  const [all, name, gap, sign, loose, long, short, separator = "", after = ""] = m;
  if (loose && !name) return null;
  const [digits, end, plus] = [long ?? short, at + all.length, sign === "+"];
  const [hours, minutes] = long ? [long.slice(0, -2), long.slice(-2)] : [short, after];
  const next = text.charAt(end);
  const shaped = digits.length <= 4 && !/[A-Za-z]/.test(next);
  const valid = shaped && Number(hours) <= 14 && ["", "00", "15", "30", "45"].includes(minutes);
  const full = valid && (separator === ":" || /^0\d{3}$/.test(digits));
  const found = { minutes: (Number(hours) * 60 + Number(minutes)) * (plus ? 1 : -1), end, named: Boolean(name), read: false, doubt: false, full };
  if (loose && !plus) return { ...found, doubt: valid && separator === ":" && next !== ":" };
  if (name && valid) return { ...found, read: true, doubt: gap !== "" && !plus && minutes === "" && next === " " };
  if (name) return { ...found, doubt: plus || shaped };
  const usual = separator === ":" || (separator === "" && digits.length % 2 === 0);
  if (valid && (usual || /^["'\]]?$/.test(next))) return { ...found, read: true, doubt: text[at - 1] === " " && minutes === "" && /^ [a-z]/.test(text.slice(end, end + 2)) };
  if (separator === ".") return { ...found, doubt: shaped && digits.length === 2 };
  return { ...found, doubt: shaped && (plus || separator === ":" || digits.length === 1) };
}

/**
 * Reports whether something follows that would change an hour if it meant a half of the day.
 * @param {string} text
 * @param {number} at
 * @param {number} hour
 */
export function leavesHalf(text, at, hour) {
  if (hour > 12) return false;
  const changes = hour === 12 ? "a" : "p";
  if (matchAt(HINTS[changes], text, at)) return true;
  const [all = "", half = ""] = matchAt(FAR_HALF, text, at) ?? [];
  const isName = half[0] === changes && /^[-._][0-9A-Za-z]/.test(text.slice(at + all.length, at + all.length + 2));
  return half.charAt(0).toLowerCase() === changes && !isName;
}
