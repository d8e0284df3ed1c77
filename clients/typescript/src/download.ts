// Values of any size. They are hashed on the way, and the last part is withheld unless the hash is the proven one.
import { concat } from "./bytes.js";
import { Digest, type Stored, plainSize } from "./digest.js";
import { checkErasure } from "./erasure.js";
import { UnavailableError, UnsupportedError, VerificationError, denied } from "./errors.js";
import { ErasureClaim } from "./refusal.js";
import type { Session } from "./session.js";
import { OPEN_LINES, type Opened, sharedIn } from "./sharedbatch.js";
import { hasSealedLines, subjects } from "./verifier.js";
import type { Version } from "./version.js";
import type { Signal } from "./waiting.js";

/** The longest value that is returned in one piece. */
const MAX_IN_MEMORY = 1 << 30;

const escape = (key: Uint8Array) => Array.from(key, (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("");

export class Download {
  /** The key of an encrypted value, once the first response has arrived. */
  valueKey: string | null = null;
  /** How many erased events of a shared batch only `trustErasures` has accepted. */
  unprovenErasures = 0;
  readonly #session: Session;
  readonly #seq: number;
  #path: string;
  #stored: Stored;

  private constructor(session: Session, path: string, seq: number, stored: Stored) {
    this.#session = session;
    this.#path = path;
    this.#seq = seq;
    this.#stored = stored;
  }

  static ofVersion(session: Session, version: Version): Download {
    // In the path, fetch would resolve the keys "." and "..", and a proxy may rewrite others.
    return new Download(session, `/values/${session.transport.vault}?key=${escape(version.key)}&seq=${version.seq}`, version.seq, version);
  }

  static ofOp(session: Session, seq: number, number: number, stored: Stored): Download {
    return new Download(session, `/records/${session.transport.vault}/${seq}/${number}`, seq, stored);
  }

  /** Selects the stored bytes, which for an encrypted value are its ciphertext. */
  asStored(): this {
    this.#path += `${this.#path.includes("?") ? "&" : "?"}form=stored`;
    this.#stored = { ...this.#stored, enc: null };
    return this;
  }

  /** Yields the value. */
  async *parts(signal: Signal): AsyncGenerator<Uint8Array, void> {
    const { key } = this.#stored;
    if (!key || !hasSealedLines(this.#stored)) return yield* this.#fetched(signal);
    const { value, valueKey, unproven } = await this.#opened(key, signal);
    [this.valueKey, this.unprovenErasures] = [valueKey, unproven];
    yield value;
  }

  /** Reads a shared batch, whose key has one version. If the answer leaves it out, a request for its sealed lines tells why. */
  async #opened(key: Uint8Array, signal: Signal): Promise<Opened> {
    const { transport } = this.#session;
    const body = transport.encode({ subject: subjects.past(key, {}), values: true, knownSize: String(this.#seq + 1) });
    const answer = await transport.post("Prove", { body, headers: OPEN_LINES, signal }).catch((error) => (error instanceof ErasureClaim ? null : Promise.reject(denied(error))));
    const opened = answer && (await sharedIn(this.#session, answer, signal))(this.#stored);
    if (opened) return opened;
    const sealed = this.#fetched(signal);
    await sealed.next();
    await sealed.return();
    throw new VerificationError("value", `the server has not sent the events of the shared batch in record ${this.#seq}; it may lack a data key, or a proxy may drop the header Graven-Events-Version`);
  }

  /** Resumes where a connection was cut. */
  async *#fetched(signal: Signal): AsyncGenerator<Uint8Array, void> {
    const { transport, platform } = this.#session;
    const stored = this.#stored;
    const size = plainSize(stored);
    if (stored.size === 0) return (await Digest.of(platform.sha256(), stored, "")).expect(stored);
    let digest: Digest | undefined;
    for (const attempts = transport.attempts(signal); ; ) {
      let response;
      try {
        const at = digest?.size ?? 0;
        response = await transport.send("GET", this.#path, { headers: { Prefer: "graven-moves", ...(size > 0 && { Range: `bytes=${at}-` }) }, signal });
        if (at > 0 && response.status !== 206) throw new VerificationError("unverified", `requested the bytes from offset ${at}, but the server sent the entire value`);
        if (!digest) {
          const valueKey = response.headers.get("Graven-Value-Key") ?? "";
          digest = await Digest.of(platform.sha256(), stored, valueKey);
          this.valueKey = stored.enc && valueKey;
        }
        if (size === 0) return digest.expect(stored);
        let last;
        for await (const chunk of transport.chunks(response, signal)) {
          const part = chunk.subarray(0, size - digest.size);
          if (part.length === 0) continue;
          await digest.update(part);
          attempts.progressed();
          if (digest.size === size) {
            last = part;
            break;
          }
          yield part;
        }
        if (!last) throw new UnavailableError(`the server sent ${digest.size} of the value's ${size} bytes`);
        digest.expect(stored);
        return yield last;
      } catch (error) {
        if (error instanceof ErasureClaim) throw await checkErasure(this.#session, error, this.#seq, stored, signal);
        await attempts.failed(denied(error));
      } finally {
        if (!response?.body?.locked) response?.body?.cancel().catch(() => {}); // it was refused before it was read
      }
    }
  }

  async bytes(signal: Signal): Promise<Uint8Array> {
    const { size } = this.#stored;
    if (size > MAX_IN_MEMORY) throw new UnsupportedError(`the value has ${size} bytes, but at most ${MAX_IN_MEMORY} are returned in one piece; use getStream`);
    const parts = [];
    for await (const part of this.parts(signal)) parts.push(part);
    return concat(parts);
  }

  /** Returns a stream that sends its first request when it is read. */
  stream(signal: Signal): ReadableStream<Uint8Array> {
    const cancelled = new AbortController();
    const abort = () => cancelled.abort(signal?.reason);
    const parts = this.parts(cancelled.signal);
    const source: UnderlyingDefaultSource<Uint8Array> = {
      async pull(controller) {
        signal?.addEventListener("abort", abort);
        if (signal?.aborted) abort();
        const next = await parts.next().finally(() => signal?.removeEventListener("abort", abort));
        if (next.done) controller.close();
        else controller.enqueue(next.value);
      },
      async cancel(reason) {
        cancelled.abort(reason);
        await parts.return();
      },
    };
    return new ReadableStream(source, { highWaterMark: 0 });
  }
}
