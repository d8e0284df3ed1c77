// A list of the documents that the server reports with one status.
import { button } from './page.js';
import { fill, h, keyLink, number, quiet, table } from './show.js';
import { saidPage } from './versions.js';

/** @typedef {import('./status.js').Status} Status */

const shownRows = 25;
const mostRequests = 10; // for one click: the server walks all documents

/**
 * @param {HTMLElement | null} element
 * @param {{ label: string, search: import('./parameters.js').Query, heads: string[], cells: (status: Status) => unknown[] }} list
 */
export async function listByStatus(element, { label, search, heads, cells }) {
  /** @type {unknown[][]} */
  const rows = [];
  /** @type {string | undefined} */
  let cursor;
  const more = async () => {
    const target = rows.length + shownRows;
    let requests = 0;
    do {
      const page = await saidPage({ ...search, history: true, cursor, limit: target - rows.length });
      for (const { key, seq, n, newest, status = {} } of page.versions) {
        rows.push([[keyLink(key, newest ? undefined : seq), !newest && quiet(` version ${number(n)}`)], ...cells(status)]);
      }
      ({ cursor } = page);
    } while (cursor && rows.length < target && ++requests < mostRequests);
    const undecided = cursor && rows.length === 0;
    fill(element, !undecided && table(label, ['Document', ...heads], rows),
      cursor && h('p', {}, button('More', resume), quiet('Not all documents have been searched yet.')));
  };
  /** @param {{ target: HTMLButtonElement }} event */
  const resume = async ({ target }) => {
    target.disabled = true;
    await more().finally(() => (target.disabled = false));
    /** @type {HTMLElement | null | undefined} */ (element?.querySelector('p > button') ?? element?.firstChild)?.focus();
  };
  fill(element, h('p', { class: 'empty' }, 'Searching…'));
  await more().catch((error) => {
    fill(element);
    throw error;
  });
}
