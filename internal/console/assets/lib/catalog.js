// The tables of a vault and their rows, decoded from proven keys and values (docs/format.md §19). No SQL runs for this.
import { bytesOf, rawOf } from '../../verifier/bytes.js';
import { hasWebCrypto } from '../../verifier/encrypted.js';
import { readRow, readTable, spell } from '../../verifier/table.js';
import { lostText, shredOf, writeOffOf } from './erased.js';
import { join } from './keybytes.js';
import { formatKey, link, parseKey, quiet, recordLink, textOf, utf8, word } from './show.js';
import { sqlSpace } from './snapshot.js';
import { orNull } from './sql.js';
import { keyText, primaryKey, quoteName } from './sqlkey.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {import('./snapshot.js').Version} Version */
/** @typedef {{ column: number, name: string, member: string, type: string, enum?: string, domain?: string, comment?: string }} Column */
/**
 * @typedef {object} Table
 * @property {string} name With its schema, unless that is public.
 * @property {Column[]} columns
 * @property {number[]} places Which columns are the primary key.
 * @property {string} stem
 * @property {Uint8Array} prefix The start of its rows' keys. The rest of such a key is the row's id.
 * @property {number[]} numbers All that it has had, the oldest first. The first is its identity.
 * @property {boolean} encrypted
 * @property {Version} version Of its definition.
 */
/** @typedef {{ tables: Table[], views: string[], schemas: string[], unreadable: string[] }} Catalog */
/** @typedef {{ values: (string | null)[] } | { why: Node }} Row Its values, or why they cannot be shown. */

const largestDocument = 1e6;

/** @param {number} number */
export const rowPrefix = (number) => utf8(`${spell('integer', String(number))} a0 `);

/** @param {Table} table */
export const rowsOf = ({ prefix }) => ({ space: sqlSpace, prefix });

/** A name for a URL parameter, and the name that a parameter means. @param {string} name */
export const formatName = (name) => formatKey(utf8(name));
/** @param {string | undefined} parameter */
export const parseName = (parameter) => (parameter ? (textOf(parseKey(parameter)) ?? parameter) : undefined);

/**
 * A table's definition, or null if it is malformed.
 * @param {Vault} vault @param {Version} version
 * @returns {Promise<Table | null>}
 */
export async function readDefinition(vault, version) {
  const bytes = version.size <= largestDocument && (await vault.sqlValue(version));
  return orNull(() => {
    const { table, earlier = [], class: encrypted } = JSON.parse(textOf(bytes) ?? '');
    return { ...readTable(rawOf(bytes)), prefix: rowPrefix(table), numbers: [...earlier, table], encrypted: Boolean(encrypted), version };
  });
}

/** @param {import('./snapshot.js').Snapshot} snapshot @returns {Promise<Catalog>} */
export async function readCatalog(snapshot) {
  /** @type {Catalog} */
  const catalog = { tables: [], views: [], schemas: [], unreadable: [] };
  /** @type {Uint8Array | undefined} */
  let from;
  do {
    const page = await snapshot.list({ space: sqlSpace, prefix: utf8('/'), from, limit: 200 }, true);
    for (const entry of page.entries) {
      const [, kind, spelled = ''] = /^\/(\w+)(?: ([^ ]+) )?$/.exec(textOf(entry.key) ?? '') ?? [];
      if (kind === 'catalog') {
        const { v } = JSON.parse(textOf(await snapshot.vault.sqlValue(entry)) ?? '');
        if (![1, 2, 3, 4].includes(v)) throw new Error(`The tables are stored in format version ${v}, which this console cannot read. Upgrade the server.`);
      }
      if (kind === 'view') catalog.views.push(keyText(spelled));
      if (kind === 'schema') catalog.schemas.push(keyText(spelled));
      if (kind !== 'table') continue;
      const table = await readDefinition(snapshot.vault, entry);
      if (table) catalog.tables.push(table);
      else catalog.unreadable.push(keyText(spelled));
    }
    from = page.rest;
  } while (from);
  return catalog;
}

/**
 * A table or view as a statement names it. Names are always quoted, because any may be a keyword.
 * @param {Catalog} catalog @param {string} name
 * @param {string} [otherwise] The schema to write if the name has none.
 */
export function sqlName({ schemas }, name, otherwise) {
  const dot = name.indexOf('.');
  const parts = dot > 0 && schemas.includes(name.slice(0, dot)) ? [name.slice(0, dot), name.slice(dot + 1)] : [otherwise ?? [], name].flat();
  return parts.map(quoted).join('.');
}

/** @param {string} name */
export const quoted = (name) => `"${name.replaceAll('"', '""')}"`;

/**
 * The start of the id of the rows whose primary key begins with these values, or null if one does not fit its type.
 * @param {Table} table @param {string[]} values
 * @returns {Uint8Array | null}
 */
export function idOfValues({ columns, places }, values) {
  const parts = values.map((value, i) => orNull(() => spell(columns[places[i]].type.replace(/\([^()]*\)/, ''), value)));
  return parts.includes(null) ? null : bytesOf(`${parts.join(' ')} `);
}

/** A row's primary key as text, such as id=7. @param {Table} table @param {Uint8Array} id */
export const rowName = (table, id) => primaryKey(table, textOf(join(table.prefix, id)) ?? '') ?? `${table.places.map((i) => quoteName(table.columns[i].name))}: ${textOf(id)?.trim()}`;

/** @param {Table} table @param {Uint8Array} id @param {number | undefined} at @param {unknown} text */
export const rowLink = (table, id, at, text) => link('row', { table: formatName(table.name), id: formatKey(id.subarray(0, -1)), at }, text);

/** @param {Vault} vault @param {Table} table @param {Version} version @returns {Promise<Row>} */
export async function readValues(vault, table, version) {
  if (version.size > largestDocument) return { why: quiet('This row is too large to verify here. Use the command graven sql.') };
  const bytes = await vault.sqlValue(version);
  if (bytes) {
    const values = orNull(() => readRow(table, rawOf(bytes), rawOf(version.key)));
    return values ? { values } : { why: quiet('This row is malformed. Check the table with graven_check.') };
  }
  const shred = await shredOf(vault, version);
  if (shred) return { why: quiet('Erased by record ', recordLink(shred.seq), '.') };
  const lost = hasWebCrypto() && (await writeOffOf(vault, version));
  if (lost) return { why: quiet(lostText(lost)) };
  return { why: hasWebCrypto() ? quiet('Encrypted, and the server did not send it. Its key may be missing: ', word()) : quiet('Encrypted. Verifying it requires HTTPS or localhost.') };
}
