// Tells converted line endings from tampering. Git, unzip -a and transfers in text mode convert them.
import { bytesOf, hex, rawOf, textOf } from "../bytes.js";
import { SHA256 } from "../third_party/noble.js";
import { SUMS, Stream } from "./files.js";

/** @import { Folder } from "./types.js" */
/** @typedef {(name: string, blob: Blob) => Stream} Open */

const BINARY_WITHIN = 8000; // like Git, take a file with a zero byte this early as binary

/**
 * Passes on a file in chunks, with one kind of line ending.
 * @param {Stream} stream
 * @param {string} ending
 * @param {(chunk: Uint8Array<ArrayBuffer>) => unknown} consume
 */
async function convert(stream, ending, consume) {
  let held = ""; // a CR whose LF may begin the next chunk
  await stream.sum((chunk) => {
    const raw = held + rawOf(chunk);
    held = raw.endsWith("\r") ? "\r" : "";
    consume(bytesOf(raw.slice(0, raw.length - held.length).replace(/\r?\n/g, ending)));
  });
  consume(bytesOf(held));
}

/** @type {(stream: Stream, ending: string) => Promise<Blob>} */
async function converted(stream, ending) {
  /** @type {Blob[]} */
  const parts = [];
  await convert(stream, ending, (chunk) => parts.push(new Blob([chunk])));
  return new Blob(parts);
}

/**
 * Returns a file with the line endings that give it this SHA-256, or null if it needs no others or none help.
 * @type {(open: Open, name: string, blob: Blob | null, sum?: string) => Promise<Blob | null>}
 */
async function original(open, name, blob, sum) {
  if (!blob || !sum || (await blob.slice(0, BINARY_WITHIN).text()).includes("\0") || (await open(name, blob).sum()) === sum) return null;
  const marked = new Blob(["\ufeff", blob]); // dos2unix also removes a byte order mark
  for (const [text, ending] of /** @type {const} */ ([[blob, "\n"], [blob, "\r\n"], [marked, "\r\n"], [marked, "\n"]])) {
    const hash = new SHA256();
    await convert(open(name, text), ending, (chunk) => hash.update(chunk));
    if (hex(rawOf(hash.digest())) === sum) return converted(open(name, text), ending);
  }
  return null;
}

/**
 * Reads the hashes of all files, or of one.
 * @type {(sums: Stream, only?: string) => Promise<Map<string, string>>}
 */
async function readSums(sums, only) {
  const listed = new Map();
  for (let line; (line = await sums.line()); ) {
    const name = textOf(line.slice(66, -1));
    if (!only || name === only) listed.set(name, line.slice(0, 64));
  }
  return listed;
}

/**
 * If line endings explain why a file has failed, this returns a view of the folder in which all files have their
 * original ones. It follows SHA256SUMS without trusting it, so the view must be verified in full.
 * @param {Folder} folder
 * @param {string} failed the name of the file
 * @param {() => void} tick is called for each chunk, and may throw
 * @returns {Promise<Folder | null>}
 */
export async function withOriginalLineEndings(folder, failed, tick) {
  /** @type {Open} */
  const open = (name, blob) => new Stream(name, blob, tick);
  const found = await folder.file(SUMS);
  if (!found) return null;
  const sums = await converted(open(SUMS, found), "\n");
  const explained = failed === SUMS ? sums.size !== found.size
    : await original(open, failed, await folder.file(failed), (await readSums(open(SUMS, sums), failed)).get(failed));
  if (!explained) return null;
  const listed = await readSums(open(SUMS, sums));
  return {
    list: (name) => folder.list(name),
    spellingOf: folder.spellingOf,
    async file(name) {
      if (name === SUMS) return sums;
      const blob = await folder.file(name);
      return (await original(open, name, blob, listed.get(name))) ?? blob;
    },
  };
}
