// The buffering writer of events.
//
// - Each event is stored once, or is reported. One that is reported is not stored, unless the report says "unknown".
// - An event counts against the buffer until it is stored or reported.
// - Batches are delivered one at a time, in the order of their events.
import { GravenError } from "./errors.js";
import type { Appender } from "./eventappend.js";
import { Delivery, lineToReport } from "./eventdelivery.js";
import { type AuditEvent, type Pending, checkEvent, checkStream, encodeEvent, nowInNanos } from "./eventinput.js";
import { type Listeners, Reporter } from "./eventreports.js";
import { checkInteger, checkOptions } from "./input.js";
import { abortable } from "./waiting.js";

const BATCH_EVENTS = 10_000;
const MAX_BATCH_BYTES = 4 << 20;
/** setTimeout fires at once with a longer delay. */
const MAX_DELAY = 2 ** 31 - 1;

export interface EventWriterOptions extends Listeners {
  /**
   * What `write` does while the buffer is full: wait for space, or report the new event as undelivered. There is no default, because
   * only the program knows whether it may wait or lose events.
   */
  whenFull: "block" | "drop";
  /** For how many milliseconds an event waits for others. The default is 1,000. */
  maxDelay?: number;
  /** The size at which waiting events are sent at once. The default is 1 MiB, and the maximum is 4 MiB. */
  batchBytes?: number;
  /** Bounds the events that are not yet stored; each counts 64 bytes more than its line. The default is 16 MiB. An empty buffer also takes a larger event. */
  bufferBytes?: number;
}

const weightOf = ({ line }: Pending) => line.length + 64;

/** Buffers the events of one stream, and appends them in batches. It retries temporary failures under the same id until it is closed. */
export class EventWriter {
  readonly #appender: Appender;
  readonly #stream: string;
  readonly #reports: Reporter;
  readonly #limits: Required<Omit<EventWriterOptions, keyof Listeners>>;
  readonly #givenUp = new AbortController();
  readonly #queue: { event: Pending; since: number }[] = [];
  /** The calls of `write` that wait for space, in their order. Each admits its event if it can. */
  readonly #blocked = new Set<() => boolean>();
  /** The calls of `flush` and `close`, by the count of settled events that they wait for. */
  readonly #flushes = new Set<{ target: number; done: () => void }>();
  /** The weight of the queue, and that of the queue with the batch in flight. */
  #queued = 0;
  #buffered = 0;
  /** These count events. */
  #accepted = 0;
  #settled = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #sending = false;
  #closed = false;

  /** @internal */
  constructor(appender: Appender, stream: string, options: EventWriterOptions) {
    checkOptions(options, "whenFull", "maxDelay", "batchBytes", "bufferBytes", "onUndelivered", "onWarning");
    const { whenFull, maxDelay = 1000, batchBytes = 1 << 20, bufferBytes = 16 << 20, onUndelivered, onWarning } = options;
    if (whenFull !== "block" && whenFull !== "drop") throw new TypeError('the option whenFull is required: choose "block" or "drop"');
    if ([onUndelivered, onWarning].some((listener) => listener !== undefined && typeof listener !== "function")) throw new TypeError("onUndelivered and onWarning must be functions");
    if (checkInteger(maxDelay, "maxDelay") > MAX_DELAY) throw new RangeError(`maxDelay is ${maxDelay}, expected at most ${MAX_DELAY}`);
    if (checkInteger(batchBytes, "batchBytes", 1) > MAX_BATCH_BYTES) throw new RangeError(`batchBytes is ${batchBytes}, expected at most ${MAX_BATCH_BYTES}`);
    const half = Math.ceil(checkInteger(bufferBytes, "bufferBytes", 1) / 2); // the next batch can gather while one is in flight
    this.#limits = { whenFull, maxDelay, batchBytes: Math.min(batchBytes, half), bufferBytes };
    this.#appender = appender;
    this.#stream = checkStream(stream);
    this.#reports = new Reporter(stream, { onUndelivered, onWarning });
  }

  /**
   * Buffers a line or an object. An object without a time gets that of this call. It never rejects: it resolves to false if it has
   * reported the event as undelivered. With whenFull "block", await it, or the waiting calls take memory. `signal` only ends that wait.
   */
  async write(event: AuditEvent, options: { signal?: AbortSignal } = {}): Promise<boolean> {
    let pending;
    try {
      const { signal } = checkOptions(options, "signal");
      pending = { ...encodeEvent(event), at: nowInNanos() };
      checkEvent(pending);
      if (this.#closed) throw new GravenError("the writer is closed");
      if (this.#blocked.size === 0 && this.#admit(pending)) this.#schedule();
      else if (this.#limits.whenFull === "drop") throw new GravenError("the writer's buffer is full");
      else await this.#awaitSpace(pending, signal);
      return true;
    } catch (error) {
      this.#reports.rejected({ stream: this.#stream, lines: [pending ? lineToReport(pending) : null], unknown: false, error });
      return false;
    }
  }

  /**
   * Waits until the events that were written before are stored or reported. It throws an UndeliveredError if the writer has ever
   * given up an event that it had accepted, because one caller must not consume the error that concerns another.
   */
  async flush(options: { signal?: AbortSignal } = {}): Promise<void> {
    await this.#awaitSettled(checkOptions(options, "signal").signal);
    this.#reports.check("accepted");
  }

  /** Delivers what was written, and reports what remains when `signal` aborts. It throws an UndeliveredError unless every event was stored. */
  async close(options: { signal?: AbortSignal } = {}): Promise<void> {
    const { signal } = checkOptions(options, "signal");
    this.#closed = true;
    try {
      await this.#awaitSettled(signal);
    } catch (cause) {
      this.#givenUp.abort(new GravenError("the writer was closed before the server had confirmed the events", { cause }));
      await this.#awaitSettled(undefined);
    }
    this.#reports.check("all");
  }

  #admit(event: Pending): boolean {
    const weight = weightOf(event);
    if (this.#buffered > 0 && this.#buffered + weight > this.#limits.bufferBytes) return false;
    this.#queue.push({ event, since: performance.now() });
    this.#queued += weight;
    this.#buffered += weight;
    this.#accepted++;
    return true;
  }

  async #awaitSpace(event: Pending, signal: AbortSignal | undefined): Promise<void> {
    let admitted = false;
    let attempt = () => false;
    const space = new Promise<void>((resolve) => {
      attempt = () => {
        admitted = this.#admit(event);
        if (admitted) resolve();
        return admitted;
      };
    });
    this.#blocked.add(attempt);
    this.#schedule();
    try {
      await abortable(space, signal);
    } catch (cause) {
      if (admitted) return;
      this.#blocked.delete(attempt);
      this.#advance();
      throw new GravenError("the writer's buffer is full", { cause });
    }
  }

  async #awaitSettled(signal: AbortSignal | undefined): Promise<void> {
    const flush = { target: this.#accepted + this.#blocked.size, done() {} };
    const settled = new Promise<void>((resolve) => (flush.done = resolve));
    this.#flushes.add(flush);
    this.#advance();
    await abortable(settled, signal).finally(() => this.#flushes.delete(flush));
  }

  /** Admits the waiting events that fit, ends the flushes that are done, and sends what is due. */
  #advance(): void {
    for (const attempt of this.#blocked) {
      if (!attempt()) break;
      this.#blocked.delete(attempt);
    }
    for (const { target, done } of this.#flushes) if (this.#settled >= Math.min(target, this.#accepted + this.#blocked.size)) done();
    this.#schedule();
  }

  #schedule(): void {
    if (this.#sending || this.#queue.length === 0) return;
    const awaited = this.#closed || this.#blocked.size > 0 || [...this.#flushes].some(({ target }) => this.#settled < target);
    const left = this.#queue[0].since + this.#limits.maxDelay - performance.now();
    if (awaited || this.#queued >= this.#limits.batchBytes || this.#queue.length >= BATCH_EVENTS) void this.#sendBatch();
    else this.#timer ??= setTimeout(() => void this.#sendBatch(), Math.max(0, left));
  }

  async #sendBatch(): Promise<void> {
    clearTimeout(this.#timer);
    [this.#timer, this.#sending] = [undefined, true];
    let [count, weight] = [1, weightOf(this.#queue[0].event)];
    while (count < Math.min(this.#queue.length, BATCH_EVENTS) && weight + weightOf(this.#queue[count].event) <= this.#limits.batchBytes) weight += weightOf(this.#queue[count++].event);
    const events = this.#queue.splice(0, count).map(({ event }) => event);
    this.#queued -= weight;
    await new Delivery(this.#appender, this.#stream, this.#reports, this.#givenUp.signal).deliver(events);
    this.#buffered -= weight;
    this.#settled += count;
    this.#sending = false;
    this.#reports.print();
    this.#advance();
  }
}
