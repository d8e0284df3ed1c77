// HTTP, and the Connect protocol in its JSON form. Nothing that this module returns is verified.
import { chunksOf, concat, utf8 } from "./bytes.js";
import { UnavailableError, VerificationError, messageOf } from "./errors.js";
import { checkText } from "./input.js";
import { Message } from "./message.js";
import { errorOf, refusalOf } from "./refusal.js";
import { rawOf, show } from "./verifier.js";
import { Attempts, type Signal, abortable } from "./waiting.js";

/** The longest answer, in bytes. A proof file has at most as many. */
export const MAX_ANSWER = 64 << 20;
const MAX_ERROR = 64 << 10;
const SERVICE = "/graven.v1.LedgerService/";
/** A message of a stream follows one byte of flags and four of length. */
const ENVELOPE = 5;
const END_OF_STREAM = 2;
/** setTimeout fires at once with a longer delay. */
const MAX_DELAY = 2 ** 31 - 1;

/** A server, or several nodes of a cluster. Requests go to one until it fails. */
export type URLs = string | URL | readonly (string | URL)[];

export interface TransportOptions {
  /** The access token, or a function that returns the present one. It is called for each request. */
  token?: string | (() => string | Promise<string>);
  /** What the reads are for, if the vault records them. */
  purpose?: string;
  /** The case that the reads belong to. */
  case?: string;
  /** The name of the vault. The default is "main". */
  vault?: string;
  /** For how many milliseconds a request is repeated while the server does not answer. The default is 15,000. */
  patience?: number;
  /** How many milliseconds an answer may take to begin, for each MiB that is sent. The default is 60,000 with several URLs, and otherwise Infinity. */
  timeout?: number;
  /** Sent with every request, such as Graven-Tenant. */
  headers?: Record<string, string>;
  /** Replaces the global fetch, for example to present a client certificate. */
  fetch?: typeof fetch;
}

interface Request {
  headers?: Record<string, string>;
  body?: Uint8Array;
  signal: Signal;
  /** Gets the error of each attempt, also of one that is repeated. */
  failed?: (error: unknown) => void;
}

const tooLong = (limit: number) => new VerificationError("unverified", `the server's answer is longer than ${limit} bytes, this client's limit; ask for less at a time`);

function checkURL(url: string | URL): string {
  const text = String(url).trim();
  const parsed = URL.canParse(text) ? new URL(text) : null;
  if (parsed?.username || parsed?.password) throw new TypeError("the URL must not contain a user or a password; use the option token");
  if (!parsed || !/^https?:$/.test(parsed.protocol) || /[?#]/.test(text)) {
    throw new TypeError(`the URL is ${show(text)}, expected one such as http://localhost:7410, without a query or a fragment`);
  }
  return text.replace(/\/$/, "");
}

/** Trusts no name but localhost, because any other may resolve to another machine. The parser has normalized addresses. */
function isExposed(url: string): boolean {
  const { protocol, hostname } = new URL(url);
  return protocol === "http:" && !/^(localhost|\[::1\]|127(\.\d+){3})$/.test(hostname);
}

function checkToken(token: unknown): string {
  const secret = checkText(token, "token").trim(); // a token from a file may have a byte order mark and a line ending
  if (/[^!-~]/.test(secret)) throw new TypeError("the token must be printable ASCII without spaces");
  return secret;
}

export class Transport {
  readonly urls: string[];
  /** Where the next request goes. */
  url: string;
  readonly vault: string;
  readonly #patience: number;
  readonly timeout: number;
  readonly #headers: Headers;
  readonly #fetch: typeof fetch | undefined;
  readonly #token: NonNullable<TransportOptions["token"]>;
  readonly #origins = new WeakMap<Response, string>();
  #answering = false;

  constructor(url: URLs, options: TransportOptions) {
    const { token = "", vault = "main", patience = 15_000 } = options;
    this.urls = [...new Set([url].flat().map(checkURL))];
    if (this.urls.length === 0) throw new TypeError("the list of URLs is empty");
    this.url = this.urls[0];
    this.vault = checkText(vault, "vault");
    if (!/^[a-z0-9][a-z0-9._-]{0,62}$/.test(vault)) throw new TypeError(`vault is ${show(vault)}, expected a name of lower-case letters, digits and ._-`);
    if (!(patience >= 0)) throw new RangeError(`patience is ${patience}, expected a number of milliseconds`);
    this.#patience = patience;
    this.timeout = options.timeout ?? (this.urls.length > 1 ? 60_000 : Infinity);
    if (!(this.timeout > 0)) throw new RangeError(`timeout is ${this.timeout}, expected a positive number of milliseconds`);
    this.#fetch = options.fetch;
    this.#headers = new Headers(options.headers);
    for (const name of ["purpose", "case"] as const) {
      const text = checkText(options[name] ?? "", name);
      if (/\p{Cc}/u.test(text)) throw new TypeError(`${name} must not contain control characters`);
      if (text) this.#headers.set(`Graven-${name}`, rawOf(utf8(text)));
    }
    this.#token = typeof token === "function" ? token : checkToken(token);
    const exposed = (this.#token || this.#headers.has("Authorization")) && this.urls.find(isExposed);
    if (exposed) throw new TypeError(`the URL is ${show(exposed)}, but a token is not sent to another machine without TLS; use https://, or a tunnel on localhost`);
  }

  async token(signal: Signal): Promise<string> {
    const token = this.#token;
    return typeof token === "function" ? checkToken(await abortable(Promise.resolve(token()), signal)) : token;
  }

  attempts(signal: Signal): Attempts {
    return new Attempts(this.#patience, this.urls.length - 1, typeof this.#token === "function", signal);
  }

  /** Sends one request. The caller must read or cancel the body of the response. */
  async send(method: string, path: string, { headers = {}, body, signal }: Request): Promise<Response> {
    const [url, all, token] = [this.url, new Headers(this.#headers), await this.token(signal)];
    if (token) all.set("Authorization", `Bearer ${token}`);
    for (const [name, value] of Object.entries(headers)) all.set(name, value);
    const send = this.#fetch ?? fetch;
    const [silent, limit] = [new AbortController(), this.timeout * Math.max(1, Math.ceil((body?.length ?? 0) / 2 ** 20))];
    const timer = limit > MAX_DELAY ? undefined : setTimeout(() => silent.abort(new Error(`no answer within ${limit} ms`)), limit);
    const either = timer === undefined ? signal : signal ? AbortSignal.any([signal, silent.signal]) : silent.signal;
    let response;
    try {
      // A redirect would take the token and the values to another server.
      // "manual" lets the error explain that, but makes fetch copy the request, so it is not used while the server answers.
      const redirect = this.#answering ? "error" : "manual";
      response = await send(url + path, { method, headers: all, body: body as BodyInit | undefined, signal: either, redirect, window: null, cache: "no-store" });
      this.#answering = response.ok;
    } catch (error) {
      this.#answering = false;
      throw this.#broken(url, error, signal);
    } finally {
      clearTimeout(timer);
    }
    this.#origins.set(response, url);
    if (response.ok) return response;
    const text = await this.#read(response, MAX_ERROR, signal).catch(() => new Uint8Array()); // the status is enough without it
    throw this.#failed(url, refusalOf(response, text));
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
      throw this.#broken(this.#origins.get(response) ?? this.url, error, signal);
    }
  }

  /** Returns a body of at most `limit` bytes, and repeats the request while the server is unavailable. */
  async load(method: string, path: string, limit: number, request: Request): Promise<Uint8Array> {
    for (const attempts = this.attempts(request.signal); ; ) {
      try {
        return await this.#read(await this.send(method, path, request), limit, request.signal);
      } catch (error) {
        request.failed?.(error);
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
      if (flags === END_OF_STREAM && message.has("error")) throw this.#failed(this.#origins.get(response), errorOf(message.message("error")));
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

  /** Moves on to the next URL if this one is unavailable or too slow, and returns the error. */
  #failed(url: string | undefined, error: unknown): unknown {
    const away = error instanceof UnavailableError || (error instanceof Error && error.name === "TimeoutError");
    if (away && url === this.url) this.url = this.urls[(this.urls.indexOf(url) + 1) % this.urls.length];
    return error;
  }

  #broken(url: string, error: unknown, signal: Signal): unknown {
    if (signal?.aborted) return this.#failed(url, signal.reason);
    // Node names the cause. A browser hides it, also when it has blocked the response itself.
    const cause = error instanceof Error && error.cause ? messageOf(error.cause) : "";
    const foreign = typeof location !== "undefined" && location.origin !== new URL(url).origin;
    const untrusted = /self.signed|unable to (verify|get)/.test(cause) ? "; to trust a private CA, name its file in NODE_EXTRA_CA_CERTS" : "";
    const advice = foreign ? `; if the server is running, start it with --allow-origin ${location.origin}` : untrusted;
    return this.#failed(url, new UnavailableError(`${url}: ${cause || messageOf(error)}${advice}`, { cause: error }));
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
