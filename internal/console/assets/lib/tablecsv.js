// The rows of a table, for a CSV file.
import { kindOfColumn } from '../../verifier/check/cells.js';
import { refusedFor } from './api.js';
import { readValues, rowsOf } from './catalog.js';
import { baseName } from './download.js';
import { foreign, h, number, utf8 } from './show.js';

/** @typedef {import('./catalog.js').Table} Table */
/** @typedef {import('./csv.js').Listing} Listing */

const provenRows = 500; // in one proof; the vault keeps the values of 2,000
const selectedRows = 50_000; // in one request; the server sorts again for each

/** @param {Table} table */
function layout({ name, columns }) {
  const kinds = columns.map(({ type }) => kindOfColumn(type));
  return {
    name: baseName(utf8(name)) || 'table',
    heads: columns.map((column) => column.name),
    /** @param {(string | null)[]} values */
    cells: (values) => values.map((value, i) => {
      if (value === null || kinds[i] === 'text') return value;
      return kinds[i] === 'number' ? { number: value } : { typed: value };
    }),
  };
}

/** All rows, each verified. @param {import('./snapshot.js').Snapshot} snapshot @param {Table} table @returns {Listing} */
export function provenListing(snapshot, table) {
  const { name, heads, cells } = layout(table);
  let unread = 0;
  async function* pages() {
    let from;
    do {
      const { entries, rest } = await snapshot.list({ ...rowsOf(table), from, limit: provenRows }, true);
      const page = [];
      for (const entry of entries) {
        const row = await readValues(snapshot.vault, table, entry);
        if ('why' in row) unread++;
        else page.push(cells(row.values));
      }
      yield page;
      from = rest;
    } while (from);
  }
  const note = () => (unread === 0 ? 'None is omitted.'
    : h('p', { class: 'problem' }, `The file omits ${number(unread)} ${unread === 1 ? 'row that is' : 'rows that are'} erased or cannot be read here. The table gives the cause for each.`));
  return { name, heads, pages: pages(), proven: true, note };
}

/** All rows that the server selects. @param {Table} table @param {import('./rowfilter.js').Selection} selection @returns {Listing} */
export function selectedListing(table, selection) {
  const { name, heads, cells } = layout(table);
  /** @type {string[]} */
  let notices = [];
  async function* pages() {
    for (let offset = 0, limit = selectedRows, full = true; full;) {
      const page = await selection.rows(offset, limit).catch((error) => (limit > 1 && refusedFor(error, 'result-too-large') ? null : Promise.reject(error)));
      if (page) {
        [offset, full, notices] = [offset + limit, page.rows.length === limit, page.erased];
        yield page.rows.map(cells);
      } else limit = Math.ceil(limit / 4); // the server bounds the bytes of a result
    }
  }
  return { name, heads, pages: pages(), proven: false, note: () => notices.map((notice) => h('p', { class: 'problem' }, foreign(notice))) };
}
