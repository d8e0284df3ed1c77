// Reads a ZIP archive (PKWARE APPNOTE 6.3, with ZIP64) as a folder, by the rules of §31.12. Files are unpacked one by
// one, when they are needed.
import { ProofError } from '../bytes.js';
import { Source, Unreadable, crc32, expect, readDirectory } from './zipdirectory.js';
import { STORE } from './zipfeatures.js';
import { checkLayout } from './ziplayout.js';
import { buildTree, nameEntries } from './zipnames.js';

/** @import { Folder } from '../check/types.js' */
/** @import { Entry } from './zipdirectory.js' */
/** @import { Tree } from './zipnames.js' */

const GZIP_HEADER = Uint8Array.of(0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff);

/** @type {(packed: Blob, crc: number) => Promise<Blob | null>} */
async function stored(packed, crc) {
  let sum = 0;
  for (let at = 0; at < packed.size; at += 1 << 20) sum = crc32(new Uint8Array(await packed.slice(at, at + (1 << 20)).arrayBuffer()), sum);
  return sum === crc ? packed : null;
}

/**
 * As a gzip file, the entry has its checksum and its end checked by the browser.
 * @type {(packed: Blob, crc: number, size: number) => Promise<Blob | null>}
 */
function inflated(packed, crc, size) {
  const trailer = new DataView(new ArrayBuffer(8));
  trailer.setUint32(0, crc, true);
  trailer.setUint32(4, size, true);
  let left = size;
  const bounded = new TransformStream({ transform: (chunk, out) => ((left -= chunk.length) < 0 ? out.error() : out.enqueue(chunk)) });
  const content = new Blob([GZIP_HEADER, packed, trailer]).stream().pipeThrough(new DecompressionStream('gzip')).pipeThrough(bounded);
  return new Response(content).blob().catch(() => null);
}

/** @type {(zip: Blob, entry: Entry) => Promise<Blob>} */
async function unpack(zip, { name, method, crc, packed, size, data }) {
  const blob = await (method === STORE ? stored : inflated)(zip.slice(data, data + packed), crc, size);
  expect(blob?.size === size, `${name} cannot be unpacked, or does not have its checksum`);
  return /** @type {Blob} */ (blob);
}

/** @type {(zip: Blob) => Promise<Tree>} */
async function readTree(zip) {
  const source = new Source(zip);
  const { entries, end } = await readDirectory(source);
  nameEntries(entries);
  const tree = buildTree(entries);
  await checkLayout(source, entries, end);
  for (const entry of entries.filter(({ suspect }) => suspect)) await unpack(zip, entry);
  return tree;
}

/**
 * Opens an archive. If all its files are in one folder, that folder is returned. An archive that programs would unpack
 * in different ways gives a ProofError. Any other error, also of a later read, says nothing about the package.
 * @type {(zip: File) => Promise<Folder>}
 */
export async function zipFolder(zip) {
  /** @param {Error} error */
  function explain(error) {
    if (error instanceof ProofError) return Promise.reject(new ProofError(error.code, `${zip.name} is not accepted: ${error.message}`));
    const why = error instanceof Unreadable ? error.message.replace(/[^ -~]/g, '?') : error.message;
    return Promise.reject(new Error(`Nothing was verified, because ${zip.name} cannot be read: ${why}. Get the archive again, or unpack it and choose the folder.`, { cause: error }));
  }
  const tree = await readTree(zip).catch(explain);
  /** @param {string} path */
  function find(path) {
    /** @type {Tree | Entry | undefined} */
    let node = tree;
    for (const step of path ? path.split('/') : []) node = node instanceof Map ? node.get(step) : undefined;
    return node;
  }
  return {
    async file(path) {
      const node = find(path);
      return node && !(node instanceof Map) ? unpack(zip, node).catch(explain) : null;
    },
    async *list(path) {
      const node = find(path);
      for (const [name, child] of node instanceof Map ? node : []) yield { name, isFolder: child instanceof Map };
    },
  };
}
