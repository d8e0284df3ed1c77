// Explains why a saved file was refused. The causes and their lines are those of Go's package
// proof/saved. All texts here are raw strings (see bytes.js) in which every line ends with a line feed.
import { ProofError, base64, orNull, rawOf } from "./bytes.js";

const ORIGINAL = "get the original file";
const COMPLETE = "get the complete file";
const causes = {
  empty: ["the file is empty", COMPLETE],
  truncated: ["the file is truncated", COMPLETE],
  wrapped: ["the line was wrapped", ORIGINAL],
  quotedPrintable: ["the text is encoded as quoted-printable", "save the text from a mail program, not from the source of the message"],
  quoted: ['the line is quoted with ">"', ORIGINAL],
  indented: ["the line is indented", ORIGINAL],
  trailingSpace: ["the line ends with white space", ORIGINAL],
  lineEndings: ["the line endings are neither LF nor CRLF", "save the file with LF or CRLF line endings"],
  blankLines: ["blank lines were added or removed", ORIGINAL],
  hyphen: ["the em dash before the signature was replaced by a hyphen", ORIGINAL],
  charset: ["the em dash before the signature was garbled by a wrong character encoding", ORIGINAL],
  curlyQuotes: ["the line has curly quotes", ORIGINAL],
  noBreakSpace: ["the line has a no-break space", ORIGINAL],
  invisible: ["the line has an invisible character", ORIGINAL],
  html: ["the text is HTML", `${ORIGINAL}, as plain text`],
  richText: ["the file is an RTF, PDF or Word document", `${ORIGINAL}, as plain text`],
  inJSON: ["the text is inside JSON", "extract it with jq -r, or create the file without -o json"],
  inQuotes: ["the key is in quotation marks", "remove them"],
  textBefore: ["other text comes before the content", "remove that text"],
  textAfter: ["other text follows the content", "remove that text"],
  several: ["the file has more than one proof or checkpoint", "put each in a file of its own"],
  signingKey: ["this is a signing key, which must stay private", "check the name of the file"],
  malformed: ["the line does not follow the format", ORIGINAL],
  boundary: ["the five hyphens around BEGIN or END were changed", ORIGINAL],
  noBegin: ["the armored proof has no BEGIN line", COMPLETE],
  notBase64: ["the armored proof has a character that is not base64", ORIGINAL],
  incomplete: ["the armored proof is incomplete or was changed", COMPLETE],
};

/** @typedef {keyof typeof causes} Cause */
/** @typedef {ProofError | undefined} Finding */

const DASH = rawOf("— ");
const LONG_LINE = 40; // no program wraps shorter lines

/** @type {(cause: Cause, line: number) => ProofError} */
export const damage = (cause, line) => Object.assign(new ProofError("format", `line ${line}: ${causes[cause].join("; ")}`), { line, reason: cause });

/** @type {(text: string, offset: number) => number} */
export function lineAt(text, offset) {
  let line = 1;
  for (let at = text.indexOf("\n"); at >= 0 && at < offset; at = text.indexOf("\n", at + 1)) line++;
  return line;
}

/**
 * The length of `text` without trailing white space. A regular expression would take quadratic time.
 * @param {string} text
 */
export function filledLength(text) {
  let end = text.length;
  while (end > 0 && " \t\r\n".includes(text[end - 1])) end--;
  return end;
}

/** @param {string} line */
export const isHeader = (line) => /^(graven-(proof|rows|proposal) |c2sp\.org\/tlog-proof@v)\d+$/.test(line);
/** @param {string} text */
export const headerIndex = (text) => text.search(/graven-(proof|rows|proposal)( |\xc2\xa0)1|graven-rows( |\xc2\xa0)[23]|c2sp\.org\/tlog-proof@v1/);
/** @param {string} line */
const isHash = (line) => /^[A-Za-z0-9+/].{42}=$/s.test(line);
/** @param {string} signature Those of Ed25519 and ML-DSA-44 all end with padding. */
const isWhole = (signature) => signature.length % 4 === 0 && signature.endsWith("=");

/**
 * With a final newline added, the rest of an unknown key's signature would go unnoticed.
 * @param {string} text
 */
export function endsInsideSignature(text) {
  const last = text.slice(text.lastIndexOf("\n", text.length - 2) + 1, -1);
  return last.startsWith(DASH) && !isWhole(last.slice(last.lastIndexOf(" ") + 1));
}

/** @type {(text: string) => Finding} */
export function inspectContainer(text) {
  if (text === "") return damage("empty", 1);
  const start = text.slice(text.search(/[^ \t\n]/));
  if (["{\\rtf", "%PDF-", "PK\x03\x04"].some((magic) => start.startsWith(magic))) return damage("richText", 1);
  if (/^<(!doctype|html|head|meta|body|pre|div|span|p[> ])/i.test(start)) return damage("html", 1);
}

/** @type {(line: string, characters: string) => boolean} */
const hasAny = (line, characters) => [...characters].some((c) => line.includes(rawOf(c)));

/**
 * These traces can also occur in the name of a key, so this is only for lines that are known to be wrong.
 * @type {(line: string) => Cause | undefined}
 */
export function inspectCharacters(line) {
  if (/^=E2=80=94|=(3D|20)$/.test(line)) return "quotedPrintable";
  if (/^[ \t]*>/.test(line)) return "quoted";
  if (/<br|<\/|&(quot;|gt;|nbsp;|mdash;|#)/.test(line)) return "html";
  if (line.includes("\r")) return "lineEndings";
  if (hasAny(line, "\u00a0\u202f")) return "noBreakSpace";
  if (/^[ \t]/.test(line)) return "indented";
  if (line.includes(rawOf("{“"))) return "curlyQuotes";
  if (hasAny(line, "\u200b\u00ad\ufeff\0\x1a")) return "invisible";
  if (hasAny(line, "“”„‘’")) return "curlyQuotes";
  if (/[ \t]$/.test(line)) return "trailingSpace";
}

/** A position in a text: the current line, its number, and the text after it. */
export class Lines {
  line = "";

  /**
   * @param {string} rest
   * @param {number} number
   */
  constructor(rest, number = 0) {
    this.rest = rest;
    this.number = number;
  }

  next() {
    if (this.rest === "") return false;
    const end = this.rest.indexOf("\n");
    [this.line, this.rest] = end < 0 ? [this.rest, ""] : [this.rest.slice(0, end), this.rest.slice(end + 1)];
    this.number++;
    return true;
  }

  copy() {
    return Object.assign(new Lines(""), this);
  }

  /** @param {Cause} cause */
  is(cause) {
    return damage(cause, this.number);
  }

  /** @param {Cause} fallback What to say if the line shows no other cause. */
  blame(fallback) {
    if (this.line === "") return this.is("blankLines");
    return this.is(inspectCharacters(this.line) ?? (this.rest === "" && fallback === "malformed" ? "truncated" : fallback));
  }

  /** Quoted-printable ends a line of at most 76 characters with "=". */
  get softBreak() {
    return /^.{72,75}=$/s.test(this.line) && this.rest !== "";
  }

  brokenOff() {
    return this.is(this.rest === "" ? "truncated" : this.softBreak ? "quotedPrintable" : "wrapped");
  }
}

/** @type {(text: string) => Finding} */
export function inspectProof(text) {
  const [container, at] = [inspectContainer(text), headerIndex(text)];
  const key = text.indexOf("PRIVATE+KEY+"); // the parser's error would quote it
  if (container || at < 0) return container ?? (key < 0 ? undefined : damage("signingKey", lineAt(text, key)));
  const start = text.lastIndexOf("\n", at) + 1;
  const l = new Lines(text.slice(start), lineAt(text, start) - 1);
  l.next();
  if (!isHeader(l.line)) return l.line.includes("1\\n") ? l.is("inJSON") : l.blame(at > start ? "textBefore" : "wrapped");
  if (start > 0) {
    if (filledLength(text.slice(0, start)) === 0) return damage("blankLines", 1);
    return l.is(text.includes("\n=E2=80=94") ? "quotedPrintable" : "textBefore");
  }
  if (l.line.startsWith("graven-proposal")) return;
  for (;;) {
    const found = inspectBody(l) ?? inspectNote(l);
    if (found || !l.rest.startsWith("rows ")) return found;
  }
}

/** @type {(text: string) => Finding} */
export function inspectCheckpoint(text) {
  const container = inspectContainer(text);
  if (container || headerIndex(text) === 0) return container;
  return text[0] === "{" && text.includes("\\n\\n") ? damage("inJSON", 1) : inspectNote(new Lines(text));
}

/** @type {(l: Lines) => Finding} */
function inspectBody(l) {
  let hashes = false; // only hashes are left
  for (let previous = l.copy(); l.next(); previous = l.copy()) {
    if (hashes && l.line === "") return;
    if ((hashes && isHash(l.line)) || isHeader(l.line)) continue;
    if (hashes) return l.blame(!l.rest.includes("\n\n") && l.rest.includes(`\n${DASH}`) ? "blankLines" : "malformed");
    const found = inspectField(l, previous);
    if (found) return found;
    hashes = /^(sum|index) /.test(l.line);
  }
  return l.is("truncated");
}

/** @type {(l: Lines, previous: Lines) => Finding} */
function inspectField(l, previous) {
  const start = /^[a-z]+ [\d ]*/.exec(l.line); // a number may come before JSON
  if (!start) {
    if (l.line === "" || l.rest === "") return l.blame("malformed");
    if (/^[a-z]+$/.test(l.line) && l.line.length < LONG_LINE) return l.brokenOff();
    if (previous.line.length < LONG_LINE && !previous.line.endsWith(" ") && l.line[0] !== "{") return l.blame("malformed");
    const cause = inspectCharacters(l.line);
    return cause && cause !== "quotedPrintable" && cause !== "trailingSpace" ? l.is(cause) : previous.brokenOff();
  }
  const value = l.line.slice(start[0].length);
  if (value === "") return; // if its value is on the next line, that line shows it
  if (value[0] !== "{") {
    if (l.rest === "" && value.endsWith(" ")) return l.is("truncated"); // the file ends between two words
    if (l.line.startsWith("op ")) return; // a compressed op has a part of a key, and so any character
    const cause = inspectCharacters(l.line);
    return cause && l.is(cause);
  }
  const closed = value.endsWith("}");
  if (/^\{[^"}]/.test(value) || (!closed && value[filledLength(value) - 1] === "}")) return l.blame("malformed");
  if (!closed) return l.brokenOff();
}

/** @type {(l: Lines) => Finding} */
function inspectNote(l) {
  /** @type {((line: string) => boolean)[]} */
  const shapes = [(origin) => origin !== "" && !inspectCharacters(origin), (size) => /^\d+$/.test(size), isHash];
  for (const fits of shapes) {
    if (!l.next()) return l.is("truncated");
    if (!fits(l.line)) return l.blame("malformed");
  }
  while (l.next() && l.line !== "") if (l.line.startsWith(DASH)) return l.is("blankLines");
  if (l.rest === "") return l.is("truncated");
  for (let signed = false; !l.rest.startsWith("rows ") && l.next(); signed = true) {
    const found = inspectSignature(l, signed);
    if (found) return found;
  }
}

/** @type {(l: Lines, signed: boolean) => Finding} */
function inspectSignature(l, signed) {
  const [, mark, name, signature] = /^([^ ]*)(?: ([^ ]*))?(?: (.*))?$/s.exec(l.line) ?? [];
  const cause = inspectCharacters(l.line);
  if (l.line.startsWith(DASH)) {
    if (cause && (signature || cause !== "trailingSpace")) return l.is(cause);
    if (!signature) return l.brokenOff();
    if (orNull(() => base64(signature)) && (isWhole(signature) || l.rest.startsWith(DASH))) return;
    return isWhole(signature) ? l.is("malformed") : l.brokenOff();
  }
  if (l.rest === "" && DASH.startsWith(l.line)) return l.is("truncated");
  if (signed && (!signature || signature.length < 80 || signature.includes(" "))) {
    if (isHeader(l.line) || (l.line !== "" && l.rest.includes(`\n${DASH}`))) return l.is("several");
    return l.is(l.rest.startsWith(DASH) ? "blankLines" : "textAfter");
  }
  // Windows-1252 makes a curly quote of the dash's last byte.
  if (name === undefined || (cause && cause !== "curlyQuotes" && cause !== "trailingSpace")) return l.blame("malformed");
  return l.is(["-", "–", "−"].some((dash) => mark.endsWith(rawOf(dash))) ? "hyphen" : "charset");
}
