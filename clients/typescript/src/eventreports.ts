// Tells the program, or else the console, what went wrong in a writer. The console gets no event, which may have personal data.
import { UndeliveredError, messageOf } from "./errors.js";
import type { Reports, Undelivered } from "./eventdelivery.js";

/** Bounds the kinds of warnings that a writer remembers. A server can send any. */
const MAX_WARNINGS = 64;
/** The least milliseconds between two lines about rejected events, and between two warnings about retries. */
const [REJECTIONS_EVERY, RETRIES_EVERY] = [1000, 60_000];

export interface Listeners {
  /** Gets every event that the writer gives up. By default, their number and the cause go to console.error. */
  onUndelivered?: (report: Undelivered) => void;
  /** Gets each kind of warning about the filing of events once, and at most once a minute a failure that is retried. The default is console.warn. */
  onWarning?: (text: string) => void;
}

/** Sums up reports. */
class Losses {
  events = 0;
  unknown = 0;
  last: unknown;

  add({ lines, unknown, error }: Undelivered): void {
    this.events += lines.length;
    this.unknown += unknown ? lines.length : 0;
    this.last = error;
  }
}

/** A listener that fails must not end the delivery of other events. */
function tell<T>(listener: (it: T) => unknown, it: T): void {
  const complain = (error: unknown) => console.error("graven: a listener of an EventWriter has failed:", error);
  try {
    Promise.resolve(listener(it)).catch(complain);
  } catch (error) {
    complain(error);
  }
}

export class Reporter implements Reports {
  readonly #stream: string;
  readonly #listeners: Listeners;
  readonly #warned = new Set<string>();
  /** Of the events that the writer has accepted, and of all. */
  readonly #accepted = new Losses();
  readonly #all = new Losses();
  #unprinted = new Losses();
  #lastPrint = -Infinity;
  #lastRetry = -Infinity;

  constructor(stream: string, listeners: Listeners) {
    this.#stream = stream;
    this.#listeners = listeners;
  }

  undelivered(report: Undelivered): void {
    this.#accepted.add(report);
    this.rejected(report);
    this.print();
  }

  /** Reports an event that the writer has not accepted. A line for each would flood the console. */
  rejected(report: Undelivered): void {
    this.#all.add(report);
    if (this.#listeners.onUndelivered) return tell(this.#listeners.onUndelivered, report);
    this.#unprinted.add(report);
    if (performance.now() - this.#lastPrint >= REJECTIONS_EVERY) this.print();
  }

  /** Prints the losses that were held back. */
  print(): void {
    if (this.#unprinted.events === 0) return;
    console.error(`graven: ${this.#errorOf(this.#unprinted).message}`);
    [this.#unprinted, this.#lastPrint] = [new Losses(), performance.now()];
  }

  /** Throws if events were given up since the writer was created. */
  check(which: "accepted" | "all"): void {
    const losses = which === "all" ? this.#all : this.#accepted;
    this.print();
    if (losses.events > 0) throw this.#errorOf(losses);
  }

  retrying(error: unknown): void {
    this.print();
    if (performance.now() - this.#lastRetry < RETRIES_EVERY) return;
    this.#lastRetry = performance.now();
    this.#warn(`events are waiting, and will be sent again: ${messageOf(error)}`);
  }

  /** Passes on the warnings that differ from earlier ones in more than their numbers. */
  filed(warnings: string[]): void {
    for (const text of warnings) {
      const kind = text.replace(/\d/g, "");
      if (this.#warned.has(kind) || this.#warned.size >= MAX_WARNINGS) continue;
      this.#warned.add(kind);
      this.#warn(text);
    }
  }

  #warn(text: string): void {
    tell(this.#listeners.onWarning ?? ((line) => console.warn(`graven: warning: ${line}`)), `stream "${this.#stream}": ${text}`);
  }

  #errorOf({ events, unknown, last }: Losses): UndeliveredError {
    return new UndeliveredError(this.#stream, events, unknown, last);
  }
}
