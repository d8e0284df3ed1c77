// The spelling of the trail and of tables (§31.6, §31.7).
import { rawOf, textOf } from "../bytes.js";
import { quote } from "../json.js";

/** @import { Entry } from "./types.js" */

/** @type {(keyof Entry)[]} */
const COLUMNS = [
  "record", "op", "time", "actor", "action", "kind", "table", "row", "key", "version", "latest",
  "sha256", "size", "type", "class", "file", "stamped", "evidence", "stored", "value_key", "erased", "author", "lane", "reason", "lost", "omitted",
];

/** How many of the columns trail.csv can have. */
export const WIDTHS = { basic: 21, remarks: 24, losses: 25 };

/** @param {number} width */
export const csvColumns = (width) => COLUMNS.slice(0, width);

const MAY_BEGIN_FORMULA = /^[\0- '=+@\u0085\u00a0\u1680\u2000-\u200f\u2028\u2029\u202f\u205f\u3000\ufeff\uff0b\uff0d\uff1d\uff20-]/;

/** @param {string} text */
function cell(text) {
  const guarded = MAY_BEGIN_FORMULA.test(text) ? "'" + text : text;
  return /^$|[",;\t\r\n]/.test(guarded) ? `"${guarded.replaceAll('"', '""')}"` : guarded;
}

/**
 * Returns a raw line of a CSV file.
 * @param {(string | null)[]} values
 * @returns {string}
 */
export const csvLine = (values) => rawOf(values.map((value) => (value === null ? "" : cell(value))).join(",") + "\n");

/**
 * Returns an entry's raw lines of trail.csv and trail.jsonl.
 * @param {Entry} entry
 * @param {number} width of trail.csv
 * @returns {{ csv: string, jsonl: string }}
 */
export function linesOf(entry, width) {
  const values = COLUMNS.map((name) => (entry[name] === "" ? null : (entry[name] ?? null)));
  const members = values.flatMap((value, i) => (value === null ? [] : `"${COLUMNS[i]}":${typeof value === "string" ? quote(value) : value}`));
  return { csv: csvLine(values.slice(0, width).map((value) => (value === null ? null : String(value)))), jsonl: rawOf(`{${members}}\n`) };
}

/**
 * Returns a raw key as the trail spells it.
 * @param {string} raw
 * @returns {string}
 */
export function keyText(raw) {
  const text = textOf(raw);
  return text === null || /\p{Cc}|^b64:/u.test(text) ? "b64:" + btoa(raw) : text;
}
