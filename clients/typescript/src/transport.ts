// HTTP, and the Connect protocol in its JSON form. Nothing that this module returns is verified.
import { chunksOf, concat, utf8 } from "./bytes.js";
import { UnavailableError, VerificationError, messageOf } from "./errors.js";
import { checkText } from "./input.js";
import { Message } from "./message.js";
import { errorOf, refusalOf } from "./refusal.js";
import { show } from "./verifier.js";
import { Attempts, type Signal } from "./waiting.js";

/** The longest answer, in bytes. A proof file has at most as many. */
export const MAX_ANSWER = 64 << 20;
const MAX_ERROR = 64 << 10;
const SERVICE = "/graven.v1.LedgerService/";
/** A message of a stream follows one byte of flags and four of length. */
const ENVELOPE = 5;
const END_OF_STREAM = 2;

export interface TransportOptions {
  /** The access token. */
  token?: string;
  /** The name of the vault. The default is "main". */
  vault?: string;
  /** For how many milliseconds a request is repeated while the server does not answer. The default is 15,000. */
  patience?: number;
  /** Sent with every request, such as Graven-Purpose or Graven-Tenant. */
  headers?: Record<string, string>;
  /** Replaces the global fetch, for example to present a client certificate. */
  fetch?: typeof fetch;
}

interface Request {
  headers?: Record<string, string>;
  body?: Uint8Array;
  signal: Signal;
}

const tooLong = (limit: number) => new VerificationError("format", `the server's answer is longer than ${limit} bytes`);

function checkURL(url: string | URL): string {
  const text = String(url).trim();
  const parsed = URL.canParse(text) ? new URL(text) : null;
  if (parsed?.username || parsed?.password) throw new TypeError("the URL must not contain a user or a password; use the option token");
  if (!parsed || !/^https?:$/.test(parsed.protocol) || /[?#]/.test(text)) {
    throw new TypeError(`the URL is ${show(text)}, expected one such as http://localhost:7410, without a query or a fragment`);
  }
  return text.replace(/\/$/, "");
}

export class Transport {
  readonly url: string;
  readonly vault: string;
  readonly #patience: number;
  readonly #headers: Headers;
  readonly #fetch: typeof fetch | undefined;

  constructor(url: string | URL, options: TransportOptions) {
    const { token = "", vault = "main", patience = 15_000 } = options;
    this.url = checkURL(url);
    this.vault = checkText(vault, "vault");
    if (!/^[a-z0-9][a-z0-9._-]{0,62}$/.test(vault)) throw new TypeError(`vault is ${show(vault)}, expected a name of lower-case letters, digits and ._-`);
    if (!(patience >= 0)) throw new RangeError(`patience is ${patience}, expected a number of milliseconds`);
    this.#patience = patience;
    this.#fetch = options.fetch;
    this.#headers = new Headers(options.headers);
    const secret = checkText(token, "token").trim(); // a token from a file may have a byte order mark and a line ending
    if (/[^!-~]/.test(secret)) throw new TypeError("the token must be printable ASCII without spaces");
    if (secret) this.#headers.set("Authorization", `Bearer ${secret}`);
  }

  attempts(signal: Signal): Attempts {
    return new Attempts(this.#patience, signal);
  }

  /** Sends one request. The caller must read or cancel the body of the response. */
  async send(method: string, path: string, { headers = {}, body, signal }: Request): Promise<Response> {
    const all = new Headers(this.#headers);
    for (const [name, value] of Object.entries(headers)) all.set(name, value);
    const send = this.#fetch ?? fetch;
    let response;
    try {
      // A redirect would take the token and the values to another server.
      response = await send(this.url + path, { method, headers: all, body: body as BodyInit | undefined, signal, redirect: "manual", cache: "no-store" });
    } catch (error) {
      throw this.#broken(error, signal);
    }
    if (response.ok) return response;
    const text = await this.#read(response, MAX_ERROR, signal).catch(() => new Uint8Array()); // the status is enough without it
    throw refusalOf(response, text);
  }

  /** Sends one request whose response has only headers. */
  async exchange(method: string, path: string, request: Request): Promise<Headers> {
    const response = await this.send(method, path, request);
    await this.#read(response, MAX_ERROR, request.signal);
    return response.headers;
  }

  /** Yields a body. Leaving early closes the connection. */
  async *chunks(response: Response, signal: Signal): AsyncGenerator<Uint8Array, void> {
    try {
      if (response.body) yield* chunksOf(response.body);
    } catch (error) {
      throw this.#broken(error, signal);
    }
  }

  /** Returns a body of at most `limit` bytes, and repeats the request while the server is unavailable. */
  async load(method: string, path: string, limit: number, request: Request): Promise<Uint8Array> {
    for (const attempts = this.attempts(request.signal); ; ) {
      try {
        return await this.#read(await this.send(method, path, request), limit, request.signal);
      } catch (error) {
        await attempts.failed(error);
      }
    }
  }

  encode(fields: object): Uint8Array {
    return utf8(JSON.stringify({ vault: this.vault, ...fields }));
  }

  /** Calls a method of the typed API. Every method can be repeated, because every transaction has an id. */
  call(method: string, fields: object, signal: Signal): Promise<Message> {
    return this.post(method, { body: this.encode(fields), signal });
  }

  async post(method: string, request: Request): Promise<Message> {
    const headers = { "Content-Type": "application/json", ...request.headers };
    return Message.parse(await this.load("POST", SERVICE + method, MAX_ANSWER, { ...request, headers }));
  }

  /** Yields the messages of one call of a streaming method. It returns only if the server has ended the stream properly. */
  async *stream(method: string, fields: object, signal: Signal): AsyncGenerator<Message, void> {
    const request = this.encode(fields);
    const body = concat([new Uint8Array(ENVELOPE), request]);
    new DataView(body.buffer).setUint32(1, request.length);
    const response = await this.send("POST", SERVICE + method, { headers: { "Content-Type": "application/connect+json" }, body, signal });
    for await (const [flags, message] of envelopes(this.chunks(response, signal))) {
      if (flags === END_OF_STREAM && message.has("error")) throw errorOf(message.message("error"));
      if (flags === END_OF_STREAM) return;
      yield message;
    }
    throw new UnavailableError(`${this.url}: the stream was cut off`);
  }

  async #read(response: Response, limit: number, signal: Signal): Promise<Uint8Array> {
    const parts = [];
    let size = 0;
    for await (const part of this.chunks(response, signal)) {
      if ((size += part.length) > limit) throw tooLong(limit);
      parts.push(part);
    }
    return concat(parts);
  }

  #broken(error: unknown, signal: Signal): unknown {
    if (signal?.aborted) return signal.reason;
    // Node names the cause. A browser hides it, also when it has blocked the response itself.
    const cause = error instanceof Error && error.cause ? messageOf(error.cause) : "";
    const foreign = typeof location !== "undefined" && location.origin !== new URL(this.url).origin;
    const untrusted = /self.signed|unable to (verify|get)/.test(cause) ? "; to trust a private CA, name its file in NODE_EXTRA_CA_CERTS" : "";
    const advice = foreign ? `; if the server is running, start it with --allow-origin ${location.origin}` : untrusted;
    return new UnavailableError(`${this.url}: ${cause || messageOf(error)}${advice}`, { cause: error });
  }
}

async function* envelopes(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<[flags: number, message: Message], void> {
  let parts: Uint8Array[] = [];
  let size = 0;
  let needed = ENVELOPE;
  for await (const chunk of chunks) {
    parts.push(chunk);
    if ((size += chunk.length) < needed) continue;
    let rest = concat(parts);
    for (needed = ENVELOPE; rest.length >= needed; needed = ENVELOPE) {
      needed += new DataView(rest.buffer, rest.byteOffset).getUint32(1);
      if (needed > MAX_ANSWER) throw tooLong(MAX_ANSWER);
      if (rest.length < needed) break;
      yield [rest[0], Message.parse(rest.subarray(ENVELOPE, needed))];
      rest = rest.subarray(needed);
    }
    [parts, size] = [[rest], rest.length];
  }
}
