// Tells a saved file that has lost its layout from one whose content is wrong, as Go's package proof/saved does.
// All texts here are raw strings (see bytes.js) in which every line ends with a line feed.
import { ProofError, rawOf } from "./bytes.js";

const ORIGINAL = "get the original file";
const causes = {
  empty: ["the file is empty", ORIGINAL],
  truncated: ["the file is truncated", ORIGINAL],
  reformatted: ["the file is truncated, or was reformatted by a mail program or an editor", ORIGINAL],
  several: ["the file has more than one proof", "put each in a file of its own"],
  signingKey: ["this is a signing key, which must stay private", "check the name of the file"],
  badArmor: ["the armored proof is incomplete or was changed", ORIGINAL],
};

/** @typedef {ProofError | undefined} Finding */

/** @type {(cause: keyof typeof causes, text: string, offset: number) => ProofError} */
export function damage(cause, text, offset) {
  let line = 1;
  for (let at = text.indexOf("\n"); at >= 0 && at < offset; at = text.indexOf("\n", at + 1)) line++;
  return Object.assign(new ProofError("format", `line ${line}: ${causes[cause].join("; ")}`), { line, reason: cause });
}

// The shapes of lines. Those of a field and a signature are wider than the parser's, so that changed content keeps the parser's verdict.
const DASH = rawOf("— ");
const HEADER = String.raw`(?:graven-(?:proof|rows|proposal) |c2sp\.org/tlog-proof@v)\d+\n`;
const FIELD = String.raw`[a-z]+ [\d ]*(?:\{(?:"[^\n]*)?\}|[^\d {\n][^\n]*)?\n`;
const HASH = String.raw`[A-Za-z0-9+/][^\n]{42}=\n`;
const SIGNATURE = String.raw`${DASH}[^ \n]+ (?:[A-Za-z0-9+/]{4})*[A-Za-z0-9+/]{2}[A-Za-z0-9+/=]=\n`;
/** What may follow a header. The last alternative is a checkpoint up to its signatures. */
const PART = new RegExp(String.raw`(${SIGNATURE})|${FIELD}(?:${HEADER})?|${HASH}|\n[^ \t\n][^\n]*\n\d+\n${HASH}(?:[^\n]+\n)*\n`, "gy");

/** The first line of a text, if it is a header. @param {string} text */
export const headerOf = (text) => new RegExp(`^${HEADER}`).exec(text)?.[0];
/** @param {string} text */
export const headerIndex = (text) => text.search(/graven-(proof|rows|proposal)( |\xc2\xa0)1|graven-rows( |\xc2\xa0)[23]|c2sp\.org\/tlog-proof@v1/);

/**
 * Whether the last line is a signature that lacks its end. With a final newline added, the rest of an unknown key's
 * signature would go unnoticed. Those of Ed25519 and ML-DSA-44 all end with padding.
 * @param {string} text
 */
export function endsInsideSignature(text) {
  const last = text.slice(text.lastIndexOf("\n", text.length - 2) + 1, -1);
  const signature = last.slice(last.lastIndexOf(" ") + 1);
  return last.startsWith(DASH) && (signature.length % 4 !== 0 || !signature.endsWith("="));
}

/**
 * The offset, at or after `from`, at which a text stops having the layout of a proof, or -1.
 * @type {(text: string, from: number) => number}
 */
function misfit(text, from) {
  let signed = false;
  for (const [part, signature] of text.slice(from).matchAll(PART)) [from, signed] = [from + part.length, Boolean(signature)];
  if (from < text.length) return from;
  return signed ? -1 : text.length - 1;
}

/**
 * The error for an empty file or a signing key, which a parser's error would quote.
 * @type {(text: string) => Finding}
 */
function inspectOther(text) {
  if (text === "") return damage("empty", text, 0);
  const key = text.indexOf("PRIVATE+KEY+");
  if (key >= 0) return damage("signingKey", text, key);
}

/** @type {(text: string) => Finding} */
export function inspectProof(text) {
  const [start, header] = [headerIndex(text), headerOf(text)];
  if (start < 0 || header === "graven-proposal 1\n") return inspectOther(text);
  const at = header ? misfit(text, header.length) : start;
  if (at >= 0) return damage("reformatted", text, at);
}

/** @type {(text: string) => Finding} */
export function inspectCheckpoint(text) {
  const other = inspectOther(text);
  if (other || headerOf(text)) return other;
  const at = misfit(`\n${text}`, 0); // as in a proof, after a blank line
  if (at >= 0) return damage("reformatted", text, at - 1);
}
