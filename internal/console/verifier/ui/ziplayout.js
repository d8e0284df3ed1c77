// Compares the directory of a ZIP archive with the headers of its entries (§31.12). Some programs unpack by these
// headers, and never read the directory.
import { show } from '../bytes.js';
import { LOCAL, Unreadable, ambiguous, expect, readExtras, widen } from './zipdirectory.js';
import { DEFLATE, STORE, checkFeatures, checkObstacles, isAlteredBy, obstaclesOf } from './zipfeatures.js';
import { FLAG_UTF8, checkSeconds } from './zipnames.js';

/** @import { Entry, Extras, Fields, Source } from './zipdirectory.js' */

const [FLAGS_OF_LEVEL, FLAG_DESCRIPTOR, FLAG_RESERVED] = [3 << 1, 1 << 3, 1 << 15];
const LOCAL_SIZE = 30;
const DESCRIPTOR = 'PK\x07\x08';
const CHUNK = 1 << 20;
/** The names that a verifier may not read. */
const IGNORABLE = /(^|\/)(\.[^/]*|thumbs\.db|desktop\.ini|)$/i;

/**
 * Compares an entry with its header. That may leave to a descriptor what was not known when it was written.
 * @type {(entry: Entry, header: Fields, extras: Extras) => boolean}
 */
function agreesWith(entry, header, extras) {
  const [size, packed] = widen(extras, [header.u32(22), header.u32(18)]);
  /** @type {(local: number, listed: number) => boolean} */
  const agrees = (local, listed) => local === listed || (Boolean(header.u16(6) & FLAG_DESCRIPTOR) && local === 0);
  // 7-Zip leaves a file empty if other flags differ, and unzip skips it if only the header announces a descriptor.
  const harmless = FLAG_UTF8 | FLAG_RESERVED | (entry.flags & FLAG_DESCRIPTOR) | (entry.method === DEFLATE ? FLAGS_OF_LEVEL : 0);
  const differing = (header.u16(6) ^ entry.flags) & ~harmless;
  return !isAlteredBy(entry, extras) && differing === 0 && header.u16(8) === entry.method && agrees(header.u32(14), entry.crc) && agrees(packed, entry.packed) && agrees(size, entry.size);
}

/**
 * Returns where an entry ends, or -1. A descriptor may have a signature, and has sizes of 4 or 8 bytes.
 * Unless the header has announced it, a program that unpacks a stream searches it for the next header.
 * @type {(source: Source, entry: Entry, next: number, announced: boolean) => Promise<number>}
 */
async function skipDescriptor(source, { flags, data, crc, packed, size }, next, announced) {
  const start = data + packed;
  if (!(flags & FLAG_DESCRIPTOR)) return start;
  const found = await source.read(start, Math.min(next - start, 24));
  if (!announced && found.count(LOCAL) > 0) return -1;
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
 * earlier, and take the rest for another one. That end is a descriptor in stored data, or else the end of the content, which
 * the caller of checkLayout finds by unpacking the entry.
 * @type {(source: Source, entry: Entry) => Promise<void>}
 */
async function checkIgnorable(source, entry) {
  const { name, data, packed, method, flags } = entry;
  if (!IGNORABLE.test(name)) return;
  let hasDescriptor = false;
  for (let at = 0; at < packed; at += CHUNK) {
    const chunk = await source.read(data + at, Math.min(packed - at, CHUNK + LOCAL.length));
    entry.suspect ||= chunk.count(LOCAL) > 0;
    hasDescriptor ||= chunk.count(DESCRIPTOR) > 0;
  }
  expect(!(entry.suspect && hasDescriptor && method === STORE && flags & FLAG_DESCRIPTOR), `${name} may have other entries in it`);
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
  entry.obstacles = obstaclesOf(entry, header.u16(6), extras);
  const end = await skipDescriptor(source, entry, next, Boolean(header.u16(6) & FLAG_DESCRIPTOR));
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
  checkObstacles(entries);
}
