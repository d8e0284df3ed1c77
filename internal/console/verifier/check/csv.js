// The spelling of the trail and of tables (§31.6, §31.7).
import { rawOf, textOf } from "../bytes.js";
import { quote } from "../json.js";
import { cell } from "./cells.js";

/** @import { CellKind } from "./cells.js" */
/** @import { Entry } from "./types.js" */

/** @type {(keyof Entry)[]} */
const COLUMNS = [
  "record", "op", "time", "actor", "action", "kind", "table", "row", "key", "version", "latest",
  "sha256", "size", "type", "class", "file", "stamped", "evidence", "stored", "value_key", "erased", "author", "lane", "reason", "lost", "claimed_actor", "omitted",
];

/** How many of the columns trail.csv can have. */
export const WIDTHS = { basic: 21, remarks: 24, losses: 25, all: 26 };

/** @param {number} width */
export const csvColumns = (width) => COLUMNS.slice(0, width);

/**
 * Returns a raw line of a CSV file.
 * @param {(string | null)[]} values
 * @param {(column: number) => CellKind} [kindOf]
 * @returns {string}
 */
export const csvLine = (values, kindOf = () => "typed") => rawOf(values.map((value, i) => (value === null ? "" : cell(value, kindOf(i)))).join(",") + "\n");

/** @type {(version: number) => CellKind} */
export const textIn = (version) => (version > 3 ? "text" : "typed");

/**
 * Returns an entry's raw lines of trail.csv and trail.jsonl.
 * @param {Entry} entry
 * @param {number} width of trail.csv
 * @param {number} version of the format
 * @returns {{ csv: string, jsonl: string }}
 */
export function linesOf(entry, width, version) {
  const values = COLUMNS.map((name) => (entry[name] === "" ? null : (entry[name] ?? null)));
  const members = values.flatMap((value, i) => (value === null ? [] : `"${COLUMNS[i]}":${typeof value === "string" ? quote(value) : value}`));
  const kindOf = (/** @type {number} */ column) => (typeof values[column] === "string" ? textIn(version) : "typed");
  return { csv: csvLine(values.slice(0, width).map((value) => (value === null ? null : String(value))), kindOf), jsonl: rawOf(`{${members}}\n`) };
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
