// The verifier for files that people have saved, pasted or mailed; saved.d.ts describes it. It undoes
// what can be undone, and gives the exact bytes to the modules of index.js, which alone decide.
import { ProofError, bytesOf, need, orNull, rawOf, textOf } from "./bytes.js";
import { damage, endsInsideSignature, headerIndex, headerOf, inspectCheckpoint, inspectProof } from "./damage.js";
import { decodeText } from "./decode.js";
import * as exact from "./index.js";
import { parseKey } from "./note.js";

export * from "./index.js";

/** @typedef {import("./index.js").Bytes} Bytes */

const MAX_PROOF = 256 << 20;
const MAX_TEXT = 1 << 20;
const MARK = "\xef\xbb\xbf";

/**
 * The length of `text` without trailing white space. A regular expression would take quadratic time.
 * @param {string} text
 */
function filledLength(text) {
  let end = text.length;
  while (end > 0 && " \t\r\n".includes(text[end - 1])) end--;
  return end;
}

/**
 * Returns a file as UTF-8 without a byte order mark (`decoded`), and also with one line feed after each
 * line and no blank lines at the end (`text`). `open` says that its last line had no line ending.
 * @type {(file: Bytes, limit: number) => { decoded: string, text: string, open: boolean }}
 */
function read(file, limit) {
  need(!(file.length > limit), "format", `the file has more than ${limit} bytes`);
  const raw = rawOf(file);
  let decoded = raw.slice(raw.startsWith(MARK) ? MARK.length : 0); // a proof may hold a part of a character, so UTF-8 is not checked
  if (/^(\xff\xfe|\xfe\xff)/.test(raw)) {
    const { text } = decodeText(bytesOf(raw));
    if (text === null) throw new ProofError("format", "the file is not valid UTF-16, and may be truncated");
    decoded = rawOf(text);
  }
  need(!decoded.slice(0, 2).includes("\0"), "format", "the file is UTF-32, or UTF-16 without a byte order mark; save it as UTF-8");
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
 * @type {(text: string) => { proof: string, begin: number } | undefined}
 */
function findArmor(text) {
  const plain = headerIndex(text);
  if (plain === 0) return;
  const begin = findBoundary(text, 0, "BEGIN");
  const end = findBoundary(text, begin?.end ?? 0, "END");
  if (!begin && end) throw damage("badArmor", text, end.start);
  if (!begin) return;
  if (!begin.dashed) throw damage("badArmor", text, begin.start);
  const second = findBoundary(text, begin.end, "BEGIN");
  // A reader of the file would take a plain proof beside the armor for the one that was verified.
  if (second || plain > 0) throw damage("several", text, second?.start ?? Math.max(plain, begin.start));
  if (!end) throw damage("truncated", text, text.length - 1);
  if (!end.dashed) throw damage("badArmor", text, end.start);
  const body = text.slice(begin.end, end.start);
  const wrong = body.search(/[^A-Za-z0-9+/= \t\r\n>\xc2\xa0]|\xc2(?!\xa0)|(?<!\xc2)\xa0/);
  if (wrong >= 0) throw damage("badArmor", text, begin.end + wrong);
  const digits = body.replace(/=(3D|20)|[^A-Za-z0-9+/]/g, "");
  const proof = orNull(() => atob(digits));
  if (proof === null || !btoa(proof).startsWith(digits)) throw damage("badArmor", text, begin.start);
  return { proof, begin: begin.start };
}

/**
 * Any other error is a verdict on a file that parsed, and may be evidence, so nothing must replace it.
 * @type {(error: unknown) => error is ProofError}
 */
const mayBeDamage = (error) => error instanceof ProofError && ["format", "signature", "origin"].includes(error.code);

/** @type {<T>(file: Bytes, use: (bytes: Uint8Array) => T) => T} */
export function readProof(file, use) {
  const { decoded, text, open } = read(file, MAX_PROOF);
  if (headerOf(decoded) && decoded.includes("\r\n")) {
    try {
      return use(bytesOf(decoded)); // the first line was not converted, so the carriage return may be signed
    } catch (error) {
      if (!(error instanceof ProofError) || error.code === "damaged" || error.code === "subject") throw error;
    }
  }
  const armor = findArmor(text);
  if (!armor && open && endsInsideSignature(text)) throw damage("truncated", text, text.length - 1);
  try {
    return use(bytesOf(armor?.proof ?? text));
  } catch (error) {
    // Half of the word in the second line would pass for a claim of a newer version.
    if (!mayBeDamage(error)) throw (/^.*\n.*\n$/.test(text) && inspectProof(text)) || error;
    if (!armor) throw inspectProof(text) ?? error;
    throw error.code === "format" || inspectProof(armor.proof) ? Object.assign(damage("badArmor", text, armor.begin), { cause: error }) : error;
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

/** @type {(file: Bytes, types?: number[]) => string} */
export function readVKey(file, types) {
  const { text } = read(file, MAX_TEXT);
  /** @type {ProofError | undefined} */
  let broken, otherType;
  for (const [i, written] of text.split("\n").entries()) {
    const line = rawOf(textOf(written)?.trim() ?? ""); // trim also removes a byte order mark
    if (line.includes("PRIVATE+KEY+")) broken ??= new ProofError("format", `line ${i + 1}: this is a signing key, which must stay private; use the matching verifier key`);
    if (!/\+[0-9a-f]{8}(\+|$)/.test(line)) continue;
    const key = keyOf(line) ?? keyOf(MARK + line); // the key's name may begin with U+FEFF
    if (key && (!types || types.includes(key.type))) return key.vkey;
    if (key) otherType ??= new ProofError("format", `line ${i + 1}: key ${key.id} has type ${key.type}, expected ${types?.join(" or ")}`);
    else broken ??= refusalOf(line, i + 1);
  }
  if (text === "") throw damage("empty", text, 0);
  throw broken ?? otherType ?? new ProofError("format", "line 1: expected a verifier key, NAME+HHHHHHHH+base64");
}

/** @type {(raw: string, line: number) => ProofError | undefined} */
function refusalOf(raw, line) {
  try {
    parseKey(textOf(raw));
  } catch (error) {
    if (error instanceof ProofError) return new ProofError(error.code, `line ${line}: ${error.code === "format" ? "malformed verifier key: " : ""}${error.message}`);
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
  if (open && endsInsideSignature(text)) throw damage("truncated", text, text.length - 1);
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
