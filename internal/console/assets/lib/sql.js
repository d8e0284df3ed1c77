// Describes the changes that a transaction made in SQL. Definitions and rows are proven like all other data.
import { rawOf } from '../../verifier/bytes.js';
import { readRow, readTable } from '../../verifier/table.js';
import { onlyReserves } from './describe.js';
import { textOf, utf8 } from './show.js';
import { keyText, literal, primaryKey, quoteName } from './sqlkey.js';

/** @typedef {{ op: string, key: Uint8Array, space?: string, prev: number, value: string, size: number }} Op */
/** @typedef {{ key: Uint8Array, seq: number, live?: boolean, value: string, size: number }} Version */
/** @typedef {{ name: string, columns: import('./sqlkey.js').Column[], places: number[], stem: string, table: number, earlier?: number[], last?: number, shape?: string }} Table */
/** @typedef {{ column: string, before?: string, after?: string }} ColumnChange */
/**
 * @typedef {object} Vault What this module needs of the class in vault.js.
 * @property {(key: Uint8Array, at: number) => Promise<Version | null>} sqlVersion
 * @property {(prefix: string, at: number) => Promise<Version[]>} sqlList
 * @property {(version: Version) => Promise<Uint8Array | null>} sqlValue
 */

const largestRow = 32_000; // like any other value that is fetched unasked
const largestDefinition = 1e6;

/** @param {Op} op */
export const inSQL = (op) => op.space === '73';

/**
 * Whether an op only follows from a change: a condition, an index entry, a counter or the catalogue's version.
 * @param {Op} op
 */
export const isBookkeeping = (op) => inSQL(op) && (op.op === 'if' || /^(\/catalog$|\/counter |[a-s]\d+ [a-s][1-9]\d* )/.test(textOf(op.key) ?? ''));

/**
 * The ops that are worth showing, with their numbers. Definitions come first.
 * @param {Op[]} ops
 */
export function significant(ops) {
  /** @param {Op} op */
  const rank = (op) => (inSQL(op) && op.key[0] === 0x2f ? Number(!textOf(op.key)?.startsWith('/table ')) : 2);
  return [...ops.entries()].filter(([, op]) => !isBookkeeping(op)).sort(([, a], [, b]) => rank(a) - rank(b));
}

/**
 * A document that the log has signed, but that is malformed, is no lie of the server: it is shown undecoded.
 * @template T
 * @param {() => T} decode
 */
export function orNull(decode) {
  try {
    return decode();
  } catch {
    return null;
  }
}

export class Changes {
  #vault;
  /** @type {{ first: number, last: number, tables: Map<string, Table> }[]} */
  #catalogs = [];

  /** @param {Vault} vault */
  constructor(vault) {
    this.#vault = vault;
  }

  /**
   * The tables right after a record, by the start of their rows' keys.
   * @param {number} at
   */
  async tables(at) {
    const covering = this.#catalogs.find((c) => c.first <= at && at <= c.last);
    if (covering) return covering.tables;
    // Every transaction that changes a definition writes this key.
    const first = (await this.#vault.sqlVersion(utf8('/catalog'), at))?.seq ?? 0;
    let catalog = this.#catalogs.find((c) => c.first === first);
    if (!catalog) {
      catalog = { first, last: at, tables: new Map() };
      for (const version of first ? await this.#vault.sqlList('/table ', at) : []) {
        const table = await this.#table(version);
        if (table) catalog.tables.set(table.stem, table);
      }
      this.#catalogs = [catalog, ...this.#catalogs.slice(0, 7)];
    }
    catalog.last = Math.max(catalog.last, at);
    return catalog.tables;
  }

  /** @param {Version} version @returns {Promise<Table | null>} */
  async #table(version) {
    if (version.size > largestDefinition) return null;
    const bytes = await this.#vault.sqlValue(version);
    return orNull(() => {
      const { last, ...others } = JSON.parse(textOf(bytes) ?? '');
      return { ...readTable(rawOf(bytes)), table: others.table, earlier: others.earlier, last, shape: JSON.stringify(others) };
    });
  }

  /**
   * Describes a put or delete of record seq, such as UPDATE orders (id=7). It is null if the op cannot be decoded.
   * @param {number} seq
   * @param {Op} op
   * @returns {Promise<{ text: string, columns?: () => Promise<ColumnChange[] | null> } | null>}
   */
  async describe(seq, op) {
    const key = inSQL(op) && textOf(op.key);
    if (!key) return null;
    const previous = op.prev > 0 ? await this.#vault.sqlVersion(op.key, op.prev) : null;
    const [, kind, spelled] = /^\/(table|view|sequence|schema|enum|domain|extension) (\S+) $/.exec(key) ?? [];
    if (kind) return { text: await this.#definition(seq, op, previous, kind.toUpperCase(), keyText(spelled)) };

    const stem = key.split(' ', 2).join(' ');
    const now = (await this.tables(seq)).get(stem);
    const was = (op.op === 'delete' || previous || !now ? (await this.tables(seq - 1)).get(stem) : null) ?? now;
    const table = op.op === 'put' ? (now ?? was) : was;
    const id = table && primaryKey(table, key);
    if (!table || !was || !id) return null;
    const action = op.op === 'delete' ? 'DELETE' : previous ? 'UPDATE' : 'INSERT';
    const columns = async () => {
      const [before, after] = [await this.#row(was, previous), await this.#row(table, op.op === 'put' ? { ...op, seq } : null)];
      return before && after && [...new Set([...before.keys(), ...after.keys()])].map((column) => ({ column, before: before.get(column), after: after.get(column) }));
    };
    return { text: `${action} ${quoteName((now ?? was).name)} (${id})`, columns };
  }

  /** @param {number} seq @param {Op} op @param {Version | null} previous @param {string} kind @param {string} name */
  async #definition(seq, op, previous, kind, name) {
    const action = op.op === 'delete' ? 'DROP' : previous ? 'ALTER' : 'CREATE';
    if (kind !== 'TABLE') return `${action} ${kind} ${quoteName(name)}`;
    // A table keeps its number when it is renamed. The old name is deleted, and the new one is put.
    const [before, after] = [await this.tables(seq - 1), await this.tables(seq)];
    const stem = [...(op.op === 'put' ? after : before).values()].find((table) => table.name === name)?.stem ?? '';
    const [was, now] = [before.get(stem), after.get(stem)];
    if (was && now && onlyReserves(was, now)) return `Reserved a number for a new index of ${quoteName(name)}`;
    if (was && now && was.name !== now.name) return `RENAME TABLE ${quoteName(was.name)} TO ${quoteName(now.name)}`;
    if (now && !was && previous && now.earlier) return `ALTER TABLE ${quoteName(name)} (truncated or rewritten)`;
    return `${now && !was ? 'CREATE' : action} TABLE ${quoteName(name)}`;
  }

  /**
   * The values of a row by column: none without a version, and null if the row is too large, malformed or erased.
   * @param {Table} table
   * @param {Version | null} version
   * @returns {Promise<Map<string, string> | null>}
   */
  async #row(table, version) {
    if (!version) return new Map();
    if (version.size > largestRow) return null;
    const bytes = await this.#vault.sqlValue(version);
    const values = bytes && orNull(() => readRow(table, rawOf(bytes), rawOf(version.key)));
    return values && new Map(table.columns.map((column, i) => [column.name, literal(column, values[i])]));
  }
}
