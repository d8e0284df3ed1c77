// Compares the directory of a ZIP archive with the headers of its entries (§31.12). Some programs unpack by these
// headers, and never read the directory.
import { show, textOf } from '../bytes.js';
import { LOCAL, Unreadable, ambiguous, expect, readExtras, widen } from './zipdirectory.js';
import { FLAG_UTF8, checkSeconds, fileType, isFolder } from './zipnames.js';

/** @import { Entry, Extras, Fields, Source } from './zipdirectory.js' */

export const STORE = 0;
const DEFLATE = 8;
const [FLAG_DESCRIPTOR, FLAGS_OF_LEVEL] = [1 << 3, 3 << 1];
const [MAX_NEEDS, SYSTEM_VMS] = [46, 2]; // unzip skips an entry that needs a later version, or this system
const DOS_LABEL_OR_FOLDER = 0x18;
const TYPE_FILE = 0o10;
const LOCAL_SIZE = 30;
const DESCRIPTOR = 'PK\x07\x08';
const CHUNK = 1 << 20;
/** The names that a verifier may not read. */
const IGNORABLE = /(^|\/)(\.[^/]*|thumbs\.db|desktop\.ini|)$/i;

/** Refuses what programs would not all unpack as a plain file or folder of this name. @param {Entry} entry */
function checkFeatures(entry) {
  const { flags, method, size, needs } = entry;
  const needsMore = (needs & 0xff) > MAX_NEEDS || needs >> 8 === SYSTEM_VMS;
  expect(!(flags & ~(FLAG_DESCRIPTOR | FLAG_UTF8 | FLAGS_OF_LEVEL)) && [STORE, DEFLATE].includes(method) && !needsMore, 'it has a password or an unusual compression');
  const plain = isFolder(entry) ? size === 0 : !(entry.attributes & DOS_LABEL_OR_FOLDER) && [0, TYPE_FILE].includes(fileType(entry));
  const oneName = (!(flags & FLAG_UTF8) && !entry.stale) || (entry.seconds.length === 0 && textOf(entry.raw) !== null);
  expect(plain && oneName && !entry.unusual && entry.disk === 0 && (method !== STORE || entry.packed === size), `the entry ${entry.name} is malformed or of an unusual kind`);
}

/**
 * Compares an entry with its header. That may leave to a descriptor what was not known when it was written.
 * @type {(entry: Entry, header: Fields, extras: Extras) => boolean}
 */
function agreesWith(entry, header, extras) {
  const [size, packed] = widen(extras, [header.u32(22), header.u32(18)]);
  /** @type {(local: number, listed: number) => boolean} */
  const agrees = (local, listed) => local === listed || (Boolean(entry.flags & FLAG_DESCRIPTOR) && local === 0);
  const harmless = (entry.method === DEFLATE ? FLAGS_OF_LEVEL : 0) | (/[\x80-\xff]/.test(entry.raw) ? 0 : FLAG_UTF8);
  const differing = (header.u16(6) ^ entry.flags) & ~harmless;
  return !extras.unusual && differing === 0 && header.u16(8) === entry.method && agrees(header.u32(14), entry.crc) && agrees(packed, entry.packed) && agrees(size, entry.size);
}

/**
 * Returns where an entry ends, or -1. A descriptor may have a signature, and has sizes of 4 or 8 bytes.
 * @type {(source: Source, entry: Entry, next: number) => Promise<number>}
 */
async function skipDescriptor(source, { flags, data, crc, packed, size }, next) {
  const start = data + packed;
  if (!(flags & FLAG_DESCRIPTOR)) return start;
  const found = await source.read(start, Math.min(next - start, 24));
  const length = [24, 20, 16, 12].find((length) => {
    const isSigned = length % 8 === 0;
    const d = found.part(isSigned ? DESCRIPTOR.length : 0, length);
    const sizes = length < 20 ? [d.u32(4), d.u32(8)] : [d.u64(4), d.u64(12)];
    return length <= found.length && (!isSigned || found.begins(DESCRIPTOR)) && d.u32(0) === crc && sizes[0] === packed && sizes[1] === size;
  });
  return length ? start + length : -1;
}

/**
 * Searches an entry that may never be read for a header. A program that unpacks a stream could find the end of the entry
 * earlier, and take the rest for another one.
 * @type {(source: Source, entry: Entry) => Promise<void>}
 */
async function checkIgnorable(source, { name, data, packed }) {
  if (!IGNORABLE.test(name)) return;
  for (let at = 0; at < packed; at += CHUNK) {
    const chunk = await source.read(data + at, Math.min(packed - at, CHUNK + LOCAL.length));
    expect(!chunk.raw().includes(LOCAL), `${name} may have other entries in it`);
  }
}

/**
 * Requires that an entry's header, data and descriptor end at `next`.
 * @type {(source: Source, entry: Entry, next: number) => Promise<void>}
 */
async function checkExtent(source, entry, next) {
  const malformed = `the header of ${entry.name} is malformed`;
  expect(entry.header + LOCAL_SIZE <= next, malformed);
  const header = await source.read(entry.header, LOCAL_SIZE);
  entry.data = entry.header + LOCAL_SIZE + header.u16(26) + header.u16(28);
  expect(header.begins(LOCAL) && entry.data + entry.packed <= next, malformed);
  const rest = await source.read(entry.header + LOCAL_SIZE, entry.data - entry.header - LOCAL_SIZE);
  const name = rest.raw(0, header.u16(26));
  const extras = readExtras(rest.part(name.length), name);
  expect(agreesWith(entry, header, extras), malformed);
  const end = await skipDescriptor(source, entry, next);
  expect(end >= 0, malformed);
  if (end < next) throw await source.unlisted(end, malformed);
  if (name !== entry.raw) throw ambiguous(`its directory does not match its content at ${show(entry.raw)}`);
  checkSeconds(entry, extras);
  expect(extras.seconds.length === 0 || (!extras.stale && entry.seconds.includes(extras.seconds[0])), malformed);
  await checkIgnorable(source, entry);
}

/**
 * Requires that the entries fill the archive up to `end`. What shows a change precedes what cannot be read.
 * @type {(source: Source, entries: Entry[], end: number) => Promise<void>}
 */
export async function checkLayout(source, entries, end) {
  entries.sort((a, b) => a.header - b.header);
  /** @type {Unreadable | undefined} */
  let firstUnreadable;
  /** @param {unknown} error */
  function note(error) {
    if (!(error instanceof Unreadable)) throw error;
    firstUnreadable ??= error;
  }
  if ((entries[0]?.header ?? end) > 0) note(await source.unlisted(0, 'it begins with other data'));
  for (const [i, entry] of entries.entries()) {
    try {
      checkFeatures(entry);
      await checkExtent(source, entry, Math.min(entries[i + 1]?.header ?? end, end));
    } catch (error) {
      note(error);
    }
  }
  if (firstUnreadable) throw firstUnreadable;
}
