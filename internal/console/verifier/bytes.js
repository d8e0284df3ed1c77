// Inside this package bytes are "raw" strings, one character for each byte. They compare as bytes
// do, and nothing is decoded, replaced or normalised on the way to a hash.
import { SHA256 } from "./third_party/noble.js";

export class ProofError extends Error {
  constructor(code, message) {
    super(message);
    this.name = "ProofError";
    this.code = code;
  }
}

// A message that takes longer to make than its check is passed as a function.
export function need(ok, code, message) {
  if (!ok) throw new ProofError(code, typeof message === "string" ? message : message());
}

// A platform may put faster code here, which must give the same answers: hash(raw) for hash, text(raw) for textOf, and
// ed25519(signature + key + message).
export const native = {};

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
const sha256 = (bytes) => new SHA256().update(bytes).digest();
const beyondASCII = /[^\0-\x7f]/;
export const byte = String.fromCharCode;

// The raw form of a Uint8Array, or of the UTF-8 of a text.
export function rawOf(data) {
  if (typeof data === "string") {
    if (!beyondASCII.test(data)) return data;
    need(!/\p{Cs}/u.test(data), "format", "the text is not valid Unicode");
    data = new TextEncoder().encode(data);
  }
  if (!ArrayBuffer.isView(data)) throw new TypeError("expected a string or a Uint8Array");
  let raw = "";
  for (let i = 0; i < data.length; i += 8192) {
    raw += byte.apply(null, data.length > 8192 ? data.subarray(i, i + 8192) : data);
  }
  return raw;
}

export function bytesOf(raw) {
  const bytes = new Uint8Array(raw.length);
  for (let i = 0; i < raw.length; i++) bytes[i] = raw.charCodeAt(i);
  return bytes;
}

export function orNull(attempt) {
  try {
    return attempt();
  } catch {
    return null;
  }
}

// The text that bytes spell; null if they are not UTF-8.
export const textOf = (raw) => (beyondASCII.test(raw) ? orNull(() => (native.text ? native.text(raw) : decoder.decode(bytesOf(raw)))) : raw);
export const hex = (raw) => Array.from(raw, (c) => c.charCodeAt(0).toString(16).padStart(2, "0")).join("");
export const hash = (raw) => native.hash?.(raw) ?? rawOf(sha256(bytesOf(raw)));
export const rawID = (raw) => "sha256:" + hex(hash(raw));
export const idOf = (data) => "sha256:" + hex(rawOf(sha256(typeof data === "string" ? bytesOf(rawOf(data)) : data)));

// Foreign text for a message: short, and printable ASCII.
export const show = (text) => JSON.stringify(text.slice(0, 80)).replace(/[^ -~]/g, "?");

export function base64(text) {
  const raw = orNull(() => atob(text));
  need(raw !== null && btoa(raw) === text, "format", () => `${show(text)} is not canonical base64`);
  return raw;
}

export function hash64(text) {
  const raw = base64(text);
  need(raw.length === 32, "format", `a hash has ${raw.length} bytes, expected 32`);
  return raw;
}

export function decimal(text, bits = 63n) {
  need(/^(0|[1-9]\d{0,19})$/.test(text) && BigInt(text) < 1n << bits, "format", () => `${show(text)} is not a number below 2^${bits}`);
  return BigInt(text);
}

export function bigEndian(number, width) {
  let raw = "";
  for (let n = BigInt(number); n && raw.length < width; n >>= 8n) raw = byte(Number(n & 255n)) + raw;
  return raw.padStart(width, "\0");
}

export const numberOf = (raw) => BigInt("0x" + hex(raw));

export function commonPrefix(a, b) {
  let n = 0;
  while (n < a.length && a[n] === b[n]) n++;
  return n;
}

// Reads raw bytes from the front.
export class Reader {
  at = 0;

  constructor(raw) {
    this.raw = raw;
  }

  get more() {
    return this.at < this.raw.length;
  }

  expect(ok, what) {
    if (!ok) throw new ProofError("format", `expected ${what} near byte ${this.at}, before ${show(this.raw.slice(this.at))}`);
  }

  end() {
    this.expect(!this.more, "the end");
  }

  take(n) {
    this.expect(n <= this.raw.length - this.at, "more bytes");
    return this.raw.slice(this.at, (this.at += n));
  }

  byte() {
    return this.take(1).charCodeAt(0);
  }

  sees(text) {
    return this.raw.startsWith(text, this.at);
  }

  skip(text) {
    if (!this.sees(text)) return false;
    this.at += text.length;
    return true;
  }

  until(mark) {
    const start = this.at;
    const end = this.raw.indexOf(mark, start);
    this.expect(end >= 0, "the end of a line or string");
    this.at = end + 1;
    return this.raw.slice(start, end);
  }

  varint(bits = 64n) {
    for (let n = 0n, shift = 0n; ; shift += 7n) {
      const b = this.byte();
      n |= BigInt(b & 127) << shift;
      this.expect(shift < 64n && n < 1n << bits && (b > 0 || shift === 0n), "a shorter varint");
      if (b < 128) return n;
    }
  }

  number() {
    return Number(this.varint(53n));
  }

  // The rest of the next line, which must begin with the word.
  line(word) {
    this.expect(this.skip(word + " "), `a line "${word}"`);
    return this.until("\n");
  }

  lines(word) {
    const lines = [];
    while (this.skip(word + " ")) lines.push(this.until("\n"));
    return lines;
  }
}
