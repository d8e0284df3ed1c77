// What kind of file a document is, and the table in a CSV file.
import { foreign, h, hides, number, table, textOf } from './show.js';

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

/** @type {[RegExp, string][]} */
const extensions = [
  [/\.pdf$/i, 'PDF'], [/\.(png|jpe?g|gif|webp|tiff?|heic)$/i, 'Image'], [/\.csv$/i, 'CSV'], [/\.json$/i, 'JSON'], [/\.html?$/i, 'Web page'], [/\.(txt|md|log)$/i, 'Text'],
  [/\.docx?$/i, 'Word'], [/\.(xlsx?|ods)$/i, 'Spreadsheet'], [/\.(pptx?|odp)$/i, 'Presentation'], [/\.(eml|msg)$/i, 'Email'], [/\.zip$/i, 'ZIP'],
];

/** The kind of a document: by its media type, or by its name if it was stored without one. @param {{ key?: Uint8Array, type?: string }} version */
export const typeOf = ({ key, type }) => (type ? typeName(type) : extensions.find(([pattern]) => pattern.test(textOf(key) ?? ''))?.[1] ?? 'File');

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

/** A cell may have several lines. @param {string} text */
function cellView(text) {
  const plain = text.replace(/[\n\u00a0\u202f]/g, '');
  return plain === text || text.length > 2000 || hides(plain) ? foreign(text) : h('bdi', { class: 'foreign', dir: 'ltr' }, text);
}

/** A CSV text as a table, or null unless a separator gives every row the same columns. @param {string} text */
export function csvView(text) {
  for (const separator of [';', '\t', ',']) {
    const parsed = parseCSV(text, separator);
    const [heads = [], ...rows] = parsed?.rows ?? [];
    if (heads.length < 2 || rows.length === 0 || rows.some((row) => row.length !== heads.length)) continue;
    return h('div', { class: 'wrapped' }, table('Content as a table', heads.map(foreign), rows.map((row) => row.map(cellView))),
      parsed?.more && h('p', { class: 'quiet' }, `Only the first ${number(rows.length)} rows are shown. Save the file to see them all.`));
  }
  return null;
}
