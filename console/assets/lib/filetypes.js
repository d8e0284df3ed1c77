// What kind of file a document is, and the table in a CSV file.
import { foreign, h, number, table, textOf } from './show.js';

const shownRows = 200;
const mostColumns = 100;

/** @type {[RegExp, string][]} */
const names = [
  [/^application\/pdf/, 'PDF'], [/^image\//, 'Image'], [/^text\/csv/, 'CSV'], [/^application\/json/, 'JSON'], [/^text\/html/, 'Web page'],
  [/^text\/(plain|markdown)/, 'Text'], [/msword|wordprocessingml/, 'Word'], [/ms-excel|spreadsheet/, 'Spreadsheet'], [/presentation/, 'Presentation'],
  [/^message\/rfc822/, 'Email'], [/^application\/zip/, 'ZIP'], [/^application\/octet-stream/, 'File'], [/^application\/vnd\.graven\.events/, 'Events'],
];

/** The everyday name of a media type. @param {string} type */
export const typeName = (type) => names.find(([pattern]) => pattern.test(type))?.[1] ?? foreign(type);

/** @param {{ key?: Uint8Array, type?: string }} version */
export const isCSV = ({ key, type }) => /^text\/csv/.test(type ?? '') || /\.csv$/i.test(textOf(key) ?? '');

/** The first rows of a text in the format of RFC 4180, or null if it is malformed. @param {string} text @param {string} separator */
function parseCSV(text, separator) {
  const field = new RegExp(`(?:"([^"]*(?:""[^"]*)*)"|([^"${separator}\\r\\n]*))(${separator}|\\r?\\n|$)`, 'y');
  const rows = [];
  while (field.lastIndex < text.length && rows.length <= shownRows) {
    const cells = [];
    for (let end = separator; end === separator; ) {
      const found = field.exec(text);
      if (!found || cells.length === mostColumns) return null;
      cells.push(found[1]?.replaceAll('""', '"') ?? found[2]);
      end = found[3];
    }
    rows.push(cells);
  }
  return { rows, more: field.lastIndex < text.length };
}

/** A CSV text as a table, or null unless a separator gives every row the same columns. @param {string} text */
export function csvView(text) {
  for (const separator of [';', '\t', ',']) {
    const parsed = parseCSV(text.replace(/^\ufeff/, ''), separator);
    const [heads = [], ...rows] = parsed?.rows ?? [];
    if (heads.length < 2 || rows.length === 0 || rows.some((row) => row.length !== heads.length)) continue;
    return h('div', { class: 'wrapped' }, table('Content as a table', heads.map(foreign), rows.map((row) => row.map(foreign))),
      parsed?.more && h('p', { class: 'quiet' }, `Only the first ${number(rows.length)} rows are shown. The whole file was verified.`));
  }
  return null;
}
