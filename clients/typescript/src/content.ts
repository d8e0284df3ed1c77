import { chunksOf, concat } from "./bytes.js";
import { checkBytes } from "./input.js";
import { type Signal, abortable } from "./waiting.js";

/** A value to write. A string stands for its UTF-8. Node's readable streams are async iterables. */
export type Value = string | ArrayBufferView | ArrayBuffer | Blob | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array | string>;

/** A value of known length whose parts can be read more than once. */
export interface Content {
  readonly size: number;
  read(from: number, to: number): Promise<Uint8Array>;
  /** Frees a temporary file. */
  close?(): Promise<void>;
}

type Stream = ReadableStream<Uint8Array> | AsyncIterable<Uint8Array | string>;

/** A stream of more bytes than this is spooled. */
const MAX_BUFFERED = 4 << 20;
const READ_SIZE = 1 << 20;

const bytesContent = (bytes: Uint8Array): Content => ({ size: bytes.length, read: async (from, to) => bytes.subarray(from, to) });

export const blobContent = (blob: Blob): Content => ({ size: blob.size, read: async (from, to) => new Uint8Array(await blob.slice(from, to).arrayBuffer()) });

const isStream = (value: unknown): value is Stream => typeof value === "object" && value !== null && ("getReader" in value || Symbol.asyncIterator in value);

async function* streamParts(stream: Stream, signal: Signal): AsyncGenerator<Uint8Array, void> {
  const chunks = ("getReader" in stream ? chunksOf(stream) : stream)[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await abortable(chunks.next(), signal);
      if (next.done) return;
      yield checkBytes(next.value, "a chunk of a stream");
    }
  } finally {
    chunks.return?.().catch(() => {}); // not awaited, because a stalled stream would delay the abort
  }
}

export async function* contentParts(content: Content, signal: Signal): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; at < content.size; at += READ_SIZE) {
    signal?.throwIfAborted();
    yield await content.read(at, Math.min(at + READ_SIZE, content.size));
  }
}

/** The streams that were read. Reading one again would give an empty value, or only its rest. */
const consumed = new WeakSet<Stream>();

/** A checked value. It has a copy of the caller's bytes, but reads a Blob or a stream only when asked to. */
export class Source {
  readonly #from: Content | Stream;

  constructor(value: Value) {
    this.#from = value instanceof Blob ? blobContent(value) : isStream(value) ? value : bytesContent(checkBytes(value, "a value"));
    // A Node stream that fails before it is read would end the process. Reading it later throws the same error.
    (value as { on?(event: string, listener: () => void): void }).on?.("error", () => {});
  }

  parts(signal: Signal): AsyncGenerator<Uint8Array, void> {
    if (!isStream(this.#from)) return contentParts(this.#from, signal);
    if (consumed.has(this.#from) || ("readableEnded" in this.#from && this.#from.readableEnded)) {
      throw new TypeError("a stream can be read only once; to repeat a write, build its transaction again with a new stream");
    }
    consumed.add(this.#from);
    return streamParts(this.#from, signal);
  }

  async open(spool: (chunks: AsyncIterable<Uint8Array>) => Promise<Content>, signal: Signal): Promise<Content> {
    if (!isStream(this.#from)) return this.#from;
    const rest = this.parts(signal);
    const head: Uint8Array[] = [];
    for (let size = 0; size <= MAX_BUFFERED; ) {
      const next = await rest.next();
      if (next.done) return bytesContent(concat(head));
      head.push(next.value);
      size += next.value.length;
    }
    async function* all() {
      yield* head.splice(0);
      yield* rest;
    }
    return spool(all()).finally(() => rest.return());
  }
}
