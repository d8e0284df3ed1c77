// The spelling of a cell of a CSV file, so that a spreadsheet reads it as what it is (§31.7, §31.11).

/** @typedef {"typed" | "text" | "number"} CellKind A typed cell may become any value, but no formula. */

const MAY_BEGIN_FORMULA = /^[\0- '=+@\u0085\u00a0\u1680\u2000-\u200f\u2028\u2029\u202f\u205f\u3000\ufeff\uff0b\uff0d\uff1d\uff20-]/;
const FINITE = /^-?\d+(\.\d+)?(e[-+]?\d+)?$/;

// Without the flag u, the flag i matches no letter beyond ASCII with one in ASCII.
const CONSTANT = /^(true|false|#n\/a|#[a-z/0]+[!?]|\\\.) *$/i; // \. ends the input of psql's \copy
const QUANTITY = new RegExp(
  String.raw`^([ $%'()+,./:\d\u00a0\u00a2-\u00a5\u202f\u20a0-\u20cf\u2212\uff10-\uff19-]|[\d.]e[-+]?\d|\dt\d|[ap]m` +
    "|jan(uary)?|feb(ruary)?|mar(ch)?|apr(il)?|may|june?|july?|aug(ust)?|sep(t|tember)?|oct(ober)?|nov(ember)?|dec(ember)?" +
    "|(mon|fri|sun)(day)?|tue(sday)?|wed(nesday)?|thu(rsday)?|sat(urday)?)+$",
  "i",
);
const MAX_QUANTITY = 400;

/** @param {string} text */
const looksLikeValue = (text) => text.length <= MAX_QUANTITY && (CONSTANT.test(text) || (QUANTITY.test(text) && /[\d\uff10-\uff19]/.test(text)));

/** @type {(type: string) => CellKind} */
export function kindOfColumn(type) {
  if (/^(smallint|integer|bigint|real|double precision|numeric(\([-\d,]*\))?)$/.test(type)) return "number";
  return /^(boolean|date|time|interval)[^[]*$/.test(type) ? "typed" : "text";
}

/** @type {(text: string, kind: CellKind) => string} */
export function cell(text, kind) {
  const needsGuard = MAY_BEGIN_FORMULA.test(text) ? kind !== "number" || !FINITE.test(text) : kind === "text" && looksLikeValue(text);
  const guarded = needsGuard ? "'" + text : text;
  return /^$|[",;\t\r\n]/.test(guarded) ? `"${guarded.replaceAll('"', '""')}"` : guarded;
}
