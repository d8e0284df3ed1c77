// Finds the files whose names a file system or an archive spells differently (§31.11).
import { excerpt } from "./errors.js";
import { folderOf } from "./files.js";

/** @import { Folder, Gap } from "./types.js" */

const BEYOND_ASCII = /[^\0-\x7f]/;
const UNDECODED = "\ufffd";
const CACHED_FOLDERS = 4; // files are read in order, and only a few ahead

/**
 * Decodes what Info-ZIP's unzip writes for characters that the locale lacks. No name in a package has a "#".
 * @param {string} name
 */
const withoutEscapes = (name) => name.replace(/#U[0-9a-f]{4}|#L0[0-9a-f]{5}/g, (escape) => String.fromCodePoint(parseInt(escape.slice(2), 16)));

/**
 * Reports whether a name is the expected one in an unknown code page, with U+FFFD for each byte beyond ASCII. A character
 * has one or two bytes there, and the second may be in ASCII.
 * @type {(name: string, expected: string) => boolean}
 */
function isInCodePage(name, expected) {
  let ends = new Set([0]); // where the characters so far can end in the name
  for (const character of expected) {
    const isASCII = !BEYOND_ASCII.test(character);
    /** @type {Set<number>} */
    const next = new Set();
    for (const at of ends) {
      if (name[at] !== (isASCII ? character : UNDECODED)) continue;
      next.add(at + 1);
      if (!isASCII && /[@-~\ufffd]/.test(name[at + 1] ?? "")) next.add(at + 2);
    }
    ends = next;
  }
  return ends.has(name.length);
}

/**
 * Reports whether a name has other characters only around those of the expected one that are beyond ASCII. The wrong
 * character set can also swallow the letter after them.
 * @type {(name: string, expected: string) => boolean}
 */
function mayBeConverted(name, expected) {
  const runs = expected.split(BEYOND_ASCII);
  const end = runs[runs.length - 1];
  return BEYOND_ASCII.test(name) && name.startsWith(runs[0]) && name.endsWith(end.lastIndexOf(".") === 0 ? end : end.slice(1));
}

/** @type {(folder: Folder, path: string) => Promise<string[]>} */
async function namesIn(folder, path) {
  let present = "";
  /** @type {string[]} */
  let names = [];
  // Some folders fail to list a path that they lack, so each step is looked up first.
  for (const step of [...path.split("/"), ""]) {
    names = [];
    for await (const { name, isFolder } of folder.list(present)) if (isFolder || !step) names.push(name);
    if (!step) break;
    if (!names.includes(step)) return [];
    present = present ? `${present}/${step}` : step;
  }
  return names.sort();
}

/**
 * Returns a view of a folder that also finds a file under another spelling of its name. If that has other letters, it is a gap.
 * @type {(folder: Folder, gap: Gap) => Folder}
 */
export function withOriginalNames(folder, gap) {
  /** @type {Map<string, Promise<string[]>>} */
  const listings = new Map();
  let hasReported = false;

  /** @param {string} name */
  async function spellingOf(name) {
    if (!BEYOND_ASCII.test(name)) return name;
    const path = folderOf(name);
    const listing = listings.get(path) ?? namesIn(folder, path);
    if (!listings.has(path) && listings.size === CACHED_FOLDERS) listings.clear();
    listings.set(path, listing);
    const base = name.slice(path.length + 1);
    // The numbers at the start of a name make it unique, so few names begin like it.
    const start = base.replace(/[^\d-].*/s, "");
    const similar = (await listing).filter((other) => other.startsWith(start));
    if (similar.includes(base)) return name;
    const same = similar.find((other) => withoutEscapes(other).normalize("NFD") === base.normalize("NFD") || isInCodePage(other, base));
    if (same) return `${path}/${same}`;
    const converted = similar.find((other) => mayBeConverted(other, base));
    if (!converted) return name;
    if (!hasReported) gap(`The letters of a file's name were converted, first in ${excerpt(`${path}/${converted}`)}. Verify the ZIP archive that the package came in, or give each file the name that SHA256SUMS has for it.`);
    hasReported = true;
    return `${path}/${converted}`;
  }

  return {
    hidesFiles: folder.hidesFiles,
    spellingOf,
    list: (path) => folder.list(path),
    file: async (name) => (await folder.file(name)) ?? folder.file(await spellingOf(name)),
  };
}
