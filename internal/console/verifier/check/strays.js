// Finds files that are not part of a package (§31.1).
import { textOf } from "../bytes.js";
import { excerpt, wrong } from "./errors.js";
import { SUMS, folderOf } from "./files.js";

/** @import { Files } from "./files.js" */
/** @import { Gap } from "./types.js" */

const LITTER = /^(\.ds_store|thumbs\.db|desktop\.ini|\.directory)$/i;
const LOCK = /(^|\/)(~\$[^/]+|\.~lock\.[^/]+#)$/; // of Microsoft Office and LibreOffice
const MAX_LOCK = 1024; // bytes; it says only who has the document open

/** @param {string} name */
const stray = (name) => wrong(excerpt(name), "it is not part of the package, so nothing vouches for it. If you or one of your programs put it there, move it out and choose the folder again");

/** @type {(files: Files, name: string) => Promise<boolean>} */
const isLock = async (files, name) => LOCK.test(name) && ((await files.folder.file(name))?.size ?? 0) <= MAX_LOCK;

/**
 * Returns the names in one folder, without those that an operating system adds.
 * @param {Files} files
 * @param {string} folder
 */
async function list(files, folder) {
  const all = new Map();
  for await (const { name, isFolder } of files.folder.list(folder)) all.set(name, isFolder);
  const isLitter = (/** @type {string} */ name) => LITTER.test(name) || (name.startsWith("._") && all.has(name.slice(2)));
  return [...all].filter(([name, isFolder]) => isFolder || !isLitter(name)).map(([name, isFolder]) => ({ name: folder ? `${folder}/${name}` : name, isFolder }));
}

/**
 * @param {Files} files
 * @param {string[]} names the files of a folder that has too many
 */
async function findStray(files, names) {
  const [left, sums] = [new Set(names), await files.open(SUMS)];
  left.delete(SUMS);
  for (let line; (line = await sums.line()); ) {
    const listed = line.slice(66, -1);
    const name = textOf(listed) ?? listed;
    if (folderOf(name) === folderOf(names[0] ?? "")) left.delete((await files.folder.spellingOf?.(name)) ?? name);
  }
  const [name] = left;
  return name ? stray(name) : wrong(SUMS, "the folder changed while it was being verified");
}

/**
 * Requires that the package has no file and no folder but those that were checked. It compares the number of files in
 * each folder, so it needs no list of all names.
 * @param {Files} files
 * @param {Gap} gap receives the first lock file
 */
export async function refuseStrays(files, gap) {
  let lock = "";
  const folders = new Set([""]);
  for (let folder of files.counts.keys()) {
    for (; !folders.has(folder); folder = folderOf(folder)) folders.add(folder);
  }
  for (const folder of folders) {
    const found = await list(files, folder);
    const unknown = found.find(({ name, isFolder }) => isFolder && !folders.has(name));
    if (unknown) throw stray(unknown.name);
    const names = [];
    for (const { name } of found.filter(({ isFolder }) => !isFolder)) {
      if (await isLock(files, name)) lock ||= name;
      else names.push(name);
    }
    if (names.length !== (files.counts.get(folder) ?? 0)) throw await findStray(files, names);
  }
  if (lock) gap(`${excerpt(lock)} is not part of the package. Office programs add such a file while a document is open. Close the document without saving it, delete that file if it stays, and choose the folder again.`);
}
