// CSV for a spreadsheet, with cells as in an audit package. A byte order mark in front tells Excel that it is UTF-8.
import { cell as spell } from '../../verifier/check/cells.js';
import { save } from './download.js';
import { element } from './element.js';
import { oneAtATime } from './page.js';
import { $, fill, foreign, formatKey, number, textOf, word } from './show.js';

/** @typedef {string | null | { number: string | number } | { typed: string }} Cell A string stays text. Null is an empty field, and the empty string is "". */
/**
 * @typedef {object} Listing
 * @property {string} name Of the file, without its extension.
 * @property {string[]} heads
 * @property {AsyncIterable<Cell[][]>} pages
 * @property {boolean} proven
 * @property {() => unknown} [note] What else the viewer must know, once all pages are read.
 */

/** A key as text, or else as b64:… @param {Uint8Array} key @returns {string} */
export const keyCell = (key) => (textOf(key)?.startsWith('b64:') === false ? String(textOf(key)) : formatKey(key));

/** A time of RFC 3339 in UTC, in a form that a spreadsheet reads as a time. @param {string} time */
export const timeCell = (time) => ({ typed: time.slice(0, 19).replace('T', ' ') });

/** @param {Cell} cell */
function field(cell) {
  if (cell === null) return '';
  if (typeof cell === 'string') return spell(cell, 'text');
  return 'number' in cell ? spell(String(cell.number), 'number') : spell(cell.typed, 'typed');
}

/** @param {Cell[]} cells */
const line = (cells) => `${cells.map(field).join(',') || '""'}\r\n`;

/** @param {Listing} listing */
async function saveCSV({ name, heads, pages, proven, note }) {
  const parts = [new Blob(['\ufeff', line(heads)])];
  let rows = 0;
  fill($('saved'), 'Reading…');
  for await (const page of pages) {
    parts.push(new Blob([page.map(line).join('')]));
    fill($('saved'), `Read ${number((rows += page.length))} rows so far…`);
  }
  save(`${name}.csv`, parts);
  fill($('saved'), 'Saved ', foreign(`${name}.csv`), ` with ${number(rows)} ${rows === 1 ? 'row' : 'rows'}. `,
    proven ? '✓ This browser verified each of them. ' : ['This is the server\'s report, which is ', word(), '. '], note?.());
}

/** Makes the button "Download CSV" save a listing, or hides it. @param {(() => Listing) | undefined} listing */
export function offerCSV(listing) {
  const button = element('csv', HTMLButtonElement);
  button.hidden = !listing;
  button.onclick = oneAtATime(async () => {
    try {
      if (listing) await saveCSV(listing());
    } catch (error) {
      fill($('saved'), 'Nothing was saved.');
      throw error;
    }
  });
}
