// Resumable uploads, as tus 1.0 defines them.
import { type Hash, finish, isId } from "./bytes.js";
import type { Content } from "./content.js";
import { ServerError, UnavailableError, VerificationError } from "./errors.js";
import type { Session } from "./session.js";
import type { Transport } from "./transport.js";
import { show } from "./verifier.js";
import type { Signal } from "./waiting.js";

const TUS = { "Tus-Resumable": "1.0.0" };
// The first part passes a default nginx. Each part that arrives doubles the next, and each failure halves it.
const MIN_PART = 4 << 10;
const FIRST_PART = 1 << 20;
const MAX_PART = 16 << 20;
/** Milliseconds after which a discard is given up. The server drops an unused upload by itself after an hour. */
const DISCARD_TIMEOUT = 2000;

export const hasStatus = (error: unknown, status: number): error is ServerError => error instanceof ServerError && error.status === status;

export class Upload {
  /** The server's name for the upload, or "" if it has none. */
  name = "";
  /** The id of the content, once it is sent. */
  id = "";
  /** The id of the list of chunks, as the server reports it. The record shows whether that is true. */
  chunks: string | undefined;
  /** The server has said that it encrypts the value. */
  encrypted = false;
  readonly #transport: Transport;
  readonly #content: Content;
  readonly #headers: Record<string, string>;
  readonly #hash: Hash;
  /** How many bytes were hashed and sent at least once. */
  #sent = 0;
  /** The highest offset that the server has confirmed. */
  #arrived = 0;
  #partSize = FIRST_PART;
  #maxPart = MAX_PART;

  /** `headers` describe the upload when it is created. */
  constructor({ transport, platform }: Session, content: Content, headers: Record<string, string>) {
    this.#transport = transport;
    this.#content = content;
    this.#headers = headers;
    this.#hash = platform.sha256();
  }

  /** Sends what the server lacks. That is everything again if the server has restarted. */
  async send(signal: Signal): Promise<void> {
    for (const attempts = this.#transport.attempts(signal); ; ) {
      const before = this.#arrived;
      try {
        for (let at = await this.#resume(signal); at < this.#content.size; ) at = await this.#sendPart(at, signal);
        this.id ||= finish(this.#hash);
        return;
      } catch (error) {
        if (this.#arrived > before) attempts.progressed();
        this.#partSize = Math.max(this.#partSize >> 1, MIN_PART);
        // 404: the server has lost the upload. 409: it has another offset.
        const resumable = this.name !== "" && (hasStatus(error, 404) || hasStatus(error, 409));
        await attempts.failed(resumable ? new UnavailableError(`the upload was interrupted: ${error.message}`, { cause: error }) : error);
      }
    }
  }

  /** Lets the server forget the upload. A transaction that has taken the value keeps it. */
  async discard(): Promise<void> {
    if (this.name) await this.#transport.exchange("DELETE", this.#path, { headers: TUS, signal: AbortSignal.timeout(DISCARD_TIMEOUT) }).catch(() => {});
  }

  get #folder(): string {
    return `/uploads/${this.#transport.vault}`;
  }

  get #path(): string {
    return `${this.#folder}/${this.name}`;
  }

  /** Returns how many bytes the server has, and creates the upload if it has none. */
  async #resume(signal: Signal): Promise<number> {
    const headers = this.name && (await this.#transport.exchange("HEAD", this.#path, { headers: TUS, signal }).catch((error) => {
      if (!hasStatus(error, 404)) throw error;
    }));
    if (!headers) return this.#create(signal);
    const offset = headers.get("Upload-Offset") ?? "";
    if (!/^\d+$/.test(offset) || Number(offset) > this.#sent) {
      throw new VerificationError("value", `the server reports the upload offset ${show(offset)}, but ${this.#sent} bytes were sent`);
    }
    return this.#confirmed(Number(offset), headers);
  }

  async #create(signal: Signal): Promise<number> {
    this.name = "";
    const base = new URL(this.#transport.url + this.#folder);
    const headers = await this.#transport.exchange("POST", this.#folder, { headers: { ...TUS, ...this.#headers, "Upload-Length": String(this.#content.size) }, signal });
    // Only the name is taken from the location. A proxy may have changed the rest, and the token goes to this server alone.
    const location = headers.get("Location") ?? "";
    const target = URL.canParse(location, base) ? new URL(location, base) : null;
    const [, folder, name] = /^(.*)\/([\w-]+)$/.exec(target?.pathname ?? "") ?? [];
    if (target?.host !== base.host || !folder?.endsWith(this.#folder)) {
      throw new VerificationError("format", `the upload location ${show(location)} is not under /uploads/ on this server`);
    }
    this.name = name;
    return 0;
  }

  /** Sends one part, and returns the offset of the next. */
  async #sendPart(at: number, signal: Signal): Promise<number> {
    const end = Math.min(at + this.#partSize, this.#content.size);
    const body = await this.#content.read(at, end);
    if (end > this.#sent) {
      this.#hash.update(body.subarray(this.#sent - at));
      this.#sent = end;
    }
    try {
      const headers = { ...TUS, "Content-Type": "application/offset+octet-stream", "Upload-Offset": String(at) };
      const answer = await this.#transport.exchange("PATCH", this.#path, { headers, body, signal });
      this.#partSize = Math.min(2 * this.#partSize, this.#maxPart);
      return this.#confirmed(end, answer);
    } catch (error) {
      if (!hasStatus(error, 413) || body.length <= MIN_PART) throw error;
      this.#partSize = this.#maxPart = Math.max(body.length >> 1, MIN_PART);
      return this.#resume(signal); // a proxy that does not buffer may have passed on some of it
    }
  }

  #confirmed(offset: number, headers: Headers): number {
    const chunks = headers.get("Graven-Chunks");
    if (isId(chunks)) this.chunks = chunks;
    this.encrypted ||= headers.has("Graven-Value-Key");
    this.#arrived = Math.max(this.#arrived, offset);
    return offset;
  }
}
