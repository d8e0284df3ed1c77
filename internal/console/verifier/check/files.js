// Reads the files of a package in the order of SHA256SUMS, and checks each against its line (§31.1).
import { hex, rawOf, textOf } from "../bytes.js";
import { SHA256 } from "../third_party/noble.js";
import { excerpt, wrong } from "./errors.js";
import { isName } from "./names.js";

/** @import { Folder, Options } from "./types.js" */
/** @typedef {(chunk: Uint8Array<ArrayBuffer>, offset: number) => unknown} Consumer */

export const SUMS = "SHA256SUMS";
export const MAX_PROOF = 64 << 20;
const CHUNK = 1 << 20; // a multiple of the AES block
const MAX_LINE = 256 << 10; // far above any line of the trail, whose cells are limited by the log
const READ_AHEAD = 32; // files; a browser takes much longer to open a small file than to hash it

/** @param {string} name */
export const folderOf = (name) => name.slice(0, Math.max(0, name.lastIndexOf("/")));

/** A file that is hashed while it is read. */
export class Stream {
  #hash = new SHA256();
  #buffer = "";
  #tick;
  /** @type {Promise<ArrayBuffer> | undefined} the next chunk, if it was asked for early */
  #early;
  offset = 0;
  /** The number of the line that was read last. */
  number = 0;

  /**
   * @param {string} name
   * @param {Blob} blob
   * @param {(bytes: number) => void} tick is called for each chunk
   */
  constructor(name, blob, tick) {
    this.name = name;
    this.blob = blob;
    this.#tick = tick;
  }

  get #more() {
    return this.offset < this.blob.size;
  }

  /** The share of the file that was returned as lines. */
  get share() {
    return (this.offset - this.#buffer.length) / this.blob.size;
  }

  #request() {
    return (this.blob.size > CHUNK ? this.blob.slice(this.offset, this.offset + CHUNK) : this.blob).arrayBuffer();
  }

  /** Asks for the next chunk now. An error is reported when the chunk is needed. */
  readAhead() {
    this.#early = this.#request();
    this.#early.catch(() => {});
    return this;
  }

  async #chunk() {
    const request = this.#early ?? this.#request();
    this.#early = undefined;
    const buffer = await request.catch((cause) => {
      throw new Error(`${this.name}: ${cause.message}`, { cause });
    });
    const chunk = new Uint8Array(buffer);
    if (chunk.length !== Math.min(CHUNK, this.blob.size - this.offset)) throw wrong(this.name, "the file changed while it was being verified");
    this.offset += chunk.length;
    this.#hash.update(chunk);
    this.#tick(chunk.length);
    return chunk;
  }

  /**
   * Reads the rest of the file, and returns the SHA-256 of all of it in hex.
   * @param {Consumer} [consume]
   * @returns {Promise<string>}
   */
  async sum(consume) {
    while (this.#more) {
      const offset = this.offset;
      const chunk = await this.#chunk();
      await consume?.(chunk, offset);
    }
    return hex(rawOf(this.#hash.digest()));
  }

  /**
   * Returns the next raw line with its line feed, or what is left of the file. A length overrides the line feed.
   * @param {number} [length]
   */
  async line(length) {
    const end = () => length ?? (this.#buffer.indexOf("\n") + 1 || MAX_LINE);
    while (this.#more && end() > this.#buffer.length) this.#buffer += rawOf(await this.#chunk());
    const line = this.#buffer.slice(0, end());
    this.#buffer = this.#buffer.slice(line.length);
    this.number++;
    return line;
  }

  /**
   * Requires that the line that was read last is the expected one.
   * @param {string} line
   * @param {string} expected
   */
  compare(line, expected) {
    if (line !== expected) throw wrong(this.name, `line ${this.number} is ${excerpt(line) || "missing"}, but the proofs give ${excerpt(expected) || "no such line"}`);
  }

  /** @param {string} expected */
  async expect(expected) {
    this.compare(await this.line(expected.length), expected);
  }
}

export class Files {
  /** @type {Stream | undefined} */
  #sums;
  #expectedSum = "";
  /** @type {{ line: string, stream?: Promise<Stream | undefined> }[]} the next lines of SHA256SUMS, and their files */
  #ahead = [];
  #progress;
  #done = { files: 0, bytes: 0, share: 0 };
  /** How many files were checked in each folder. SHA256SUMS and the report have no line that is checked here. */
  counts = new Map([["", 2]]);

  /**
   * @param {Folder} folder
   * @param {Options["progress"]} progress
   */
  constructor(folder, progress) {
    this.folder = folder;
    this.#progress = progress;
  }

  #tick = (/** @type {number} */ bytes) => {
    this.#done.bytes += bytes;
    this.#progress?.(this.#done);
  };

  /** @param {string} name */
  async #stream(name) {
    const blob = await this.folder.file(name);
    if (!blob) throw wrong(name, "the file is missing");
    return new Stream(name, blob, this.#tick);
  }

  /**
   * Opens a file. Only `finish` checks it against SHA256SUMS.
   * @param {string} name
   */
  async open(name, limit = Infinity) {
    const early = await this.#ahead[0]?.stream;
    const stream = early?.name === name && early.offset === 0 ? early : await this.#stream(name);
    if (stream.blob.size > limit) throw wrong(name, `it has ${stream.blob.size} bytes, expected at most ${limit}`);
    return stream;
  }

  /** Returns the next line of SHA256SUMS, and begins to read the files of the lines after it. */
  async #nextLine() {
    while (this.#ahead.length <= READ_AHEAD) {
      const line = await /** @type {Stream} */ (this.#sums).line();
      const name = textOf(line.slice(66, -1)) ?? "";
      // After an error here, `open` tries again and reports it.
      const stream = name.includes("/") && isName(name) ? this.#stream(name).then((s) => s.readAhead(), () => undefined) : undefined;
      this.#ahead.push({ line, stream });
    }
    return this.#ahead.shift()?.line ?? "";
  }

  /**
   * Checks SHA256SUMS against the report, and opens it.
   * @param {string} sums what the report says of it
   * @param {string} reportSum
   */
  async start(sums, reportSum) {
    const [{ blob }, last] = [await this.open(SUMS), `${reportSum}  report.txt\n`];
    const body = () => new Stream(SUMS, blob.slice(0, -last.length), this.#tick);
    if ((await body().sum()) !== sums) throw wrong(SUMS, "it was changed: its hash is not the one in the report");
    if ((await blob.slice(-last.length).text()) !== last) throw wrong("report.txt", `it does not match the last line of ${SUMS}`);
    [this.#sums, this.#expectedSum] = [body(), sums];
  }

  /**
   * Reads the rest of a file, which must be the next one in SHA256SUMS, and returns its hash in hex.
   * @param {Stream} stream
   * @param {Consumer} [consume]
   */
  async finish(stream, consume) {
    const sums = /** @type {Stream} */ (this.#sums);
    const [{ name }, sum, line] = [stream, await stream.sum(consume), await this.#nextLine()];
    if (line.slice(64) !== rawOf(`  ${name}\n`)) throw wrong(SUMS, `expected the line of ${name}, found ${excerpt(line) || "the end"}`);
    if (!line.startsWith(sum)) throw wrong(name, `the file was changed: its SHA-256 is ${sum}, but ${SUMS} has ${excerpt(line.slice(0, 64))}`);
    this.counts.set(folderOf(name), (this.counts.get(folderOf(name)) ?? 0) + 1);
    this.#done.files++;
    this.#done.share = sums.share;
    return sum;
  }

  /**
   * Returns the next file as a raw string.
   * @param {string} name
   */
  async read(name) {
    let raw = "";
    await this.finish(await this.open(name, MAX_PROOF), (chunk) => (raw += rawOf(chunk)));
    return raw;
  }

  /**
   * Requires that the next file has exactly this raw content, and returns its hash.
   * @param {string} name
   * @param {string} content
   */
  async expect(name, content) {
    const stream = await this.open(name);
    if ((await stream.line(content.length + 1)) !== content) throw wrong(name, "it is not what the proofs give");
    return this.finish(stream);
  }

  /** Requires that SHA256SUMS lists nothing more. */
  async end() {
    const sums = /** @type {Stream} */ (this.#sums);
    const line = await this.#nextLine();
    if (line) throw wrong(SUMS, `it has the surplus line ${excerpt(line)}`);
    if ((await sums.sum()) !== this.#expectedSum) throw wrong(SUMS, "the file changed while it was being verified");
  }
}
