// The two ways in which a browser gives a page a folder.

/** @import { Folder } from "../check/types.js" */

/**
 * The files of an `<input webkitdirectory>`. The browser lists all of them at once.
 * @param {Iterable<File>} files
 * @returns {Folder}
 */
export function pickedFolder(files) {
  /** @type {Map<string, Map<string, File | null>>} what each folder has; null is a folder */
  const folders = new Map();
  for (const file of files) {
    const names = file.webkitRelativePath.split("/").slice(1);
    names.forEach((name, depth) => {
      const path = names.slice(0, depth).join("/");
      folders.set(path, (folders.get(path) ?? new Map()).set(name, depth === names.length - 1 ? file : null));
    });
  }
  return {
    async file(path) {
      const slash = path.lastIndexOf("/");
      return folders.get(path.slice(0, Math.max(0, slash)))?.get(path.slice(slash + 1)) ?? null;
    },
    async *list(path) {
      for (const [name, file] of folders.get(path) ?? []) yield { name, isFolder: !file };
    },
  };
}

/**
 * A dropped folder. Files are opened one by one, so its size does not matter. Chromium omits the names that it
 * considers unsafe, and the API that lists them all does not work from a file: URL.
 * @param {FileSystemDirectoryHandle} top
 * @returns {Folder}
 */
export function droppedFolder(top) {
  /** @type {Map<string, FileSystemDirectoryHandle>} */
  const recent = new Map();
  const open = async (/** @type {string[]} */ names) => {
    let handle = recent.get(names.join("/"));
    if (handle) return handle;
    handle = top;
    for (const name of names) handle = await handle.getDirectoryHandle(name);
    if (recent.size > 64) recent.clear();
    recent.set(names.join("/"), handle);
    return handle;
  };
  return {
    hidesFiles: true,
    async file(path) {
      const names = path.split("/");
      const name = String(names.pop());
      try {
        return await (await (await open(names)).getFileHandle(name)).getFile();
      } catch (error) {
        if (error instanceof DOMException && ["NotFoundError", "TypeMismatchError"].includes(error.name)) return null;
        throw error;
      }
    },
    async *list(path) {
      const handle = await open(path ? path.split("/") : []);
      for await (const [name, { kind }] of /** @type {AsyncIterable<[string, FileSystemHandle]>} */ (/** @type {unknown} */ (handle))) {
        yield { name, isFolder: kind === "directory" };
      }
    },
  };
}
