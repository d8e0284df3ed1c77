// A dropped folder, read through the File and Directory Entries API. Unlike a directory handle, that lists every name,
// and works over plain HTTP.

/** @import { Folder } from '../check/types.js' */

/** @type {(top: FileSystemDirectoryEntry) => Folder} */
export const droppedFolder = (top) => ({
  async file(path) {
    try {
      const entry = await new Promise((resolve, reject) => top.getFile(path, {}, resolve, reject));
      return await new Promise((resolve, reject) => entry.file(resolve, reject));
    } catch (error) {
      if (error instanceof DOMException && ['NotFoundError', 'TypeMismatchError'].includes(error.name)) return null;
      throw error;
    }
  },
  async *list(path) {
    const reader = (path ? await new Promise((resolve, reject) => top.getDirectory(path, {}, resolve, reject)) : top).createReader();
    /** @type {() => Promise<FileSystemEntry[]>} */
    const next = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    for (let batch; (batch = await next()).length > 0; ) {
      for (const { name, isDirectory } of batch) yield { name, isFolder: isDirectory };
    }
  },
});
