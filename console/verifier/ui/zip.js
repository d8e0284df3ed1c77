// Reads a ZIP archive (PKWARE APPNOTE 6.3, with ZIP64) as a folder. Files are unpacked one by one, when they are needed.
/** @import { Folder } from '../check/types.js' */
/** @typedef {{ name: string, flags: number, method: number, packed: number, size: number, offset: number }} Entry */

const [LOCAL, CENTRAL, END, END64, LOCATOR64] = [0x04034b50, 0x02014b50, 0x06054b50, 0x06064b50, 0x07064b50];
const IN_EXTRA = 0xffffffff; // the number is in the ZIP64 field
const MAX_DIRECTORY = 256e6;

/** @type {(zip: Blob, start: number, length: number) => Promise<DataView<ArrayBuffer>>} */
const view = async (zip, start, length) => new DataView(await zip.slice(start, start + length).arrayBuffer());
/** @type {(data: DataView, at: number) => number} */
const u16 = (data, at) => data.getUint16(at, true);
/** @type {(data: DataView, at: number) => number} */
const u32 = (data, at) => data.getUint32(at, true);
/** @type {(data: DataView, at: number) => number} */
const u64 = (data, at) => Number(data.getBigUint64(at, true));
/** @type {(data: DataView, at: number, length: number) => string} Windows PowerShell writes backslashes. */
const nameAt = (data, at, length) => new TextDecoder().decode(new Uint8Array(data.buffer, at, length)).replaceAll('\\', '/');

/** @type {(ok: unknown, why: string) => void} */
function expect(ok, why) {
  if (!ok) throw new Error(why);
}

/** @param {Blob} zip */
async function readDirectory(zip) {
  const tail = await view(zip, Math.max(0, zip.size - 66_000), 66_000);
  let end = tail.byteLength - 22;
  while (end >= 0 && u32(tail, end) !== END) end--;
  expect(end >= 0, 'it is incomplete');
  let [length, start] = [u32(tail, end + 12), u32(tail, end + 16)];
  if (end >= 20 && u32(tail, end - 20) === LOCATOR64) {
    const large = await view(zip, u64(tail, end - 12), 56);
    expect(u32(large, 0) === END64, 'its directory is damaged');
    [length, start] = [u64(large, 40), u64(large, 48)];
  }
  expect(length <= MAX_DIRECTORY, 'it has too many files');
  return view(zip, start, length);
}

/** @param {DataView} directory */
function* entriesOf(directory) {
  for (let at = 0; at < directory.byteLength; ) {
    expect(u32(directory, at) === CENTRAL, 'its directory is damaged');
    const [nameLength, extraLength, commentLength] = [28, 30, 32].map((offset) => u16(directory, at + offset));
    const end = at + 46 + nameLength + extraLength;
    let extra = end - extraLength;
    while (extra + 4 <= end && u16(directory, extra) !== 1) extra += 4 + u16(directory, extra + 2);
    const [size, packed, offset] = [24, 20, 42].map((field) => u32(directory, at + field)).map((n) => (n === IN_EXTRA ? u64(directory, (extra += 8) - 4) : n));
    yield { name: nameAt(directory, at + 46, nameLength), flags: u16(directory, at + 8), method: u16(directory, at + 10), packed, size, offset };
    at = end + commentLength;
  }
}

/** @type {(zip: Blob, entry: Entry) => Promise<Blob>} */
async function unpack(zip, { name, flags, method, packed, size, offset }) {
  expect(!(flags & 1) && (method === 0 || method === 8), 'it has a password, or an unusual compression');
  const header = await view(zip, offset, 30 + 4 * name.length);
  expect(u32(header, 0) === LOCAL && nameAt(header, 30, u16(header, 26)) === name, `the header of ${name} is damaged`);
  const start = offset + 30 + u16(header, 26) + u16(header, 28);
  let blob = zip.slice(start, start + packed);
  if (method === 8) {
    let left = size;
    const bounded = new TransformStream({ transform: (chunk, out) => ((left -= chunk.length) < 0 ? out.error() : out.enqueue(chunk)) });
    blob = await new Response(blob.stream().pipeThrough(new DecompressionStream('deflate-raw')).pipeThrough(bounded)).blob().catch(() => Promise.reject(new Error(`${name} cannot be unpacked`)));
  }
  expect(blob.size === size, `${name} is incomplete`);
  return blob;
}

/**
 * Opens an archive. If all its files are in one folder, that folder is returned.
 * @type {(zip: File) => Promise<Folder>}
 */
export async function zipFolder(zip) {
  /** @param {Error} error */
  const unreadable = (error) => Promise.reject(new Error(
    `Nothing was verified, because ${zip.name} cannot be read: ${error instanceof RangeError ? 'it is damaged' : error.message}. Get the archive again, or unpack it and choose the folder.`));
  /** @type {Map<string, Map<string, Entry | null>>} what each folder has; null is a folder */
  const folders = new Map();
  await readDirectory(zip).then((directory) => {
    const entries = [...entriesOf(directory)].filter(({ name }) => !name.endsWith('/') && !name.startsWith('__MACOSX/'));
    const top = /^[^/]+\//.exec(entries[0]?.name ?? '')?.[0] ?? '';
    const skipped = entries.every(({ name }) => name.startsWith(top)) ? top.length : 0;
    for (const entry of entries) {
      const names = entry.name.slice(skipped).split('/');
      expect(names.every((name) => !/^\.{0,2}$/.test(name)), `it has the invalid name ${entry.name}`);
      names.forEach((name, depth) => {
        const [path, isFile] = [names.slice(0, depth).join('/'), depth === names.length - 1];
        const folder = folders.get(path) ?? new Map();
        expect(!folder.has(name) || (!isFile && !folder.get(name)), `it has ${entry.name} twice`); // a program might unpack the copy that was not verified
        folders.set(path, folder.set(name, isFile ? entry : null));
      });
    }
  }).catch(unreadable);
  return {
    async file(path) {
      const slash = path.lastIndexOf('/');
      const entry = folders.get(path.slice(0, Math.max(0, slash)))?.get(path.slice(slash + 1));
      return entry ? unpack(zip, entry).catch(unreadable) : null;
    },
    async *list(path) {
      for (const [name, entry] of folders.get(path) ?? []) yield { name, isFolder: !entry };
    },
  };
}
