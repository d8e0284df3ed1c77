// The verifier for files that people have saved, pasted or mailed; saved.d.ts describes it. It undoes
// what can be undone, and gives the exact bytes to the modules of index.js, which alone decide.
import { ProofError, byte, bytesOf, need, orNull, rawOf, textOf } from "./bytes.js";
import { Lines, damage, endsInsideSignature, filledLength, headerIndex, inspectCharacters, inspectCheckpoint, inspectContainer, inspectProof, isHeader, lineAt } from "./damage.js";
import * as exact from "./index.js";
import { parseKey } from "./note.js";

export * from "./index.js";

/** @typedef {import("./index.js").Bytes} Bytes */

const MAX_PROOF = 256 << 20;
const MAX_TEXT = 1 << 20;
const MAX_KEY_LINE = 4 << 10;
const MARK = "\xef\xbb\xbf";

/** @type {(raw: string) => string} */
function fromUTF16(raw) {
  const low = raw[0] === "\xff" ? 0 : 1;
  const units = Uint16Array.from({ length: (raw.length >> 1) - 1 }, (_, i) => raw.charCodeAt(2 * i + 2 + low) | (raw.charCodeAt(2 * i + 3 - low) << 8));
  let text = "";
  for (let i = 0; i < units.length; i += 8192) text += byte(...units.subarray(i, i + 8192));
  const half = text.search(/\p{Cs}/u);
  if (half >= 0) throw new ProofError("format", `line ${lineAt(text, half)}: half of a UTF-16 surrogate pair`);
  if (raw.length % 2) throw new ProofError("format", `line ${lineAt(text, text.length)}: the file ends in the middle of a UTF-16 character`);
  return rawOf(text);
}

/**
 * Returns a file as UTF-8 without a byte order mark (`decoded`), and also with one line feed after each
 * line and no blank lines at the end (`text`). `open` says that its last line had no line ending.
 * @type {(file: Bytes, limit: number) => { decoded: string, text: string, open: boolean }}
 */
function read(file, limit) {
  need(!(file.length > limit), "format", `the file has more than ${limit} bytes`);
  const raw = rawOf(file);
  const zeros = Array.from(raw.slice(0, 4), (c) => (c === "\0" ? "0" : "x")).join("");
  need(!/^(\xff\xfe\0\0|\0\0\xfe\xff)/.test(raw), "format", "the file is UTF-32; save it as UTF-8");
  const marked16 = /^(\xff\xfe|\xfe\xff)/.test(raw);
  need(marked16 || (zeros !== "0x0x" && zeros !== "x0x0"), "format", "the file looks like UTF-16 without a byte order mark; save it as UTF-8");
  const decoded = marked16 ? fromUTF16(raw) : raw.slice(raw.startsWith(MARK) ? MARK.length : 0);
  const lines = `${decoded}\n`.replaceAll("\r\n", "\n");
  const filled = filledLength(lines);
  const text = filled === 0 ? "" : lines.slice(0, lines.indexOf("\n", filled) + 1);
  return { decoded, text, open: !/[\r\n]/.test(decoded.slice(filledLength(decoded))) };
}

/**
 * Finds the first "-----WORD GRAVEN PROOF-----" at or after `from`. Its spaces may have become line breaks.
 * @type {(text: string, from: number, word: string) => { start: number, end: number, dashed: boolean } | undefined}
 */
function findBoundary(text, from, word) {
  const boundary = new RegExp(`${word}[ \\t\\r\\n>=\xc2\xa0]*GRAVEN[ \\t\\r\\n>=\xc2\xa0]*PROOF`, "g");
  boundary.lastIndex = from;
  const found = boundary.exec(text);
  if (!found) return;
  const [start, end] = [found.index, boundary.lastIndex];
  const dashed = text.endsWith("-----", start) && text.startsWith("-----", end);
  return dashed ? { start: start - 5, end: end + 5, dashed } : { start, end, dashed };
}

/**
 * Decodes the one armored proof in a text. A plain proof is never searched, because the name of a key
 * in it may look like armor.
 * @type {(text: string) => { proof: string, line: number } | undefined}
 */
function findArmor(text) {
  const plain = headerIndex(text);
  if (plain === 0) return;
  /** @type {(cause: import("./damage.js").Cause, offset: number) => ProofError} */
  const at = (cause, offset) => damage(cause, lineAt(text, offset));
  const begin = findBoundary(text, 0, "BEGIN");
  const end = findBoundary(text, begin?.end ?? 0, "END");
  if (!begin && end) throw at("noBegin", end.start);
  if (!begin) return;
  if (!begin.dashed) throw inspectContainer(text) ?? at("boundary", begin.start);
  const second = findBoundary(text, begin.end, "BEGIN");
  // A reader of the file would take a plain proof beside the armor for the one that was verified.
  if (second || plain > 0) throw at("several", second?.start ?? Math.max(plain, begin.start));
  if (!end) throw at("truncated", text.length - 1);
  if (!end.dashed) throw at("boundary", end.start);
  const body = text.slice(begin.end, end.start);
  const wrong = body.search(/[^A-Za-z0-9+/= \t\r\n>\xc2\xa0]|\xc2(?!\xa0)|(?<!\xc2)\xa0/);
  if (wrong >= 0) throw "<&".includes(body[wrong]) ? at("html", begin.end + wrong) : (inspectContainer(text) ?? at("notBase64", begin.end + wrong));
  const digits = body.replace(/=(3D|20)|[^A-Za-z0-9+/]/g, "");
  const proof = orNull(() => atob(digits));
  if (proof === null || !btoa(proof).startsWith(digits)) throw at("incomplete", begin.start);
  return { proof, line: lineAt(text, begin.start) };
}

/**
 * Any other error is a verdict on a file that parsed, and may be evidence, so no guess must replace it.
 * @type {(error: unknown) => error is ProofError}
 */
const mayBeDamage = (error) => error instanceof ProofError && ["format", "signature", "origin"].includes(error.code);

/** @type {<T>(file: Bytes, use: (bytes: Uint8Array) => T) => T} */
export function readProof(file, use) {
  const { decoded, text, open } = read(file, MAX_PROOF);
  if (isHeader(decoded.slice(0, decoded.indexOf("\n"))) && decoded.includes("\r\n")) {
    try {
      return use(bytesOf(decoded)); // the first line was not converted, so the carriage return may be signed
    } catch (error) {
      if (!(error instanceof ProofError) || error.code === "damaged" || error.code === "subject") throw error;
    }
  }
  const armor = findArmor(text);
  if (!armor && open && endsInsideSignature(text)) throw inspectProof(text) ?? damage("truncated", lineAt(text, text.length - 1));
  try {
    return use(bytesOf(armor?.proof ?? text));
  } catch (error) {
    // Half of the word in the second line would pass for a claim of a newer version.
    if (!mayBeDamage(error)) throw (/^.*\n.*\n$/.test(text) && inspectProof(text)) || error;
    if (!armor) throw inspectProof(text) ?? error;
    throw error.code === "format" || inspectProof(armor.proof) ? Object.assign(damage("incomplete", armor.line), { cause: error }) : error;
  }
}

/** @type {(file: Bytes) => string} */
export function readText(file) {
  const text = textOf(read(file, MAX_TEXT).text);
  if (text === null) throw new ProofError("format", "the file is neither UTF-8 nor UTF-16 with a byte order mark");
  return text;
}

/** @type {(raw: string) => ReturnType<typeof parseKey> | null} */
const keyOf = (raw) => orNull(() => parseKey(textOf(raw)));
/** @type {(raw: string) => boolean} */
const hasKey = (raw) => raw.length < MAX_KEY_LINE && raw.split(/[ \t]+/).some(keyOf);

/**
 * Explains why the current line, trimmed to `key`, is not a key.
 * @type {(l: Lines, key: string) => ProofError | undefined}
 */
function inspectKey(l, key) {
  const cause = inspectCharacters(key);
  if (key[0] === "{" || key.includes('": "')) return l.is("inJSON");
  if (cause) return l.is(cause);
  if (keyOf(key.replace(/^["'`]|["'`]$/g, ""))) return l.is("inQuotes");
  if (keyOf(key.replace(/=([0-9A-F]{2})/g, (_, hex) => byte(parseInt(hex, 16))))) return l.is("quotedPrintable");
  if (l.softBreak) return l.brokenOff();
  for (let joined of [l.line, `${l.line} `]) {
    for (const next = l.copy(); joined.length < MAX_KEY_LINE && next.next() && next.line !== ""; ) if (hasKey((joined += next.line))) return l.brokenOff();
  }
  if (hasKey(key)) return l.is(keyOf(key.split(/[ \t]/)[0]) ? "textAfter" : "textBefore");
  const { length } = key.split("+").slice(2).join("+");
  if (l.rest === "" && length !== 44 && length < 1752) return l.is("truncated");
}

/** @type {(file: Bytes, types?: number[]) => string} */
export function readVKey(file, types) {
  const { text } = read(file, MAX_TEXT);
  /** @type {ProofError | undefined} */
  let broken, otherType;
  for (const l = new Lines(text); l.next(); ) {
    const line = rawOf(textOf(l.line)?.trim() ?? ""); // trim also removes a byte order mark
    if (line.includes("PRIVATE+KEY+")) broken ??= new ProofError("format", `line ${l.number}: this is a signing key, which must stay private; use the matching verifier key`);
    if (!/(\+|&#43;)[0-9a-f]{8}(\+|&#43;|$)/.test(line)) continue;
    const key = keyOf(line) ?? keyOf(MARK + line); // the key's name may begin with U+FEFF
    if (key && (!types || types.includes(key.type))) return key.vkey;
    if (key) otherType ??= new ProofError("format", `line ${l.number}: key ${key.id} has type ${key.type}, expected ${types?.join(" or ")}`);
    else broken ??= inspectKey(l, line) ?? refusalOf(line, l.number);
  }
  throw inspectContainer(text) ?? broken ?? otherType ?? new ProofError("format", "line 1: expected a verifier key, NAME+HHHHHHHH+base64");
}

/** @type {(raw: string, line: number) => ProofError | undefined} */
function refusalOf(raw, line) {
  try {
    parseKey(textOf(raw));
  } catch (error) {
    if (error instanceof ProofError) return new ProofError(error.code, `line ${line}: ${error.message}`);
  }
}

/** @type {(file: Bytes, vkeys: Bytes[], options?: { subject?: string, actor?: Bytes, within?: object, newOrigins?: object }) => import("./index.js").Result} */
export function verify(file, vkeys, { subject, actor, within, newOrigins } = {}) {
  const keys = vkeys.map((vkey) => readVKey(vkey));
  const options = { subject, within, newOrigins, actor: actor === undefined ? undefined : readVKey(actor) };
  return readProof(file, (bytes) => exact.verify(bytes, keys, options));
}

/** @type {(note: Bytes, vkeys: Bytes[]) => import("./index.js").Checkpoint} */
export function openCheckpoint(note, vkeys) {
  const keys = vkeys.map((vkey) => readVKey(vkey));
  const { text, open } = read(note, MAX_TEXT);
  if (open && endsInsideSignature(text)) throw inspectCheckpoint(text) ?? damage("truncated", lineAt(text, text.length - 1));
  try {
    return exact.openCheckpoint(bytesOf(text), keys);
  } catch (error) {
    const marked = rawOf(note).startsWith(MARK) && orNull(() => exact.openCheckpoint(bytesOf(MARK + text), keys));
    if (marked) return marked; // an origin may begin with U+FEFF
    throw (mayBeDamage(error) && inspectCheckpoint(text)) || error;
  }
}

/** @type {(file: Bytes) => string} */
export const originOf = (file) => readProof(file, exact.originOf);
