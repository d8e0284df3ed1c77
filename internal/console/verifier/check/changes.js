// The file with a line for each changed field of a row (§31.14).
import { readRow } from "../table.js";
import { csvLine } from "./csv.js";
import { within } from "./errors.js";
import { digestOf } from "./select.js";
import { push } from "./support.js";
import { rowPrefix } from "./tables.js";

/** @import { Entry, Op, Table } from "./types.js" */
/** @import { Stream } from "./files.js" */
/** @import { Plan } from "./plan.js" */
/** @typedef {{ seq: number, doc: string | null, missing: string }} RowVersion doc is null for a delete, and if it is missing */

export const CHANGES_FILE = "changes.csv";
const HEADER = "table,key,column,old_value,new_value,action,actor,claimed_actor,time,reason,record,note\n";
const RECORD_COLUMN = 10;
const ABSENT = "not in the package";

/** @type {(table: Table, doc: string | null) => (string | null)[]} */
const fieldsOf = (table, doc) => (doc === null ? table.columns.map(() => null) : readRow({ ...table, places: [] }, doc, ""));

export class Changes {
  /** @type {Map<string, RowVersion>} by key, the last version so far of each row that may have a later one */
  #earlier = new Map();
  /** @type {Map<string, Plan["definitions"]>} by the prefix of row keys */
  #byRows = new Map();
  #definitions;

  /**
   * @param {Plan} plan
   * @param {Stream} file
   */
  constructor({ definitions }, file) {
    this.#definitions = definitions;
    this.file = file;
    for (const definition of definitions) push(this.#byRows, rowPrefix(definition.table.number), definition);
  }

  expectHeader() {
    return this.file.expect(HEADER);
  }

  /**
   * Requires the lines of an entry or an omitted op. Call it in the order of the log.
   * @param {Entry} entry
   * @param {Op} op
   * @param {Table | undefined} table
   * @param {string | null} doc the raw content of its file
   */
  async expect(entry, op, table, doc) {
    /** @type {(name: string | undefined, key: string, field: (string | null)[], action: string, note: string) => string} */
    const line = (name, key, field, action, note) => {
      const after = [action, entry.actor, entry.claimed_actor, entry.time, entry.reason, String(entry.record), note].map((text) => text || null);
      return csvLine([name || null, key || null, ...field, ...after], (column) => (column === RECORD_COLUMN ? "typed" : "text"));
    };
    const noField = [null, null, null];
    if (entry.kind === "table") return this.file.expect(line(table?.name, "", noField, this.#tableAction(entry.record, op), ""));
    if (entry.kind !== "row" || !table) return;
    const [old, now] = this.#replace(entry, op, doc);
    if (entry.omitted) return;

    const versions = this.#byRows.get(op.stored.slice(0, op.stored.indexOf(" ") + " a0 ".length)) ?? [];
    const { table: then, seq: defined } = versions.filter(({ seq }) => seq <= entry.record).at(-1) ?? versions[0] ?? { table, seq: 0 };
    const [before, after] = within(entry.file ?? CHANGES_FILE, () => [fieldsOf(then, old.doc), fieldsOf(then, now.doc)]);
    const action = op.op === "delete" ? "delete" : old.doc === null && !old.missing ? "insert" : "update";
    const early = defined > entry.record ? `it was written before record ${defined} defined its table` : "";
    const note = now.missing ? `the new row is ${now.missing}` : old.missing ? `the old row is ${old.missing}` : early;
    const isListed = (/** @type {number} */ i) => !now.missing && (before[i] !== after[i] || (Boolean(old.missing) && now.doc !== null));
    const fields = then.columns.flatMap(({ name }, i) => (isListed(i) ? [[name, before[i], after[i]]] : []));
    for (const field of fields.length > 0 ? fields : [noField]) await this.file.expect(line(then.name, entry.row || entry.key || "", field, action, note));
  }

  /**
   * Returns the version of a row that an op replaces, and its own.
   * @param {Entry} entry
   * @param {Op} op
   * @param {string | null} doc
   * @returns {[RowVersion, RowVersion]}
   */
  #replace(entry, op, doc) {
    const key = digestOf(op.stored);
    const known = this.#earlier.get(key) ?? { seq: 0, doc: null, missing: "" };
    const missing = op.op === "delete" ? "" : entry.omitted ? ABSENT : entry.erased ? "erased" : entry.lost ? "lost" : "";
    const now = { seq: entry.record, doc, missing };
    if (entry.latest) this.#earlier.delete(key);
    else this.#earlier.set(key, now);
    return [known.seq === op.prev ? known : { seq: 0, doc: null, missing: ABSENT }, now];
  }

  /**
   * @param {number} record
   * @param {Op} op
   */
  #tableAction(record, op) {
    const table = this.#definitions.find(({ seq, stored }) => seq === record && stored === op.stored)?.table;
    if (!table) return "drop or rename table";
    if (this.#byRows.get(rowPrefix(table.number))?.some(({ seq }) => seq < record)) return "alter table";
    return table.earlier.length > 0 ? "replace all rows" : "create table";
  }
}
