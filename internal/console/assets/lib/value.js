// Values, and what differs between two. Bytes are never shown as markup. They are verified, unless the version is `said`.
import { OVERHEAD, hasWebCrypto } from '../../verifier/encrypted.js';
import { fileName } from './download.js';
import { erasedView, provenErasure, shredOf } from './erased.js';
import { csvView, isCSV, typeName, typeOf } from './filetypes.js';
import { button, ifAllowed, saveButton } from './page.js';
import { code, codeLines, fill, h, hex, number, pre, quiet, size, textOf, visible, word } from './show.js';
import { describeForm, describeFormChange, readText } from './text.js';

const shownBytes = 32_000; // shown as text
const unaskedBytes = 8e6; // fetched when a document is opened
const mostBytes = 256e6; // held in a tab
const comparedBytes = 1e6;
const hexBytes = 256;
const briefLength = 200; // characters of a value in a cell of a table

// By its first bytes, not by what its writer has said. SVG and HTML can hold script, and are never among these.
const previews = [
  [/^%PDF-/, 'application/pdf'], [/^\x89PNG/, 'image/png'], [/^\xff\xd8\xff/, 'image/jpeg'], [/^GIF8/, 'image/gif'], [/^RIFF.{4}WEBP/s, 'image/webp'],
];

const previewType = (bytes) => previews.find(([magic]) => magic.test(String.fromCharCode(...bytes.subarray(0, 12))))?.[1];

/** JSON with a line for each member; null if it is none. Numbers and strings stay as they are written. */
function indented(text) {
  try {
    if (typeof JSON.parse(text) !== 'object') return null;
  } catch {
    return null;
  }
  let depth = 0;
  const line = () => `\n${'  '.repeat(Math.min(depth, 20))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[\s{}[\],:]/g, (token) => {
    if (token.length > 1) return token;
    if ('{['.includes(token)) depth++;
    if ('}]'.includes(token)) depth--;
    return '{[,'.includes(token) ? token + line() : '}]'.includes(token) ? line() + token : token === ':' ? ': ' : '';
  });
}

/** The text in a file, or null. A PDF may be all ASCII, and is still not for reading. */
const textIn = (bytes) => (previewType(bytes) ? null : readText(bytes.subarray(0, comparedBytes), bytes.length > comparedBytes));

const cutNote = (version, shown, bytes) => h('p', { class: 'quiet' }, `Only the first ${shown} are shown.`, !version.said && ` All ${size(bytes.length)} were verified.`);

/** No-break spaces are common in prose. A comparison of versions marks them. */
const textView = (version, bytes, text) => [
  h('pre', { tabindex: 0 }, visible(text.slice(0, shownBytes).toWellFormed(), '\n\t\u00a0\u202f')), text.length > shownBytes && cutNote(version, `${number(shownBytes)} characters`, bytes)];

const hexView = (version, bytes) => [
  pre(Array.from(bytes.subarray(0, hexBytes), (b, i) => hex(b) + (i % 16 === 15 ? '\n' : ' ')).join('')), bytes.length > hexBytes && cutNote(version, size(hexBytes), bytes)];

const previewed = new Map(); // for each place on the page, the address of the preview that is held in memory

/** A PDF or an image, or null if the browser cannot show it. */
function preview(bytes, place, label) {
  const type = previewType(bytes);
  if (!type || (type === 'application/pdf' && !navigator.pdfViewerEnabled)) return null; // a frame would start a download
  URL.revokeObjectURL(previewed.get(place));
  const src = URL.createObjectURL(new Blob([bytes], { type }));
  previewed.set(place, src);
  return type === 'application/pdf' ? h('iframe', { src: `${src}#toolbar=0&navpanes=0&view=FitH`, title: `${label} as a PDF` }) : h('img', { src, alt: `${label} as an image` });
}

const noPreview = (version) => h('p', { class: 'empty' }, `This file has no preview here. ${version.said ? 'Save' : 'It is verified: save'} it, and open it in its own program.`);

/** The bytes of a version as what they are, with a switch to their raw form. */
function contentView(version, bytes) {
  const read = textIn(bytes);
  const json = read && bytes.length <= shownBytes && indented(read.text);
  const render = () => {
    if (!read) return preview(bytes, 'content', 'The document') ?? noPreview(version);
    return json ? pre(json) : isCSV(version) && bytes.length <= comparedBytes && csvView(read.text);
  };
  const rendered = render();
  const rawView = () => {
    const source = read ?? readText(bytes.subarray(0, comparedBytes), bytes.length > comparedBytes); // a text may begin like a PDF
    return source ? textView(version, bytes, source.text) : hexView(version, bytes);
  };
  const body = h('div', {}, rendered || rawView());
  const raw = Object.assign(button('Raw', () => {
    const wasRaw = raw.ariaPressed === 'true';
    raw.ariaPressed = String(!wasRaw);
    fill(body, wasRaw ? rendered : rawView());
  }), { ariaPressed: 'false' });
  const textType = json ? 'application/json' : 'text/plain';
  const name = fileName(version, previewType(bytes) ?? (version.type || (read ? textType : '')));
  const form = read && describeForm(read);
  return [
    h('p', { class: 'actions' }, saveButton('Save', name, bytes), rendered && raw, quiet(size(bytes.length), version.enc && ', stored encrypted'), version.said && word()),
    body, form ? h('p', { class: 'quiet text-form' }, form, ' Save gives you the exact bytes.') : null];
}

/** The length of a version's plaintext. */
export const plainSize = (version) => (version.enc ? Math.max(0, version.size - OVERHEAD) : version.size);

/** An element that says why the value of an encrypted version cannot be shown, or null if it can be fetched. */
async function unreadable(vault, version, headline = 'Erased.') {
  const shred = await shredOf(vault, version);
  if (shred) return erasedView(shred, headline);
  return !version.enc || hasWebCrypto() ? null : h('p', { class: 'doubt' },
    'This value is encrypted. Verifying it requires WebCrypto, which browsers offer only over HTTPS and on localhost. Open the console that way, or use the command graven get.');
}

/** The bytes of a version, or an element that says which record erased them. */
const bytesOrErased = (vault, version, headline = 'Erased.') => (version.said ? vault.saidValue(version) : vault.value(version)).catch(async (error) => {
  if (!error.erased) throw error;
  const erasure = await ifAllowed(provenErasure(vault, version, error.erased)); // a grant for a prefix may not read that record
  return erasure ? erasedView(erasure, headline) : h('p', { class: 'card' }, h('strong', {}, headline), ` The server reports that record ${number(error.erased.seq)} erased this value: `, word());
});

/** An element with the value of a version. */
export async function valueView(vault, version) {
  const why = await unreadable(vault, version);
  if (why) return why;
  const view = h('div', {});
  const load = async () => {
    const bytes = await bytesOrErased(vault, version);
    fill(view, bytes instanceof Element ? bytes : contentView(version, bytes));
  };
  if (version.size <= unaskedBytes) await load();
  else if (version.size <= mostBytes) fill(view, h('p', {}, button(`Fetch and verify ${size(version.size)}`, load)));
  else fill(view, h('p', {}, `This value is too large for a browser (${size(version.size)}). Use the command graven get to fetch and verify it.`));
  return view;
}

const briefText = (text) => codeLines(text.length > briefLength ? `${text.slice(0, briefLength).toWellFormed()}…` : text);

/** The start of a version's value, for a cell of a table. `show` makes the element of a text, and `headline` begins the notice of an erasure. */
export async function briefView(vault, version, show = briefText, headline = 'Erased.') {
  const bytes = (await unreadable(vault, version, headline)) ?? (version.size <= shownBytes ? await bytesOrErased(vault, version, headline) : null);
  if (bytes instanceof Element) return bytes;
  if (!bytes?.length) return quiet(bytes ? 'empty' : `${size(plainSize(version))}, not fetched`);
  const type = previewType(bytes);
  if (type && version.key) return quiet(typeName(type), `, ${size(bytes.length)}`);
  const read = readText(bytes);
  const text = read && !read.lossy ? read.text : textOf(bytes);
  if (text === null) return [quiet(`${size(bytes.length)}, binary: `), code(Array.from(bytes.subarray(0, 16), hex).join(' ') + (bytes.length > 16 ? ' …' : ''))];
  return show(text);
}

/** The lines of both, each with '-', '+' or ' ': by a longest common subsequence, if that is cheap enough. */
function difference(a, b) {
  let start = 0;
  let end = 0;
  while (start < Math.min(a.length, b.length) && a[start] === b[start]) start++;
  while (start + end < Math.min(a.length, b.length) && a.at(-1 - end) === b.at(-1 - end)) end++;
  const [x, y] = [a, b].map((lines) => lines.slice(start, lines.length - end));
  const width = y.length + 1;
  const common = (x.length + 1) * width <= 4e6 && new Uint16Array((x.length + 1) * width); // of x from i and y from j on
  for (let i = x.length - 1; common && i >= 0; i--) {
    for (let j = y.length - 1, at = i * width + j; j >= 0; j--, at--) common[at] = x[i] === y[j] ? common[at + width + 1] + 1 : Math.max(common[at + width], common[at + 1]);
  }
  const same = (line) => [' ', line];
  const out = a.slice(0, start).map(same);
  for (let i = 0, j = 0; i < x.length || j < y.length; ) {
    if (x[i] === y[j]) {
      out.push(same(x[i++]));
      j++;
    } else if (i < x.length && (j === y.length || !common || common[(i + 1) * width + j] >= common[i * width + j + 1])) out.push(['-', x[i++]]);
    else out.push(['+', y[j++]]);
  }
  return out.concat(a.slice(a.length - end).map(same));
}

/** Two versions that have no lines to compare, for the viewer to look at or to save. */
function sideBySide(versions, values) {
  const previews = versions.map((version, i) => version && preview(values[i], i, `Version ${version.n}`));
  const side = (version, i) => {
    const [bytes, label] = [values[i], `version ${number(version.n)}`];
    const type = previewType(bytes) ?? version.type ?? '';
    const name = fileName(version, type).replace(/(\.[^.]*)?$/, ` (${label})$1`);
    return h('div', {}, h('p', { class: 'actions' }, saveButton(`Save ${label}`, name, bytes), quiet(typeOf({ ...version, type }), `, ${size(bytes.length)}`)), previews[i]);
  };
  const advice = previews.every(Boolean) ? 'Compare them below, or save both.' : 'Save both, and compare them in their own program.';
  const change = versions[0] ? 'This version deleted the document.' : 'This version added the document.';
  return [
    h('p', {}, versions.every(Boolean) ? `The two versions differ. This page can mark changes only in plain text of up to ${size(comparedBytes)}. ${advice}` : change),
    h('div', { class: 'sides' }, versions.map((version, i) => version && side(version, i)))];
}

/** An element with what differs between two versions; the first may be null. */
export async function differenceView(vault, before, after) {
  const versions = [before, after].map((v) => (v?.live ? v : null));
  const sizes = versions.map((v) => size(v ? plainSize(v) : 0)).join(' before, ');
  if (versions[0]?.value === versions[1]?.value) return h('p', {}, 'The two versions have identical content.');
  if (versions.some((v) => v?.size > unaskedBytes)) return h('p', {}, `The versions differ, but are too large to compare here: ${sizes} after. Show each one, and save it.`);
  const values = await Promise.all(versions.map(async (v) => (v ? ((await unreadable(vault, v)) ?? bytesOrErased(vault, v)) : new Uint8Array())));
  const missing = values.find((it) => it instanceof Element);
  if (missing) return [h('p', {}, 'The versions cannot be compared, because one of them cannot be read.'), missing];
  // Encryption gives equal plaintexts different hashes.
  if (versions.every(Boolean) && values[0].length === values[1].length && values[0].every((byte, i) => byte === values[1][i])) return h('p', {}, 'The two versions have identical content.');
  const read = values.map(textIn);
  if (read.includes(null) || values.some((bytes) => bytes.length > comparedBytes)) return sideBySide(versions, values);
  const form = versions.every(Boolean) ? describeFormChange(read[0], read[1]) : describeForm(read[versions[0] ? 0 : 1]);
  const texts = read.map(({ text }) => text);
  if (texts[0] === texts[1]) return h('p', {}, versions.every(Boolean) ? form : 'The document has no text.');
  return [form ? h('p', {}, form) : null, linesView(texts)];
}

/** The changed lines of two texts, with those around them. */
function linesView(texts) {
  const json = texts.map((text) => indented(text) ?? text);
  const lines = difference(...(json[0] === json[1] ? texts : json).map((text) => (text ? text.split('\n') : [])));
  const near = (i) => lines.slice(Math.max(0, i - 3), i + 4).some(([sign]) => sign !== ' ');
  const view = h('pre', { tabindex: 0 });
  let room = shownBytes;
  for (let i = 0; i < lines.length && room > 0; i++) {
    const [sign, line] = lines[i];
    if (near(i)) {
      view.append(h({ '-': 'del', '+': 'ins', ' ': 'div' }[sign], {}, `${sign} `, visible(line.slice(0, room), '\t')));
      room -= line.length + 10;
    } else if (near(i - 1)) view.append(h('div', {}, '…'));
  }
  return [view, room <= 0 && h('p', { class: 'problem' }, 'There are more changes than can be shown here. Save both versions to compare them.')];
}
