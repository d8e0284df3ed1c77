import { ApiError } from './lib/api.js';
import { offerPackage } from './lib/auditpackage.js';
import { formatName, idOfValues, parseName, readCatalog, readValues, rowLink, rowName, rowsOf, sqlName } from './lib/catalog.js';
import { offerCSV } from './lib/csv.js';
import { baseName } from './lib/download.js';
import { element } from './lib/element.js';
import { join } from './lib/keybytes.js';
import { action, growing, proofFile, query, queryNumber, start } from './lib/page.js';
import { pageBounds, pageLinks } from './lib/paging.js';
import { positionOf } from './lib/position.js';
import { Selection, choiceParameters, isChosen, offerFilter, readChoice, sortLink } from './lib/rowfilter.js';
import { $, fill, foreign, formatKey, h, link, number, quiet, recordLink, table as tableOf, utf8, word } from './lib/show.js';
import { slider } from './lib/slider.js';
import { Snapshot } from './lib/snapshot.js';
import { SQLBox, queryFragment } from './lib/sqlbox.js';
import { provenListing, selectedListing } from './lib/tablecsv.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/catalog.js').Catalog} Catalog */
/** @typedef {import('./lib/catalog.js').Table} Table */
/** @typedef {import('./lib/rowfilter.js').Choice} Choice */
/** @typedef {{ heading: unknown, range: unknown, pager?: unknown, rows?: unknown, proof?: unknown, listing?: () => import('./lib/csv.js').Listing }} View */

const shownRows = 50;

/** @param {Catalog} catalog @param {string} name @param {number | undefined} at */
const selectAll = (catalog, name, at) => `SELECT * FROM ${sqlName(catalog, name)}${at ? ` AS OF SYSTEM TIME ${at}` : ''} LIMIT 100`;

/** @param {Table} table @param {number | undefined} at */
const tableLink = ({ name }, at) => link('tables', { table: formatName(name), at }, foreign(name));

/** @param {Catalog} catalog @param {string | undefined} chosen @param {number | undefined} at */
function menu(catalog, chosen, at) {
  const all = link('tables', { at }, 'All tables');
  const tables = catalog.tables.map((table) => tableLink(table, at));
  (chosen === undefined ? all : tables[catalog.tables.findIndex((table) => table.name === chosen)])?.setAttribute('aria-current', 'true');
  const views = catalog.views.map((name) => h('a', { href: queryFragment(selectAll(catalog, name, at)) }, foreign(name)));
  return [all, tables, views.length > 0 && [h('h2', {}, 'Views'), views]];
}

/** @param {Snapshot} snapshot @param {Catalog} catalog @param {number | undefined} at @returns {Promise<View>} */
async function allTables(snapshot, { tables, unreadable }, at) {
  async function* lines() {
    for (const table of tables) {
      const count = await snapshot.count(rowsOf(table));
      yield [[tableLink(table, at), table.encrypted && quiet(' encrypted')], count === null ? quiet('not counted') : number(count), foreign(table.columns.map((c) => c.name).join(', ')), recordLink(table.version.seq)];
    }
  }
  const rows = h('div', {});
  if (tables.length > 0) await growing(rows, 'Tables', ['Table', 'Rows', 'Columns', 'Defined in record'], lines(), 25);
  return {
    heading: 'All tables',
    range: tables.length + unreadable.length > 0 ? `✓ Verified: these are all tables as of record ${number(snapshot.at)}.` : `The proof shows that this vault has no tables as of record ${number(snapshot.at)}.`,
    rows: [rows, unreadable.map((name) => h('p', { class: 'problem' }, 'The definition of the table ', foreign(name), ' cannot be read here.'))],
  };
}

/** @param {string | null} value */
const valueCell = (value) => h('td', {}, value === null ? h('i', { class: 'quiet' }, 'NULL') : foreign(value));

/** @param {Table} table @param {Element[]} rows @param {Choice} choice @param {number | undefined} at */
function rowTable(table, rows, choice, at) {
  const heads = table.columns.map((c, i) => [sortLink(table, c, choice, at), h('small', {}, foreign(c.enum ?? c.domain ?? c.type), table.places.includes(i) && ', key')]);
  return tableOf('Rows', ['History', ...heads], rows.length > 0 ? rows : [h('tr', {}, h('td', { colspan: heads.length + 1, class: 'quiet' }, 'No rows.'))]);
}

/** @param {Snapshot} snapshot @param {Catalog} catalog @param {Table} table @param {Choice} choice @param {number | undefined} at @returns {Promise<View>} */
async function chosenRows(snapshot, catalog, table, choice, at) {
  const skip = queryNumber('skip') ?? 0;
  const selection = new Selection(snapshot, catalog, table, choice);
  const [{ rows, erased }, count] = await Promise.all([selection.rows(skip, shownRows), selection.count()]);
  const lines = rows.map((values) => {
    const id = table.places.length > 0 && idOfValues(table, table.places.map((i) => values[i] ?? ''));
    return h('tr', {}, h('td', {}, id && rowLink(table, id, at, 'Verify')), values.map(valueCell));
  });
  /** @param {string} text @param {number} to */
  const page = (text, to) => link('tables', { ...choiceParameters(table, choice, at), skip: to > 0 ? to : '' }, text);
  return {
    heading: foreign(table.name),
    range: [rows.length < count && rows.length > 0 && `Rows ${number(skip + 1)} to ${number(skip + rows.length)} of `, `${number(count)} ${count === 1 ? 'row' : 'rows'} as of record ${number(snapshot.at)}. The server filters and sorts, so this result is `, word(), '.'],
    pager: [skip > 0 && [page('First', 0), page('Previous', skip - shownRows)], skip + shownRows < count && page('Next', skip + shownRows)],
    rows: [erased.map((notice) => h('p', {}, foreign(notice))), h('div', { class: 'said' }, rowTable(table, lines, choice, at))],
    listing: () => selectedListing(table, selection),
  };
}

/** A filter that fails leaves the page usable, so that the viewer can remove it. @param {Table} table @param {unknown} error @returns {View} */
function failedChoice(table, error) {
  if (!(error instanceof Error) || (error instanceof ApiError && error.code === 'unauthenticated')) throw error;
  return { heading: foreign(table.name), range: '', rows: h('p', { class: 'problem', role: 'alert' }, 'The table cannot be filtered or sorted in this way. ', foreign(error.message)) };
}

/** @param {Snapshot} snapshot @param {Table} table @param {Choice} choice @param {number | undefined} at @returns {Promise<View>} */
async function tableRows(snapshot, table, choice, at) {
  const { from, to, reverse } = pageBounds();
  const range = { ...rowsOf(table), from: from && join(table.prefix, from), to: to && join(table.prefix, to), reverse, limit: shownRows };
  const [{ entries, rest, file }, count] = await Promise.all([snapshot.list(range, true), snapshot.count(rowsOf(table))]);
  const rows = await Promise.all((reverse ? entries.reverse() : entries).map(async (entry) => {
    const id = entry.key.subarray(table.prefix.length);
    const row = await readValues(snapshot.vault, table, entry);
    const cells = 'why' in row ? h('td', { colspan: table.columns.length }, foreign(rowName(table, id)), ' ', row.why) : row.values.map(valueCell);
    return h('tr', {}, h('td', {}, rowLink(table, id, at, entry.n === 1 ? '1 version' : `${number(entry.n)} versions`)), cells);
  }));
  const name = formatName(table.name);
  return {
    heading: foreign(table.name),
    range: `✓ Verified: ${number(rows.length)}${count === null ? '' : ` of ${number(count)}`} rows as of record ${number(snapshot.at)}. None is omitted from this page.`,
    pager: [pageLinks('tables', { table: name, at }, rest?.subarray(table.prefix.length)), link('compare', { table: name, from: at }, at ? 'Changes since then' : 'Recent changes')],
    rows: rowTable(table, rows, choice, at),
    proof: snapshot.signed && proofFile({ file }),
    listing: () => provenListing(snapshot, table),
  };
}

/** Offers to jump to a value of the first column of the primary key. @param {Table | undefined} table @param {number | undefined} at */
function offerSeek(table, at) {
  const form = element('seek', HTMLFormElement);
  const column = table?.columns[table.places[0]];
  form.hidden = !column;
  if (!table || !column) return;
  fill($('seek-label'), 'Start at ', foreign(column.name));
  form.onsubmit = action(() => {
    const { value } = element('seek-value', HTMLInputElement);
    const id = idOfValues(table, [value]);
    if (!id) throw new Error(`"${value}" is not a value of the type ${column.type}.`);
    link('tables', { table: formatName(table.name), from: formatKey(id), at }).click();
  });
}

start(async () => {
  const vault = await openVault();
  const [chosen, choice] = [parseName(query.table), readChoice()];
  /** @param {string} position */
  const moveTo = async (position) => {
    await vault.update();
    await (await ready)((await positionOf(vault, position)) ?? vault.size - 1);
  };
  const box = new SQLBox(vault, () => moveTo('now'));
  element('form', HTMLFormElement).onsubmit = action(() => moveTo(element('position', HTMLInputElement).value));
  const ready = slider(vault, 'change', async (/** @type {number | undefined} */ at) => {
    const snapshot = await Snapshot.open(vault, at);
    const catalog = await readCatalog(snapshot);
    const table = catalog.tables.find(({ name }) => name === chosen);
    /** @type {View} */
    let view;
    if (table && isChosen(choice)) view = await chosenRows(snapshot, catalog, table, choice, at).catch((error) => failedChoice(table, error));
    else if (table) view = await tableRows(snapshot, table, choice, at);
    else if (chosen === undefined || catalog.unreadable.includes(chosen)) view = await allTables(snapshot, catalog, at);
    else view = { heading: foreign(chosen), range: `The proof shows that there is no table of this name as of record ${number(snapshot.at)}.` };
    return () => {
      const example = table ?? catalog.tables[0];
      box.suggest(example ? selectAll(catalog, example.name, at) : '');
      fill($('tables'), menu(catalog, chosen, at));
      fill($('heading'), view.heading);
      fill($('range'), view.range);
      fill($('pager'), view.pager);
      fill($('rows'), view.rows);
      fill($('proof'), view.proof);
      offerSeek(isChosen(choice) ? undefined : table, at);
      offerFilter(table, choice, at);
      offerCSV(view.listing);
      offerPackage(table && {
        name: baseName(utf8(table.name)) || 'table',
        selection: { table: table.name, seq: at && snapshot.at },
        contents: () => ['every version of all rows of the table ', foreign(table.name), isChosen(choice) && ', whatever the filter'],
      });
    };
  });
  await Promise.all([ready, box.followURL()]);
});
