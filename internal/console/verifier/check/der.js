// Reads the Distinguished Encoding Rules of X.690, in raw strings.
import { ProofError, Reader, byte, hex, need } from "../bytes.js";

/** @typedef {{ tag: number, body: string, der: string }} Value */

export const BOOLEAN = 0x01;
export const INTEGER = 0x02;
export const BITS = 0x03;
export const OCTETS = 0x04;
export const OID = 0x06;
export const TIME = 0x18;
export const SEQUENCE = 0x30;
export const SET = 0x31;
const [CONSTRUCTED, INDEFINITE, MAX_DEPTH] = [0x20, 0x80, 48];

/** The tag of the constructed field [n]. @param {number} n */
export const field = (n) => 0xa0 + n;

const malformed = () => new ProofError("format", "its ASN.1 structure is malformed or incomplete");

/** @type {(tag: number, body: string) => string} */
export function encode(tag, body) {
  let length = "";
  for (let rest = body.length; rest > 0; rest >>>= 8) length = byte(rest & 0xff) + length;
  return byte(tag) + (body.length < 0x80 ? byte(body.length) : byte(0x80 + length.length) + length) + body;
}

/**
 * Reads a tag and a length. The length is null if it is indefinite.
 * @type {(r: Reader) => { tag: number, length: number | null }}
 */
function readHead(r) {
  if (r.raw.length - r.at < 2) throw malformed();
  const [tag, first] = [r.byte(), r.byte()];
  const length = first < INDEFINITE ? first : first === INDEFINITE ? null : parseInt(hex(r.take(first - INDEFINITE)), 16);
  if ((tag & 0x1f) === 0x1f || Number(length) > r.raw.length - r.at) throw malformed();
  return { tag, length };
}

/** Splits concatenated values. @param {string} raw */
export function split(raw) {
  /** @type {Value[]} */
  const values = [];
  for (const r = new Reader(raw); r.more; ) {
    const [start, { tag, length }] = [r.at, readHead(r)];
    const shortest = Number(length) < 0x80 ? 2 : 2 + Math.ceil(Number(length).toString(16).length / 2);
    if (length === null || r.at - start !== shortest) throw malformed();
    values.push({ tag, body: r.take(length), der: raw.slice(start, r.at) });
  }
  return values;
}

/** @type {(r: Reader, depth: number) => { tag: number, body: string }} */
function readBER(r, depth) {
  const { tag, length } = readHead(r);
  if (depth > MAX_DEPTH || (length === null && !(tag & CONSTRUCTED))) throw malformed();
  if (!(tag & CONSTRUCTED)) return { tag, body: r.take(length) };
  const [from, pieces] = [length === null ? r : new Reader(r.take(length)), tag === (OCTETS | CONSTRUCTED)];
  let body = "";
  while (length === null ? !from.skip("\0\0") : from.more) {
    const inner = readBER(from, depth + 1);
    if (pieces && inner.tag !== OCTETS) throw malformed();
    body += pieces ? inner.body : encode(inner.tag, inner.body);
  }
  return { tag: pieces ? OCTETS : tag, body };
}

/** Rewrites one BER value with the shortest definite lengths, and with each octet string in one piece. @param {string} raw */
export function definite(raw) {
  const r = new Reader(raw);
  const { tag, body } = readBER(r, 0);
  if (r.more) throw malformed();
  return encode(tag, body);
}

/** Reads concatenated values in order. */
export class Fields {
  /** @param {string} raw */
  constructor(raw) {
    this.rest = split(raw);
  }

  /** Returns the next value if it has the tag. @param {number} tag */
  optional(tag) {
    return this.rest[0]?.tag === tag ? this.rest.shift() : undefined;
  }

  /** @param {number} tag */
  next(tag) {
    const value = this.optional(tag);
    if (!value) throw malformed();
    return value;
  }

  /** Returns the fields of the next value. */
  enter(tag = SEQUENCE) {
    return new Fields(this.next(tag).body);
  }

  /** Returns all remaining values, which must have the tag. @param {number} tag */
  all(tag) {
    if (this.rest.some((value) => value.tag !== tag)) throw malformed();
    return this.rest.splice(0);
  }

  end() {
    if (this.rest.length > 0) throw malformed();
  }
}

/** Returns the fields of the only value in `raw`. @param {string} raw */
export function only(raw, tag = SEQUENCE) {
  const outer = new Fields(raw);
  const fields = outer.enter(tag);
  outer.end();
  return fields;
}

/** Reports whether the body of an INTEGER is not negative, and has its shortest form. @param {string} body */
export const isNatural = (body) => /^(\0$|\0[\x80-\xff]|[^\0\x80-\xff])/.test(body);

/** Returns an INTEGER, or -1 if it is negative, malformed or beyond 63 bits. @param {{ body: string }} value */
export const integerOf = ({ body }) => (isNatural(body) && body.length <= 8 ? parseInt(hex(body), 16) : -1);

/** Returns an object identifier in dotted form. @param {Value} value */
export function dotted({ body }) {
  if (!/^(?:(?:[\x81-\xff][\x80-\xff]*)?[^\x80-\xff])+$/.test(body)) throw malformed();
  const arcs = (body.match(/[\x80-\xff]*[^\x80-\xff]/g) ?? []).map((arc) => [...arc].reduce((n, c) => n * 128 + (c.charCodeAt(0) & 127), 0));
  const top = Math.min(2, Math.floor(arcs[0] / 40));
  return [top, arcs[0] - 40 * top, ...arcs.slice(1)].join(".");
}

/**
 * Returns a UTCTime or a GeneralizedTime as records spell times, so that times compare as strings.
 * @param {Value | undefined} value
 */
export function timeOf(value) {
  const text = value?.tag === TIME ? value.body : value?.tag === TIME - 1 ? (value.body < "50" ? "20" : "19") + value.body : "";
  const [, year, month, day, hour, minute, second, fraction = ""] = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.(\d+))?Z$/.exec(text) ?? [];
  const seconds = `${year}-${month}-${day}T${hour}:${minute}:${second}`;
  need(new Date(`${seconds}Z`).toJSON()?.startsWith(seconds), "format", "it has an invalid time");
  return `${seconds}.${fraction.padEnd(9, "0").slice(0, 9)}Z`;
}
