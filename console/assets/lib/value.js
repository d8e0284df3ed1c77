// Values, and what differs between two. Only verified bytes are shown, and never as markup.
import { OVERHEAD, hasWebCrypto } from '../../verifier/encrypted.js';
import { fileName } from './download.js';
import { erasedView, provenErasure, shredOf } from './erased.js';
import { csvView, isCSV, typeName } from './filetypes.js';
import { button, ifAllowed, saveButton } from './page.js';
import { code, fill, h, hex, number, pre, quiet, size, textOf, visible, word } from './show.js';

const shownBytes = 32_000; // shown as text
const unaskedBytes = 8e6; // fetched when a document is opened
const mostBytes = 256e6; // held in a tab
const comparedBytes = 1e6;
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

function asText(bytes) {
  const text = textOf(bytes.subarray(0, shownBytes), bytes.length > shownBytes);
  const binary = text === null || text.includes('\0');
  const most = binary ? 256 : shownBytes;
  return [
    pre(binary ? Array.from(bytes.subarray(0, most), (b, i) => hex(b) + (i % 16 === 15 ? '\n' : ' ')).join('') : text),
    bytes.length > most && h('p', { class: 'quiet' }, `Only the first ${size(most)} are shown. All ${size(bytes.length)} were verified.`),
  ];
}

let previewed; // the address of the one preview that is held in memory

function preview(bytes, type) {
  URL.revokeObjectURL(previewed);
  previewed = URL.createObjectURL(new Blob([bytes], { type }));
  return type === 'application/pdf' ? h('iframe', { src: `${previewed}#toolbar=0&navpanes=0&view=FitH`, title: 'The document as a PDF' }) : h('img', { src: previewed, alt: 'The document as an image' });
}

const noPreview = () => h('p', { class: 'empty' }, 'This file has no preview here. It is verified: save it, and open it in its own program.');

/** Verified bytes as what they are, with a switch to their raw form. */
function contentView(version, bytes) {
  const type = previewType(bytes);
  const isText = textOf(bytes.subarray(0, shownBytes), bytes.length > shownBytes)?.includes('\0') === false;
  const text = isText && bytes.length <= comparedBytes ? (textOf(bytes) ?? '') : '';
  const json = bytes.length <= shownBytes && indented(text);
  const render = () => {
    if (type === 'application/pdf' && !navigator.pdfViewerEnabled) return noPreview(); // a frame would start a download
    if (type) return preview(bytes, type);
    if (!isText) return noPreview();
    return json ? pre(json) : isCSV(version) && csvView(text);
  };
  const rendered = render();
  const body = h('div', {}, rendered || asText(bytes));
  const raw = Object.assign(button('Raw', () => {
    const wasRaw = raw.ariaPressed === 'true';
    raw.ariaPressed = String(!wasRaw);
    fill(body, wasRaw ? rendered : asText(bytes));
  }), { ariaPressed: 'false' });
  const textType = json ? 'application/json' : 'text/plain';
  const name = fileName(version, type ?? (version.type || (isText ? textType : '')));
  return [h('p', { class: 'actions' }, saveButton('Save', name, bytes), rendered && raw, quiet(size(bytes.length), version.enc && ', stored encrypted')), body];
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
const bytesOrErased = (vault, version, headline = 'Erased.') => vault.value(version).catch(async (error) => {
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

const briefText = (text) => code(text.length > briefLength ? `${text.slice(0, briefLength).toWellFormed()}…` : text);

/** The start of a version's value, for a cell of a table. `show` makes the element of a text, and `headline` begins the notice of an erasure. */
export async function briefView(vault, version, show = briefText, headline = 'Erased.') {
  const bytes = (await unreadable(vault, version, headline)) ?? (version.size <= shownBytes ? await bytesOrErased(vault, version, headline) : null);
  if (bytes instanceof Element) return bytes;
  if (!bytes?.length) return quiet(bytes ? 'empty' : `${size(plainSize(version))}, not fetched`);
  const type = previewType(bytes);
  if (type && version.key) return quiet(typeName(type), `, ${size(bytes.length)}`);
  const text = textOf(bytes);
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

/** An element with what differs between two versions; the first may be null. */
export async function differenceView(vault, before, after) {
  const versions = [before, after].map((v) => (v?.live ? v : null));
  const sizes = versions.map((v) => size(v ? plainSize(v) : 0)).join(' before, ');
  if (versions[0]?.value === versions[1]?.value) return h('p', {}, 'The two versions have identical content.');
  if (versions.some((v) => v?.size > comparedBytes)) return h('p', {}, `The versions differ, but are too large to compare here: ${sizes} after.`);
  const values = await Promise.all(versions.map(async (v) => (v ? ((await unreadable(vault, v)) ?? bytesOrErased(vault, v)) : new Uint8Array())));
  const missing = values.find((it) => it instanceof Element);
  if (missing) return [h('p', {}, 'The versions cannot be compared, because one of them cannot be read.'), missing];
  // Encryption gives equal plaintexts different hashes.
  if (versions.every(Boolean) && values[0].length === values[1].length && values[0].every((byte, i) => byte === values[1][i])) return h('p', {}, 'The two versions have identical content.');
  const texts = values.map((bytes) => textOf(bytes));
  if (texts.includes(null)) {
    const first = values[0].findIndex((byte, i) => byte !== values[1][i]);
    return h('p', {}, `The versions cannot be compared as text. They first differ at byte ${first < 0 ? values[0].length : first}. Size: ${sizes} after.`);
  }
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
