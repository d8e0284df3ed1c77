// The names in a ZIP archive, and the folders that they form (§31.12).
import { show, textOf } from '../bytes.js';
import { ambiguous, expect } from './zipdirectory.js';

/** @import { Entry, Extras } from './zipdirectory.js' */
/** @typedef {Map<string, Tree | Entry>} Tree */

export const FLAG_UTF8 = 1 << 11;
const TYPE_LINK = 0o12;
const MAX_FOLDERS = 250_000;
const UNDECODED = '\ufffd';

/** Reports whether the name ends with a slash. Programs then ignore the attributes and the content. @param {Entry} entry */
export const isAlwaysFolder = ({ raw }) => raw.endsWith('/');

/** It does not ask for the system, because unzip and 7-Zip make links for most of them. @param {Entry} entry */
const isLink = (entry) => entry.attributes >>> 28 === TYPE_LINK && !isAlwaysFolder(entry);

/** @param {Entry} entry */
export const isFolder = ({ name }) => name === '' || name.endsWith('/');

/** Rewrites the backslashes of Windows PowerShell, and removes the leading "./" of bsdtar. @param {string} name */
const withSlashes = (name) => name.replaceAll('\\', '/').replace(/^\.\//, '');

/**
 * Replaces the bytes beyond ASCII, because an archive does not say which code page they are in. In those of East Asia, the
 * second byte of a character can be that of a backslash.
 * @param {string} raw
 */
const fromCodePage = (raw) => withSlashes(raw.replace(raw.includes('/') ? /[\x80-\xff]\\?/g : /[\x80-\xff]/g, (bytes) => UNDECODED.repeat(bytes.length)));

/**
 * Reports whether a name in a code page can be a name in UTF-8. Programs write all kinds of substitutes for characters that
 * the code page lacks, so only the ASCII at both ends of each element must agree.
 * @type {(legacy: string, name: string) => boolean}
 */
function standsFor(legacy, name) {
  const [ours, theirs] = [legacy.split('/'), name.split('/')];
  return ours.length === theirs.length && ours.every((element, i) => {
    const runs = theirs[i].split(/[^\0-\x7f]/);
    const [start, end] = [runs[0], runs[runs.length - 1]];
    return runs.length === 1 ? element === start : element.length > start.length + end.length && element.startsWith(start) && element.endsWith(end);
  });
}

/**
 * Requires that other names only spell an entry's name in UTF-8. Some programs prefer them, and others do not.
 * @type {(entry: Entry, extras: Extras) => void}
 */
export function checkSeconds({ raw }, { seconds }) {
  for (const second of seconds) {
    const text = textOf(second);
    if (second !== seconds[0] || text === null || !standsFor(fromCodePage(raw), withSlashes(text))) throw ambiguous(`the second name of ${show(raw)} does not match it: ${show(second)}`);
  }
}

/** Reports whether a name with slashes is no plain path below the folder. It is empty if it was "./". @param {string} name */
const leadsOut = (name) => name !== '' && (/^[A-Za-z]:|\0/.test(name) || name.replace(/\/$/, '').split('/').some((step) => /^\.{0,2}$/.test(step)));

/** @param {Entry} entry */
const leadingOut = ({ raw }) => ambiguous(`the name ${show(raw)} may lead out of the folder`);

/**
 * Decodes the names. One without the flag for UTF-8 is in UTF-8 all the same if all such names can be, as on macOS.
 * @param {Entry[]} entries
 */
export function nameEntries(entries) {
  const inCodePage = entries.some(({ seconds, raw }) => seconds.length === 0 && textOf(raw) === null);
  for (const entry of entries) {
    checkSeconds(entry, entry);
    const { raw, flags, seconds } = entry;
    const [legacy, text] = [fromCodePage(raw), textOf(seconds[0] ?? raw)];
    entry.name = seconds.length === 0 && inCodePage && (!(flags & FLAG_UTF8) || text === null) ? legacy : withSlashes(text);
    if (raw === '' || leadsOut(entry.name) || leadsOut(legacy) || withSlashes(raw).split('/').includes('..')) throw leadingOut(entry);
    if (isLink(entry)) throw ambiguous(`${show(entry.name)} is a link, so it is not part of the package`);
  }
}

/**
 * Reports whether all entries are in one folder. 7-Zip spells it in the code page or in UTF-8, for each entry anew.
 * @param {Entry[]} entries
 */
function hasTop(entries) {
  if (!entries.every(({ name }) => name.includes('/'))) return false;
  const tops = [...new Set(entries.map(({ name }) => name.slice(0, name.indexOf('/'))))];
  /** @type {(a: string, b: string) => boolean} */
  const isLegacyOf = (a, b) => a.includes(UNDECODED) && standsFor(a, b);
  return tops.length < 2 || (tops.length === 2 && (isLegacyOf(tops[0], tops[1]) || isLegacyOf(tops[1], tops[0])));
}

/** @param {Entry} entry */
const isFromFinder = (entry) => entry.name.startsWith('__MACOSX/') && (isFolder(entry) || entry.name.startsWith('._', entry.name.lastIndexOf('/') + 1));

/**
 * Requires that each entry has a place of its own. It leaves out what the Finder adds.
 * @type {(all: Entry[]) => Tree}
 */
export function buildTree(all) {
  const entries = all.filter((entry) => entry.name !== '' && !isFromFinder(entry));
  const skipped = hasTop(entries) ? 1 : 0;
  /** @type {Tree} */
  const top = new Map();
  let folders = 0;
  for (const entry of entries) {
    const [steps, legacy] = [entry.name, fromCodePage(entry.raw)].map((name) => name.split('/').slice(skipped));
    if ([...steps, ...legacy].some((step) => step.includes(':'))) throw leadingOut(entry); // only the top folder is named by a person
    const both = () => ambiguous(`a part of ${show(entry.name)} is both a file and a folder`);
    const file = steps.pop();
    let folder = top;
    for (const step of steps) {
      expect(folder.has(step) || ++folders <= MAX_FOLDERS, 'it has too many folders');
      const child = folder.get(step) ?? new Map();
      if (!(child instanceof Map)) throw both();
      folder.set(step, child);
      folder = child;
    }
    if (!file) continue;
    if (folder.has(file)) throw folder.get(file) instanceof Map ? both() : ambiguous(`it has ${show(entry.name)} twice`);
    folder.set(file, entry);
  }
  return top;
}
