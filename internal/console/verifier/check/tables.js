// Tables: their definitions, the keys of their rows, and their CSV files (§19, §31.7).
import { byte, bytesOf, need, textOf } from "../bytes.js";
import { readRow, readTable, spell } from "../table.js";
import { kindOfColumn } from "./cells.js";
import { csvLine, textIn } from "./csv.js";
import { wrong } from "./errors.js";
import { tableFile } from "./names.js";
import { SQL } from "./ranges.js";

/** @import { Result, Table } from "./types.js" */
/** @import { Files } from "./files.js" */
/** @import { Tally } from "./tally.js" */

const [QUOTE, LINE_FEED] = bytesOf('"\n');

/**
 * Returns the start of the stored keys of the rows under a number.
 * @param {number} number
 */
export const rowPrefix = (number) => `${SQL}${spell("bigint", String(number))} a0 `;

/**
 * @param {string} raw
 * @returns {Table}
 */
export function readDefinition(raw) {
  const table = readTable(raw);
  const doc = JSON.parse(textOf(raw));
  const earlier = doc.earlier ?? [];
  need(Array.isArray(earlier) && earlier.every(Number.isInteger), "format", "the earlier numbers of a table are not numbers");
  return { ...table, number: doc.table, earlier };
}

/**
 * Decodes an integer in a key (§19.1). Its first character gives its sign and its length.
 * @param {string} raw
 */
export const decodeInteger = (raw) => (raw >= "a" ? raw.slice(1) : "-" + raw.slice(1).replace(/\d/g, (digit) => String(9 - Number(digit))));

/**
 * @param {string} type
 * @param {string} raw
 * @returns {string | null} null for a type that is not decoded here
 */
function decodeValue(type, raw) {
  if (/^(smallint|integer|bigint)$/.test(type)) return decodeInteger(raw);
  if (raw.startsWith("'")) return textOf(raw.slice(1).replace(/!(.)/g, (_, c) => byte(c.charCodeAt(0) - 0x40)));
  if (type === "date" && raw.startsWith(".")) return `${String(9999 - Number(raw.slice(1, 5))).padStart(4, "0")}${raw.slice(5)} BC`;
  if (type === "date") return raw.replace(/^[e-g]/, ""); // a year after 9999 has its length before it (§19.9)
  return type === "uuid" ? raw : null;
}

/**
 * Returns the member `row` of an entry: "" if it has none, and null if the key has a type that is not decoded here.
 * @param {Table} table
 * @param {string} key raw, without its space
 */
export function rowText({ columns, places, stem }, key) {
  const parts = key.slice(stem.length + 1, -1).split(" ");
  if (!key.startsWith(stem + " ") || parts.length !== places.length) return "";
  const values = places.map((place, i) => decodeValue(columns[place].type, parts[i]));
  return values.includes(null) ? null : places.map((place, i) => `${columns[place].name}=${values[i]}`).join(", ");
}

/**
 * Adds a row of the trail to the tally that the table's file must balance.
 * @param {Tally} rows
 * @param {Table} table
 * @param {string} doc raw
 * @param {number} version of the format
 */
export function expectRow(rows, table, doc, version) {
  const kindOf = (/** @type {number} */ column) => (version > 3 ? kindOfColumn(table.columns[column].type) : "typed");
  rows.add(rows.element(`${table.number} ${csvLine(readRow({ ...table, places: [] }, doc, ""), kindOf)}`));
}

/**
 * Reads the file of a table, and removes each of its rows from the tally.
 * @param {Files} files
 * @param {Tally} rows
 * @param {Table} table
 * @param {number} version
 */
async function readTableFile(files, rows, table, version) {
  const [file, before] = [tableFile(version, table.number, table.name), rows.removed];
  const header = bytesOf(csvLine(table.columns.map(({ name }) => name), () => textIn(version)));
  const stream = await files.open(file);
  const begin = () => rows.element(`${table.number} `);
  let [row, quoted, ended, hasHeader] = [begin(), false, true, stream.blob.size >= header.length];
  await files.finish(stream, (chunk, offset) => {
    let start = Math.min(chunk.length, Math.max(0, header.length - offset));
    hasHeader &&= chunk.subarray(0, start).every((value, i) => value === header[offset + i]);
    for (let i = start; i < chunk.length; i++) {
      if (chunk[i] === QUOTE) quoted = !quoted;
      if (chunk[i] !== LINE_FEED || quoted) continue;
      rows.remove(row.update(chunk.subarray(start, i + 1)));
      [row, start] = [begin(), i + 1];
    }
    row.update(chunk.subarray(start));
    ended = start === chunk.length;
  });
  if (!hasHeader) throw wrong(file, "its first line does not have the names of the table's columns");
  if (!ended) throw wrong(file, "its last line is incomplete");
  return { name: table.name, file, rows: rows.removed - before };
}

/**
 * Compares the CSV files of the tables with the latest rows of the trail.
 * @param {Files} files
 * @param {Tally} rows
 * @param {Table[]} tables
 * @param {number} version of the format
 */
export async function readTables(files, rows, tables, version) {
  /** @type {Result["tables"]} */
  const found = [];
  for (const table of tables) found.push(await readTableFile(files, rows, table, version));
  if (!rows.balanced) throw wrong("tables", `the ${rows.removed} rows of the CSV files are not the ${rows.added} latest rows of the trail`);
  return found;
}
