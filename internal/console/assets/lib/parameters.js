// Parameters of the server's routes, and of the forms that lead to them.
import { element } from './element.js';
import { hex } from './show.js';

/** @typedef {Record<string, string | number | boolean | Uint8Array | undefined>} Query */

/** A query string. Keys are bytes, which need not be UTF-8. Empty and false values are left out. @param {Query} parameters */
export function queryString(parameters) {
  /** @param {Query[string]} value */
  const escaped = (value) => (value instanceof Uint8Array ? Array.from(value, (byte) => `%${hex(byte)}`).join('') : value && encodeURIComponent(value));
  return Object.entries(parameters).flatMap(([name, value]) => (escaped(value) ? `${name}=${escaped(value)}` : [])).join('&');
}

/** The parameters `from` and `before` for whole days in UTC, from the first to the last. Either may be empty. */
export function dayRange(first = '', last = '') {
  /** @param {string} day @param {number} later */
  const start = (day, later) => {
    const date = new Date(`${day}T00:00:00Z`);
    if (!/^[1-8]\d{3}-\d\d-\d\d$/.test(day) || !date.toJSON()?.startsWith(day)) throw new Error(`"${day}" is not a valid date. Enter one such as 2026-03-01.`);
    return new Date(date.getTime() + later * 86_400_000).toISOString();
  };
  const range = { from: first && start(first, 0), before: last && start(last, 1) };
  if (first && last && last < first) throw new Error(`The last day, ${last}, is before the first day, ${first}.`);
  return range;
}

/** Returns whether a checkbox of the URL's question is on. A change submits its form. @param {string} id */
export function switchOf(id) {
  const box = element(id, HTMLInputElement);
  box.onchange = () => box.form?.requestSubmit();
  return box.checked;
}
