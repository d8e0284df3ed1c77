// Finds files that are not part of a package (§31.1).
import { excerpt, wrong } from "./errors.js";
import { SUMS, folderOf } from "./files.js";

/** @import { Files } from "./files.js" */

const LITTER = /^(\.ds_store|thumbs\.db|desktop\.ini|\.directory)$/i;

/** @param {string} name */
function stray(name) {
  const advice = /(^|\/)(~\$|\.~lock\.)[^/]*$/.test(name) ? "; office programs add such a file while a document is open, so close it and verify again" : "";
  return wrong(excerpt(name), `it is not part of the package${advice}`);
}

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
  for (let line; (line = await sums.line()); ) left.delete(line.slice(66, -1));
  const [name] = left;
  return name ? stray(name) : wrong(SUMS, "the folder changed while it was being verified");
}

/**
 * Requires that the package has no file and no folder but those that were checked. It compares the number of files in
 * each folder, so it needs no list of all names.
 * @param {Files} files
 */
export async function refuseStrays(files) {
  const folders = new Set([""]);
  for (let folder of files.counts.keys()) {
    for (; !folders.has(folder); folder = folderOf(folder)) folders.add(folder);
  }
  for (const folder of folders) {
    const found = await list(files, folder);
    const unknown = found.find(({ name, isFolder }) => isFolder && !folders.has(name));
    if (unknown) throw stray(unknown.name);
    const names = found.filter(({ isFolder }) => !isFolder).map(({ name }) => name);
    if (names.length !== (files.counts.get(folder) ?? 0)) throw await findStray(files, names);
  }
}
