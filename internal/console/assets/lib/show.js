// How things get onto a page. Strings become text nodes, whatever is in them.

export const $ = (id) => document.getElementById(id);

/** Replaces what an element holds. Children that are null, undefined or false are left out. */
export function fill(element, ...children) {
  element.replaceChildren(...children.flat(Infinity).filter((child) => child != null && child !== false));
  return element;
}

function make(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  return fill(element, children);
}

export const h = (tag, attributes, ...children) => make(document.createElement(tag), attributes, children);
export const svg = (tag, attributes, ...children) => make(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

export const utf8 = (text) => new TextEncoder().encode(text);
export const toBase64 = (bytes) => btoa(String.fromCharCode(...bytes));
export const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
export const hex = (byte) => byte.toString(16).padStart(2, '0');

/** The text that bytes are in UTF-8, or null. With `cut` they may end inside a character. */
export function textOf(bytes, cut = false) {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes, { stream: cut });
  } catch {
    return null;
  }
}

// Characters that one cannot see, or that move others: controls, marks of direction, odd spaces.
const unseen = /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])/u;
// macOS names every screenshot with a narrow space before AM or PM.
const unseenOrAtEnd = new RegExp(`(^ | $|(?!(?<=\\d)\\u202f[AP]M)${unseen.source.slice(1)}`, 'u');

/** Whether a text has more in it than a form or a heading shows. */
export const hides = (text) => unseen.test(text) || text !== text.trim();

/** A key as an address, a form and the command take it: its text, or b64:… */
export function formatKey(key) {
  const text = textOf(key);
  return text === null || hides(text) || /^(b64:|-)/.test(text) ? `b64:${toBase64(key)}` : text;
}

export function parseKey(text) {
  try {
    return text.startsWith('b64:') ? fromBase64(text.slice(4)) : utf8(text);
  } catch {
    throw new Error('A key that starts with b64: must continue with valid base64.');
  }
}

const numbered = (c) => `U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}`;

/** Nodes for a text in which each unseen character, but those in `kept`, stands by its number. */
export function visible(text, kept = '') {
  const nodes = document.createDocumentFragment();
  text.split(unseen).forEach((part, i) => nodes.append(i % 2 && !kept.includes(part) ? h('mark', {}, numbered(part)) : part));
  return nodes;
}

/** The same for one of many short texts: spaces at its ends count too, and behind 8 marks all the rest is one. */
function brief(text) {
  const parts = text.split(unseenOrAtEnd).map((part, i) => (i % 2 ? numbered(part) : part));
  return [parts.slice(0, 17).map((part, i) => (i % 2 ? h('mark', {}, part) : part)), parts.length > 17 && h('mark', {}, parts.slice(17).join(''))];
}

/** A text or a key that somebody else has chosen. */
export function foreign(it) {
  const text = it instanceof Uint8Array ? textOf(it) : String(it);
  const shown = text === null ? h('mark', {}, formatKey(it)) : brief(text.length > 2000 ? `${text.slice(0, 2000)}…` : text);
  return h('bdi', { class: 'foreign', dir: 'ltr' }, shown);
}

export const pre = (text) => h('pre', { tabindex: 0 }, visible(text, '\n\t'));
export const code = (text) => h('code', {}, foreign(text));
/** Like `code`, for a text that may have several lines. */
export const codeLines = (text) => h('code', {}, h('bdi', { class: 'foreign', dir: 'ltr' }, text.slice(0, 2000).split('\n').map((line, i) => [i > 0 && quiet('↵'), brief(line)]), text.length > 2000 && '…'));
export const quiet = (...text) => h('span', { class: 'quiet' }, text);
export const word = () => h('span', { class: 'word', title: 'Reported by the server, without a proof' }, 'unverified');
export const short = (hash) => h('code', { title: hash }, `${hash.slice(0, hash.startsWith('sha256:') ? 19 : 12)}…`);

const numbers = new Intl.NumberFormat('en', { maximumFractionDigits: 1 });
export const number = (n) => numbers.format(Number(n ?? 0));

export function size(bytes = 0) {
  const power = Math.min(4, Math.floor(Math.log10(Math.max(1, Number(bytes))) / 3));
  return `${number(bytes / 1000 ** power)} ${['B', 'kB', 'MB', 'GB', 'TB'][power]}`;
}

export const utc = (when) => `${new Date(when).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
const local = new Intl.DateTimeFormat(undefined, { month: 'short', day: 'numeric', hour: '2-digit', minute: '2-digit', timeZoneName: 'short' });

/** A time in UTC, and where the viewer is. */
export function time(when) {
  const date = new Date(when);
  return Number.isNaN(+date) ? foreign(when) : h('time', { datetime: date.toISOString(), title: when }, utc(date), date.getTimezoneOffset() !== 0 && quiet(' · ', local.format(date)));
}

/**
 * The end of a period, rounded up to the second so that it is never shown too early. A Date would drop nanoseconds.
 * @param {string} [when] in RFC 3339
 */
export function roundUp(when = '') {
  const next = new Date(Date.parse(when.replace(/\.\d+/, '')) + 1000);
  return /\.0*[1-9]/.test(when) && next.getUTCFullYear() <= 9999 ? next.toISOString() : when;
}

/** A time of a form, taken as UTC, as records write it. */
export const recordTime = (text) => new Date(`${text}Z`).toISOString().replace('Z', '000000Z');

export const scroll = (label, content) => h('div', { class: 'scroll', role: 'group', 'aria-label': label, tabindex: 0 }, content);
export const row = (cells) => h('tr', {}, cells.map((cell) => h('td', {}, cell)));

/** Rows are lists of cells, or what row() has made of one. */
export function table(label, heads, rows) {
  if (rows.length === 0) return h('p', { class: 'empty' }, 'None.');
  const head = h('thead', {}, h('tr', {}, heads.map((text) => h('th', { scope: 'col' }, text))));
  const body = h('tbody', {}, rows.map((r) => (Array.isArray(r) ? row(r) : r)));
  const labels = Array.from(head.rows[0].cells, (cell) => cell.textContent); // a phone shows them in place of the head
  for (const { cells } of body.rows) labels.forEach((text, i) => cells[i]?.textContent && cells[i].setAttribute('data-label', text));
  return scroll(label, h('table', {}, head, body));
}

/** Names and what they are; those without anything are left out. */
export const facts = (all) => h('dl', {}, Object.entries(all).map(([name, it]) => (it ? [h('dt', {}, name), h('dd', {}, it)] : null)));

/** A link to a page, about this page's vault unless the query names another. */
export function link(page, query, ...text) {
  const given = Object.entries({ vault: document.body.dataset.vault, ...query }).filter(([, value]) => value != null && value !== '');
  return h('a', { href: `${page}?${new URLSearchParams(given)}` }, text);
}

export const recordLink = (seq, vault = document.body.dataset.vault) => link('record', { vault, seq }, number(seq));
export const keyLink = (key, at) => link('key', { key: formatKey(key), at }, foreign(key));

/** The key of an op. Only those of users have a page. */
export const opKey = (op) => (op.space ? [quiet(`space ${op.space}: `), foreign(op.key)] : keyLink(op.key));

export function signatures(checkpoint) {
  return table('Signatures', ['Signed by', 'Algorithm', 'Verification', 'Time'], checkpoint.signatures.map((s) => [
    foreign(s.name),
    s.algorithm,
    s.checked ? '✓ verified' : h('mark', {}, s.algorithm === 'ML-DSA-44' ? 'not checked' : 'not checked: unknown verifier key'),
    s.checked && s.seconds ? time(s.seconds * 1000) : '',
  ]));
}
