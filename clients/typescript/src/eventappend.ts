// Commits events as one transaction, once.
import { type Receipt, commit } from "./commit.js";
import { Download } from "./download.js";
import { ConflictError, ErasedError, GravenError, UsedIdError, VerificationError, checked, hasCode, isAccessError, rethrowChecked } from "./errors.js";
import { type Batch, fileEvents } from "./eventfiling.js";
import { type AuditEvent, MAX_STAMP, type Pending, checkEvent, checkStream, encodeEvent, nowInNanos, stamped } from "./eventinput.js";
import { STORED_TIMES, type Stream, openStream, rulesOf } from "./eventstream.js";
import { checkTime } from "./input.js";
import type { Session } from "./session.js";
import { Transaction } from "./transaction.js";
import { type LogRecord, MAX_BATCH, OVERHEAD, POINTER_TYPE, countErased, isShared, nanosOf, rawOf, readBatch, show, unpack } from "./verifier.js";
import { storedOf } from "./version.js";
import type { Signal } from "./waiting.js";

/** One call takes so many events, and so many bytes with a line feed after each. */
const [MAX_EVENTS, MAX_BYTES] = [50_000, 16 << 20];
const [REMEMBERED_CALLS, REMEMBERED_STREAMS] = [4096, 1024];
/** A stream's settings are asked for again after so many milliseconds, because a server does not enforce all of them. */
const STREAM_LIFETIME = 60_000;
/** Others may keep changing the settings. */
const MOST_REFILINGS = 3;

export interface AppendEventsOptions {
  /** The idempotency id. The default is random. Give each call another one. */
  id?: string;
  /**
   * The moment of the call, which objects without a time get. The default is now. With the same id, time and events, a repeated call
   * is the same request, and needs no right to read.
   */
  time?: Date | string;
  signal?: AbortSignal;
}

/** One request to store events. */
export interface Call {
  stream: string;
  events: Pending[];
  id: string;
  /** In nanoseconds. */
  time: bigint;
  /** It is set once an attempt may have happened although it has failed. */
  doubt: boolean;
}

/** Removes the oldest entry of a full map, and adds one. */
function remember<T>(map: Map<string, T>, most: number, name: string, value: T): void {
  if (!map.has(name) && map.size >= most) map.delete(map.keys().next().value as string);
  map.set(name, value);
}

/** Reports whether the vault has refused a transaction for a rule that other settings or another class may meet. */
export const isDenied = (error: unknown): boolean => hasCode(error, "permission_denied") && !error.refusals.some((word) => word === "write-once" || word === "vault-closed");

/** Reports whether the stream's settings have changed. */
export const isStale = (error: unknown): boolean => error instanceof ConflictError && error.usedBy === null && !(error instanceof UsedIdError);

/** Appends the events of one client. */
export class Appender {
  readonly #session: Session;
  readonly #streams = new Map<string, { stream: Stream; opened: number }>();
  readonly #times = new Map<string, bigint>();
  #lastTime = 0n;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Returns the present moment. Each is later than the last, so that the keys of calls in one millisecond keep their order. */
  now(): bigint {
    const now = nowInNanos();
    const sameMillisecond = this.#lastTime >= now && this.#lastTime < now + 999_999n;
    return (this.#lastTime = sameMillisecond ? this.#lastTime + 1n : now);
  }

  async append(stream: string, events: Iterable<AuditEvent>, options: AppendEventsOptions): Promise<Receipt> {
    if (typeof events === "string" || ArrayBuffer.isView(events) || typeof events?.[Symbol.iterator] !== "function") throw new TypeError("expected a list of events");
    const pending = Array.from(events, (event) => checkEvent(encodeEvent(event)));
    const bytes = pending.reduce((sum, { line }) => sum + line.length + 1, 0);
    if (pending.length === 0 || pending.length > MAX_EVENTS || bytes > MAX_BYTES) {
      throw new RangeError(`a call takes 1 to ${MAX_EVENTS} events of ${MAX_BYTES} bytes together, but has ${pending.length} of ${bytes}; divide them, or use an EventWriter`);
    }
    const given = options.time === undefined ? null : checkTime(options.time);
    if (given !== null && (given < "1970" || given >= "2262")) throw new RangeError(`time is ${show(given)}, expected one in the years 1970 to 2261`);
    const { id } = new Transaction({ id: options.id });
    const call = { stream: checkStream(stream), events: pending, id, time: given === null ? (this.#times.get(id) ?? this.now()) : nanosOf(given), doubt: false };
    if (!this.#times.has(id)) remember(this.#times, REMEMBERED_CALLS, id, call.time);
    try {
      return await this.send(call, options.signal);
    } catch (error) {
      throw error instanceof GravenError ? Object.assign(error, { id, unknown: call.doubt }) : error;
    }
  }

  /** Files the events, and again if the stream's settings have changed meanwhile. */
  async send(call: Call, signal: Signal): Promise<Receipt> {
    let stream = await this.#open(call.stream, false, signal);
    for (let refilings = 0; ; refilings++) {
      try {
        return await this.#file(call, stream, signal);
      } catch (error) {
        if (!(isStale(error) || isDenied(error)) || refilings === MOST_REFILINGS) throw error;
        const now = await this.#open(call.stream, true, signal);
        if (isDenied(error) && JSON.stringify(now) === JSON.stringify(stream)) throw error;
        stream = now;
      }
    }
  }

  async #open(name: string, fresh: boolean, signal: Signal): Promise<Stream> {
    const known = this.#streams.get(name);
    if (known && !fresh && performance.now() - known.opened < STREAM_LIFETIME) return known.stream;
    await this.#session.checkWrite(signal); // it may create the stream
    const stream = await openStream(this.#session.transport, name, signal);
    remember(this.#streams, REMEMBERED_STREAMS, name, { stream, opened: performance.now() });
    return stream;
  }

  async #file(call: Call, stream: Stream, signal: Signal): Promise<Receipt> {
    const { batches, warnings } = await fileEvents(call.events, stream, call.id, call.time);
    let receipt;
    try {
      // A named class puts the batches into blocks that expire together, but some hours may be bound to another class.
      receipt = await this.#commit(call, batches, stream.class, signal).catch((error) => (stream.class && isDenied(error) ? this.#commit(call, batches, "", signal) : Promise.reject(error)));
    } catch (error) {
      if (hasCode(error, "permission_denied") && error.refusals.includes("write-once")) throw new UsedIdError(call.id, null, false, { cause: error });
      if (!(error instanceof ConflictError) || error.usedBy === null) throw error;
      receipt = await this.#earlier(call, stream, error.usedBy, signal);
    }
    return { ...receipt, warnings: [...warnings, ...receipt.warnings] };
  }

  #commit(call: Call, batches: Batch[], valueClass: string, signal: Signal): Promise<Receipt> {
    const tx = new Transaction({ id: call.id, class: valueClass });
    for (const { key, value, type, subject } of batches) tx.put(key, value, { type, dataSubject: subject });
    return commit(this.#session, tx, signal, () => (call.doubt = true));
  }

  /** Returns the receipt of a record that has the call's id in another request, if it is verified to have the same events. */
  async #earlier(call: Call, stream: Stream, seq: number, signal: Signal): Promise<Receipt> {
    try {
      const { result, file } = await this.#session.prove<"record">(`record:${seq}`, { signal });
      const { record, checkpoint } = result;
      if (record.kind !== "tx" || record.id !== call.id) throw new VerificationError("proof", `the server says that record ${seq} has the id ${show(call.id)}, but it has not`);
      if (await this.#hasEvents(call, stream, record, signal)) return { seq, time: record.time, id: call.id, replayed: true, checkpoint, proof: file, warnings: [] };
    } catch (error) {
      throw isAccessError(error) || error instanceof ErasedError ? new UsedIdError(call.id, seq, false, { cause: error }) : error;
    }
    throw new UsedIdError(call.id, seq, true);
  }

  /** Reports whether a record has exactly the call's events, as a call at another moment would have stored them. */
  async #hasEvents(call: Call, stream: Stream, record: LogRecord, signal: Signal): Promise<boolean> {
    let room = call.events.reduce((sum, { line }) => sum + line.length + MAX_STAMP, 0);
    let [stored, rules] = ["", rulesOf(stream, call.time)];
    for (const [number, op] of (await this.#session.ops(record, signal)).entries()) {
      if (op.type === POINTER_TYPE) continue;
      const [value, batch] = [storedOf(op), { key: rawOf(op.key ?? ""), type: String(op.type), n: 1 }];
      if (!value || op.space || !batch.key.startsWith(`events/${call.stream}/`) || value.size > MAX_BATCH + OVERHEAD) return false;
      const { field, arrived, version } = checked(() => readBatch(batch));
      const content = rawOf(await unpack(batch, await Download.ofOp(this.#session, record.seq, number, value).bytes(signal)).catch(rethrowChecked));
      if (isShared(op.type) && countErased(content) > 0) throw new UsedIdError(call.id, record.seq, false);
      const lines = version === STORED_TIMES ? content.replace(/(?<![^\n])[^\t\n]*\t/g, "") : content;
      if ((room -= lines.length) < 0) return false;
      [stored, rules] = [stored + lines, { ...rules, field, arrived }];
    }
    const own = call.events.map((event) => stamped(event, rules).line);
    return stored.split("\n").sort().join("\n") === ["", ...own.sort()].join("\n");
  }
}
