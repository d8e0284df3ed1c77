// The directory of a ZIP archive (APPNOTE 4.3.12 to 4.3.16). As elsewhere, a raw string has one character for each byte.
import { ProofError, bytesOf, rawOf } from '../bytes.js';

/**
 * @typedef {object} Extras What the extra fields of a header say.
 * @property {Fields[]} zip64
 * @property {string[]} seconds Other names, raw and in UTF-8.
 * @property {boolean} stale One of them is not for this name.
 * @property {boolean} nameless One is empty, so 7-Zip makes up a name.
 * @property {boolean} otherKind A field says that the entry is no regular file.
 * @property {boolean} truncated The last field is longer than the header.
 */
/**
 * A record of the directory. `raw` is the name as it is stored, `name` is decoded, and `header` and `data` are offsets.
 * checkLayout sets `obstacles`, and `suspect` if the entry may never be read and has the signature of a header in its data.
 * @typedef {Extras & { raw: string, name: string, obstacles?: string, suspect?: boolean } & Record<'system' | 'needs' | 'flags' | 'method' | 'crc' | 'packed' | 'size' | 'disk' | 'attributes' | 'header' | 'data', number>} Entry
 */
/** @typedef {{ count: number, length: number, start: number, end: number, last: number }} Extent The records after the directory begin at `end`, and the last of them at `last`. */

export const LOCAL = 'PK\x03\x04';
const [CENTRAL, END64, LOCATOR, END] = ['PK\x01\x02', 'PK\x06\x06', 'PK\x06\x07', 'PK\x05\x06'];
const [CENTRAL_SIZE, END64_SIZE, LOCATOR_SIZE, END_SIZE] = [46, 56, 20, 22];
const [ZIP64, UNICODE_PATH, ASI_UNIX, LIBARCHIVE] = [0x0001, 0x7075, 0x756e, 0x6c78];
const [IN_32_BITS, IN_64_BITS] = [0xffff, 0xffffffff]; // these values of a field mean that ZIP64 has the number
export const DOS_FOLDER = 0x10;
const TYPE_FILE = 0o10;
const MAX_TAIL = 65 << 10; // the last record, its comment, and padding
const MAX_END64_SIZE = 16 << 10; // that bsdtar reads
const MAX_DIRECTORY = 256e6;
const WINDOW = 256 << 10;
const [INCOMPLETE, MALFORMED] = ['it is incomplete, or no ZIP archive', 'its directory is malformed'];

/** The archive is damaged or needs another program, which says nothing about what was put into it. */
export class Unreadable extends Error {}

/** @type {(ok: unknown, why: string) => void} */
export function expect(ok, why) {
  if (!ok) throw new Unreadable(why);
}

/** The error for an archive that programs would unpack in different ways. @param {string} why */
export const ambiguous = (why) => new ProofError('proof', why);

const CRC_TABLE = Uint32Array.from({ length: 256 }, (_, n) => {
  for (let bit = 0; bit < 8; bit++) n = n & 1 ? 0xedb88320 ^ (n >>> 1) : n >>> 1;
  return n;
});

/** @type {(bytes: Uint8Array, before?: number) => number} */
export function crc32(bytes, before = 0) {
  let crc = ~before;
  for (let i = 0; i < bytes.length; i++) crc = CRC_TABLE[(crc ^ bytes[i]) & 0xff] ^ (crc >>> 8);
  return ~crc >>> 0;
}

/** Little-endian numbers. */
export class Fields {
  /** @param {Uint8Array} bytes */
  constructor(bytes) {
    this.bytes = bytes;
    this.length = bytes.length;
  }

  /** @param {number} at */
  u16(at) {
    return this.bytes[at] + this.bytes[at + 1] * 2 ** 8;
  }

  /** @param {number} at */
  u32(at) {
    return this.u16(at) + this.u16(at + 2) * 2 ** 16;
  }

  /** @param {number} at */
  u64(at) {
    return Math.min(this.u32(at) + this.u32(at + 4) * 2 ** 32, 2 ** 53);
  }

  /** @param {number} start @param {number} [end] */
  part(start, end) {
    return new Fields(this.bytes.subarray(start, end));
  }

  /** @param {number} [start] @param {number} [end] @returns {string} */
  raw(start, end) {
    return rawOf(this.bytes.subarray(start, end));
  }

  /** @param {string} signature */
  begins(signature) {
    return this.raw(0, signature.length) === signature;
  }

  /** Counts the occurrences of a signature. @param {string} signature */
  count(signature) {
    let count = 0;
    for (let at = -1; (at = this.bytes.indexOf(signature.charCodeAt(0), at + 1)) >= 0; ) {
      if (this.raw(at, at + signature.length) === signature) count++;
    }
    return count;
  }
}

/** An archive. It reads ahead, because a browser is slow to begin a read, and most headers are close together. */
export class Source {
  #start = 0;
  #window = new Fields(new Uint8Array(0));

  /** @param {Blob} blob */
  constructor(blob) {
    this.blob = blob;
  }

  /** @param {number} offset @param {number} length */
  async read(offset, length) {
    expect(offset + length <= this.blob.size, INCOMPLETE);
    if (offset < this.#start || offset + length > this.#start + this.#window.length) {
      this.#window = new Fields(new Uint8Array(await this.blob.slice(offset, offset + Math.max(length, WINDOW)).arrayBuffer()));
      this.#start = offset;
    }
    return this.#window.part(offset - this.#start, offset - this.#start + length);
  }

  /** Returns the error for bytes that belong to no entry. Only a header there shows more than damage. @param {number} offset @param {string} otherwise */
  async unlisted(offset, otherwise) {
    return (await this.read(offset, LOCAL.length)).begins(LOCAL) ? ambiguous('it has entries that its directory does not list') : new Unreadable(otherwise);
  }
}

/** Reports whether a Unix mode has the type of a regular file, or none. @param {number} mode */
export const isRegular = (mode) => [0, TYPE_FILE].includes(mode >> 12);

/** @type {(extras: Extras, body: Fields, name: string) => void} */
function readUnicodePath(extras, body, name) {
  const NAME_OFFSET = 5; // after a version and the checksum of the first name
  const second = body.raw(NAME_OFFSET);
  if (body.length < NAME_OFFSET || second === name) return;
  const applies = !extras.truncated && body.bytes[0] === 1 && body.u32(1) === crc32(bytesOf(name));
  if (second === '') {
    extras.nameless ||= applies;
  } else {
    extras.seconds.push(second);
    extras.stale ||= !applies;
  }
}

/**
 * Returns the external attributes in libarchive's field, or 0. The field begins with a bitmap of its parts, whose last byte
 * is below 0x80. The two parts before the attributes have two bytes each.
 * @param {Fields} body
 */
function libarchiveAttributes(body) {
  const [HAS_SYSTEM, HAS_INTERNAL, HAS_EXTERNAL] = [1, 2, 4];
  const [bitmap, start] = [body.bytes[0], 1 + body.bytes.findIndex((byte) => byte < 0x80)];
  const at = start + 2 * [HAS_SYSTEM, HAS_INTERNAL].filter((part) => bitmap & part).length;
  return start > 0 && bitmap & HAS_EXTERNAL && at + 4 <= body.length ? body.u32(at) : 0;
}

/** @type {(data: Fields, name: string) => Extras} */
export function readExtras(data, name) {
  /** @type {Extras} */
  const extras = { zip64: [], seconds: [], stale: false, nameless: false, otherKind: false, truncated: false };
  while (data.length >= 4) {
    const [id, end] = [data.u16(0), 4 + data.u16(2)];
    const body = data.part(4, end);
    extras.truncated = end > data.length;
    if (id === ZIP64 && !extras.truncated) extras.zip64.push(body);
    if (id === UNICODE_PATH) readUnicodePath(extras, body, name);
    if (id === ASI_UNIX && body.length >= 6) extras.otherKind ||= !isRegular(body.u16(4)); // the mode follows a checksum
    if (id === LIBARCHIVE) {
      const attributes = libarchiveAttributes(body);
      extras.otherKind ||= !isRegular(attributes >>> 16) || Boolean(attributes & DOS_FOLDER);
    }
    data = data.part(end);
  }
  return extras;
}

/**
 * Replaces the numbers that are in the first ZIP64 field. One is NaN if it is missing, or if programs would take it from a
 * second field.
 * @type {(extras: Extras, numbers: number[]) => number[]}
 */
export function widen({ zip64 }, numbers) {
  let at = -8;
  return numbers.map((n) => (n === IN_64_BITS ? (zip64[0]?.u64((at += 8)) ?? NaN) : n)).map((n) => (n === IN_64_BITS && zip64.length > 1 ? NaN : n));
}

/** @type {(source: Source, narrow: Extent, locator: Fields) => Promise<Extent>} */
async function widenDirectory(source, narrow, locator) {
  const at = locator.u64(8);
  const space = narrow.end - LOCATOR_SIZE - at;
  expect(locator.u32(4) === 0 && space >= END64_SIZE, MALFORMED);
  const large = await source.read(at, END64_SIZE);
  const wide = { count: large.u64(32), length: large.u64(40), start: large.u64(48), end: at, last: narrow.last };
  const size = 12 + large.u64(4); // with the extensible data
  expect(large.begins(END64) && size >= END64_SIZE && size <= space && large.u64(16) === 0, MALFORMED);
  // bsdtar ignores any other record. Unless the last one has no offset, it then looks for headers in the wrong places.
  const usual = locator.u32(16) === 1 && large.u64(24) === wide.count && size <= MAX_END64_SIZE;
  expect(usual || narrow.start === IN_64_BITS, MALFORMED);
  expect([IN_32_BITS, wide.count].includes(narrow.count) && [IN_64_BITS, wide.length].includes(narrow.length) && [IN_64_BITS, wide.start].includes(narrow.start), MALFORMED);
  return wide;
}

/** @type {(source: Source) => Promise<Extent>} */
async function findDirectory(source) {
  const from = Math.max(0, source.blob.size - MAX_TAIL);
  const tail = await source.read(from, source.blob.size - from);
  const at = tail.raw().lastIndexOf(END, tail.length - END_SIZE);
  expect(at >= 0 && at + END_SIZE + tail.u16(at + 20) <= tail.length, INCOMPLETE);
  const last = tail.part(at);
  const extent = { count: last.u16(10), length: last.u32(12), start: last.u32(16), end: from + at, last: from + at };
  const disk = last.u16(4);
  expect([0, IN_32_BITS].includes(disk), 'it is one of several parts');
  if (at >= LOCATOR_SIZE && tail.part(at - LOCATOR_SIZE).begins(LOCATOR)) return widenDirectory(source, extent, tail.part(at - LOCATOR_SIZE));
  expect(disk === 0, MALFORMED);
  return extent;
}

/** Returns an entry, and the bytes after it. @type {(f: Fields) => [Entry, Fields]} */
function readEntry(f) {
  const extra = CENTRAL_SIZE + f.u16(28);
  const comment = extra + f.u16(30);
  const next = comment + f.u16(32);
  expect(next <= f.length, MALFORMED);
  const raw = f.raw(CENTRAL_SIZE, extra);
  const extras = readExtras(f.part(extra, comment), raw);
  const narrow = [f.u32(24), f.u32(20), f.u32(42)];
  const [size, packed, header] = widen(extras, narrow);
  expect(!Number.isNaN(size + packed + header), MALFORMED);
  const disk = f.u16(34) === IN_32_BITS ? (extras.zip64[0]?.u32(8 * narrow.filter((n) => n === IN_64_BITS).length) ?? NaN) : f.u16(34);
  return [{ ...extras, raw, name: '', system: f.bytes[5], needs: f.u16(6), flags: f.u16(8), method: f.u16(10), crc: f.u32(16), packed, size, disk, attributes: f.u32(38), header, data: 0 }, f.part(next)];
}

/**
 * Reports whether programs could find another directory in `all`, whose first bytes are the entries. Some compute its start
 * from its end. If other bytes follow the entries, such as a digital signature or the extensible data of ZIP64, they begin
 * in the wrong place, and must find nothing that they can use.
 * @type {(extent: Extent, all: Fields, used: number, entries: number) => boolean}
 */
function hidesRecords({ start, end }, all, used, entries) {
  const [padding, records] = [all.part(used, end - start), all.part(end - start)];
  if (padding.length === 0 && records.length <= END64_SIZE + LOCATOR_SIZE) return false;
  return all.count(CENTRAL) !== entries || [LOCAL, END64, END].some((signature) => padding.count(signature) + records.part(END64.length).count(signature) > 0);
}

/**
 * Returns the entries, and the offset at which their data must end.
 * @type {(source: Source) => Promise<{ entries: Entry[], end: number }>}
 */
export async function readDirectory(source) {
  const extent = await findDirectory(source);
  const { count, length, start, end, last } = extent;
  const before = end - length - start;
  expect(before >= 0, MALFORMED);
  const unlisted = before > 0 && (await source.unlisted(before, MALFORMED));
  if (unlisted instanceof ProofError) throw unlisted; // as when two archives are joined
  expect(last - start <= MAX_DIRECTORY, 'it has too many files');
  const all = await source.read(start, last - start);
  /** @type {Entry[]} */
  const entries = [];
  let rest = all.part(0, length);
  while (rest.begins(CENTRAL)) {
    const [entry, after] = readEntry(rest);
    entries.push(entry);
    rest = after;
  }
  // The Finder lets the count overflow instead of using ZIP64.
  expect([entries.length, entries.length % 0x10000].includes(count) && !hidesRecords(extent, all, length - rest.length, entries.length), MALFORMED);
  return { entries, end: start };
}
