// The directory of a ZIP archive (APPNOTE 4.3.12 to 4.3.16). As elsewhere, a raw string has one character for each byte.
import { ProofError, bytesOf, rawOf } from '../bytes.js';

/**
 * @typedef {object} Extras What the extra fields of a header say.
 * @property {Fields} [zip64]
 * @property {string[]} seconds Other names, raw and in UTF-8.
 * @property {boolean} stale One of them is not for this name.
 * @property {boolean} unusual
 */
/**
 * A record of the directory. `raw` is the name as it is stored, `name` is decoded, and `header` and `data` are offsets.
 * @typedef {Extras & { raw: string, name: string } & Record<'needs' | 'flags' | 'method' | 'crc' | 'packed' | 'size' | 'disk' | 'attributes' | 'header' | 'data', number>} Entry
 */
/** @typedef {{ count: number, length: number, start: number, end: number }} Extent `end` is where the records after the directory begin. */

export const LOCAL = 'PK\x03\x04';
const [CENTRAL, END64, LOCATOR, END] = ['PK\x01\x02', 'PK\x06\x06', 'PK\x06\x07', 'PK\x05\x06'];
const [CENTRAL_SIZE, END64_SIZE, LOCATOR_SIZE, END_SIZE] = [46, 56, 20, 22];
const [ZIP64, UNICODE_PATH] = [0x0001, 0x7075];
const MAY_MAKE_LINKS = [0x756e, 0x6c78]; // the extra fields of ASi and libarchive
const IN_64_BITS = 0xffffffff;
const MAX_TAIL = 66_000; // the last record, its comment, and padding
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

/** @type {(data: Fields, name: string) => Extras} */
export function readExtras(data, name) {
  const NAME_OFFSET = 5; // after a version and the checksum of the first name
  /** @type {Extras} */
  const extras = { seconds: [], stale: false, unusual: false };
  while (data.length >= 4) {
    const [id, end] = [data.u16(0), 4 + data.u16(2)];
    const body = data.part(4, end);
    extras.unusual ||= end > data.length || MAY_MAKE_LINKS.includes(id) || (id === ZIP64 && Boolean(extras.zip64));
    if (id === ZIP64) extras.zip64 = body;
    if (id === UNICODE_PATH && body.length > NAME_OFFSET && body.raw(NAME_OFFSET) !== name) {
      extras.seconds.push(body.raw(NAME_OFFSET));
      extras.stale ||= body.bytes[0] !== 1 || body.u32(1) !== crc32(bytesOf(name));
    }
    data = data.part(end);
  }
  return extras;
}

/** Replaces the numbers that are in the ZIP64 field. Those that it lacks are NaN. @type {(extras: Extras, numbers: number[]) => number[]} */
export function widen({ zip64 }, numbers) {
  let at = -8;
  return numbers.map((n) => (n === IN_64_BITS ? (zip64?.u64((at += 8)) ?? NaN) : n));
}

/** @type {(source: Source, narrow: Extent, locator: Fields) => Promise<Extent>} */
async function widenDirectory(source, narrow, locator) {
  const at = narrow.end - LOCATOR_SIZE - END64_SIZE;
  expect(locator.u32(4) === 0 && locator.u64(8) === at && locator.u32(16) === 1, MALFORMED);
  const large = await source.read(at, END64_SIZE);
  const wide = { count: large.u64(32), length: large.u64(40), start: large.u64(48), end: at };
  expect(large.begins(END64) && large.u64(4) === END64_SIZE - 12 && large.u64(16) === 0 && large.u64(24) === wide.count, MALFORMED);
  expect([0xffff, wide.count].includes(narrow.count) && [IN_64_BITS, wide.length].includes(narrow.length) && [IN_64_BITS, wide.start].includes(narrow.start), MALFORMED);
  return wide;
}

/** @type {(source: Source) => Promise<Extent>} */
async function findDirectory(source) {
  const from = Math.max(0, source.blob.size - MAX_TAIL);
  const tail = await source.read(from, source.blob.size - from);
  const at = tail.raw().lastIndexOf(END);
  expect(at >= 0 && at + END_SIZE + tail.u16(at + 20) <= tail.length, INCOMPLETE);
  const last = tail.part(at);
  const extent = { count: last.u16(10), length: last.u32(12), start: last.u32(16), end: from + at };
  expect([0, IN_64_BITS].includes(last.u32(4)) && last.u16(8) === extent.count, 'it is one of several parts');
  if (at >= LOCATOR_SIZE && tail.part(at - LOCATOR_SIZE).begins(LOCATOR)) return widenDirectory(source, extent, tail.part(at - LOCATOR_SIZE));
  expect(last.u32(4) === 0, MALFORMED);
  return extent;
}

/**
 * Returns the entries, and the offset at which their data must end.
 * @type {(source: Source) => Promise<{ entries: Entry[], end: number }>}
 */
export async function readDirectory(source) {
  const { count, length, start, end } = await findDirectory(source);
  const before = end - length - start;
  if (before > 0) throw await source.unlisted(before, MALFORMED); // as when two archives are joined
  expect(before === 0, MALFORMED);
  expect(length <= MAX_DIRECTORY, 'it has too many files');
  /** @type {Entry[]} */
  const entries = [];
  for (let f = await source.read(start, length); f.length > 0; ) {
    const extra = CENTRAL_SIZE + f.u16(28);
    const comment = extra + f.u16(30);
    const next = comment + f.u16(32);
    expect(f.begins(CENTRAL) && next <= f.length, MALFORMED);
    const raw = f.raw(CENTRAL_SIZE, extra);
    const extras = readExtras(f.part(extra, comment), raw);
    const [size, packed, header] = widen(extras, [f.u32(24), f.u32(20), f.u32(42)]);
    expect(!Number.isNaN(size + packed + header), MALFORMED);
    entries.push({ ...extras, raw, name: '', needs: f.u16(6), flags: f.u16(8), method: f.u16(10), crc: f.u32(16), packed, size, disk: f.u16(34), attributes: f.u32(38), header, data: 0 });
    f = f.part(next);
  }
  // The Finder lets the count overflow instead of using ZIP64.
  expect([entries.length, entries.length % 0x10000].includes(count), MALFORMED);
  return { entries, end: start };
}
