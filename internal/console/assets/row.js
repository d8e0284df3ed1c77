import { authorView } from './lib/author.js';
import { formatName, parseName, readCatalog, readDefinition, readValues, rowName, rowPrefix } from './lib/catalog.js';
import { rowChange } from './lib/columns.js';
import { join } from './lib/keybytes.js';
import { growing, query, start } from './lib/page.js';
import { $, fill, foreign, formatKey, h, link, number, parseKey, quiet, recordLink, time, utf8, visible } from './lib/show.js';
import { slider } from './lib/slider.js';
import { Snapshot, sqlSpace } from './lib/snapshot.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/catalog.js').Table} Table */
/** @typedef {import('./lib/snapshot.js').Vault} Vault */
/** @typedef {import('./lib/snapshot.js').Version} Version */

const shownCharacters = 32_000;

/**
 * A version's values, with the columns that the table had after a record.
 * @param {Vault} vault @param {Table} latest @param {Version | undefined} version @param {number} at
 */
async function valuesThen(vault, latest, version, at) {
  if (!version?.live) return null;
  /** @param {Table | null} table */
  const isIt = (table) => table?.numbers[0] === latest.numbers[0] && table.prefix.every((byte, i) => version.key[i] === byte);
  /** @type {Table | null} */
  let table = latest;
  if (at < latest.version.seq) {
    const definition = await vault.sqlVersion(latest.version.key, at);
    table = definition && (await readDefinition(vault, definition));
    // The table may have had another name. A large transaction writes its rows before their definition.
    if (!isIt(table)) table = (await readCatalog(await Snapshot.open(vault, at))).tables.find(isIt) ?? null;
  }
  table ??= { ...latest, stem: new TextDecoder().decode(version.key).split(' ', 2).join(' ') };
  return { table, row: await readValues(vault, table, version) };
}

/** @param {Snapshot} snapshot @param {Table} table @param {Uint8Array} id */
async function* history({ vault, at }, table, id) {
  /** @param {number} seq */
  const tableBefore = (seq) => seq > 2 && link('tables', { table: formatName(table.name), at: seq - 1 }, 'Before this change');
  // TRUNCATE and a rewrite of all rows give the table a new number, and leave the earlier versions under the old one.
  for (const tableNumber of table.numbers.toReversed()) {
    const key = join(rowPrefix(tableNumber), id);
    /** @type {Version | undefined} */
    let version = await vault.sqlPast(key, at);
    if (version && tableNumber !== table.numbers.at(-1)) yield h('tr', {}, h('td', { colspan: 6, class: 'quiet' }, 'The table was truncated or rewritten after the following versions.'));
    while (version) {
      /** @type {Version | undefined} */
      const previous = version.n > 1 ? await vault.sqlPast(key, version.seq - 1) : undefined;
      const [before, after, { record }] = await Promise.all([valuesThen(vault, table, previous, version.seq - 1), valuesThen(vault, table, version, version.seq), vault.record(version.seq)]);
      yield [recordLink(version.seq), time(record.time), await authorView(vault, record), after ? (before ? 'update' : 'insert') : 'delete', tableBefore(version.seq), rowChange(before, after)];
      version = previous;
    }
  }
}

/** @param {Snapshot} snapshot @param {Table} table @param {Uint8Array} id */
async function valuesView(snapshot, table, id) {
  const version = await snapshot.get(sqlSpace, join(table.prefix, id));
  if (!version) return h('p', {}, `The proof shows that the table has no such row as of record ${number(snapshot.at)}.`);
  const row = await readValues(snapshot.vault, table, version);
  if ('why' in row) return h('p', {}, row.why);
  /** @param {string | null} value */
  const whole = (value) => (value === null ? h('i', { class: 'quiet' }, 'NULL') : [
    h('bdi', { class: 'foreign', dir: 'ltr' }, visible(value.slice(0, shownCharacters), '\n\t')), value.length > shownCharacters && quiet(` (the first ${number(shownCharacters)} of ${number(value.length)} characters)`)]);
  return h('dl', { class: 'card' }, table.columns.map((column, i) => [h('dt', {}, foreign(column.name)), h('dd', {}, whole(row.values[i]))]));
}

start(async () => {
  const name = parseName(query.table);
  if (name === undefined) throw new Error('No row is selected. Choose one on the Tables page.');
  const id = join(parseKey(query.id ?? ''), utf8(' ')); // an empty bytea has an empty id
  const vault = await openVault();
  await slider(vault, 'change', async (/** @type {number | undefined} */ at) => {
    const snapshot = await Snapshot.open(vault, at);
    const table = (await readCatalog(snapshot)).tables.find((t) => t.name === name);
    const versions = h('div', {});
    const [values] = await Promise.all([
      table ? valuesView(snapshot, table, id) : h('p', {}, `The proof shows that there is no table of this name as of record ${number(snapshot.at)}.`),
      growing(versions, 'History', ['Record', 'Time', 'Actor', 'Change', 'Table', 'Columns'], table ? history(snapshot, table, id) : [].values()),
    ]);
    return () => {
      fill($('subject'), foreign(name), table && [' ', quiet(foreign(rowName(table, id)))]);
      fill($('pager'), link('tables', { table: formatName(name), from: formatKey(id), at }, 'Show in the table'));
      fill($('values'), values);
      fill($('history'), versions);
    };
  });
});
