// A list of the documents that the server reports with one status.
import { isEventBatch } from './counts.js';
import { nameList } from './manage.js';
import { button } from './page.js';
import { fill, h, keyLink, number, quiet, table } from './show.js';
import { saidPage } from './versions.js';

/** @typedef {import('./status.js').Status} Status */

const shownRows = 25;
const sortedRows = 1000; // read for one click if the list is sorted, because the server walks in the order of names
const mostRequests = 10; // for one click: the server walks all documents

/**
 * @param {HTMLElement | null} element
 * @param {{ label: string, search: import('./parameters.js').Query, heads: string[], cells: (status: Status) => unknown[], rank?: (status: Status) => number }} list
 *   The document with the lowest `rank` comes first.
 */
export async function listByStatus(element, { label, search, heads, cells, rank }) {
  /** @type {import('./versions.js').SaidVersion[]} */
  const found = [];
  /** @type {Set<string>} */
  const streams = new Set();
  /** @type {string | undefined} */
  let cursor;
  let [shown, ended] = [0, false];
  const read = async () => {
    const target = rank ? found.length + sortedRows : shown + shownRows;
    for (let requests = 0; !ended && found.length < target && requests < mostRequests; requests++) {
      const page = await saidPage({ ...search, history: true, cursor, limit: target - found.length });
      for (const version of page.versions) {
        if (isEventBatch(version)) streams.add(new TextDecoder().decode(version.key).split('/')[1]);
        else found.push(version);
      }
      ({ cursor } = page);
      ended = !cursor;
    }
  };
  const more = async () => {
    await read();
    shown = Math.min(shown + shownRows, found.length);
    if (rank) found.sort((a, b) => rank(a.status ?? {}) - rank(b.status ?? {}));
    const rows = found.slice(0, shown).map(({ key, seq, n, newest, status = {} }) => [[keyLink(key, newest ? undefined : seq), !newest && quiet(` version ${number(n)}`)], ...cells(status)]);
    fill(element, (ended || rows.length > 0) && table(label, ['Document', ...heads], rows),
      streams.size > 0 && h('p', {}, 'The same applies to events of these streams: ', nameList([...streams]), '.'),
      (!ended || shown < found.length) && h('p', {}, button('More', resume), !ended && quiet(`Not all documents have been searched yet${rank ? ', so some with earlier dates may be missing' : ''}.`)));
  };
  const resume = async () => {
    await more();
    /** @type {HTMLElement | null | undefined} */ (element?.querySelector('p > button') ?? element?.firstChild)?.focus();
  };
  fill(element, h('p', { class: 'empty' }, 'Searching…'));
  await more().catch((error) => {
    fill(element);
    throw error;
  });
}
