// Brings one batch of a writer into the vault. If the vault refuses it, the halves are tried, down to single events.
//
// The id is kept until a transaction has committed with it. So of an attempt whose outcome is unknown and a later one with a part of
// its events, the vault takes at most one. The success of a part also shows that no other attempt has happened.
import { UnavailableError, UsedIdError, hasCode } from "./errors.js";
import { type Appender, type Call, isDenied, isStale } from "./eventappend.js";
import { type Pending, stamped } from "./eventinput.js";
import { defaultRules } from "./eventstream.js";
import { Transaction } from "./transaction.js";
import { bytesOf } from "./verifier.js";
import { sleep } from "./waiting.js";

const [FIRST_PAUSE, LONGEST_PAUSE] = [250, 16_000];

/** Events that a writer has given up. */
export interface Undelivered {
  stream: string;
  /** One for each event, or null for one that could not become JSON. Objects have their time, so they can be sent again. */
  lines: (Uint8Array | null)[];
  /** The events may be stored all the same. Otherwise they are not. */
  unknown: boolean;
  /** The cause. */
  error: unknown;
}

export interface Reports {
  undelivered(report: Undelivered): void;
  retrying(error: unknown): void;
  filed(warnings: string[]): void;
}

function isTemporary(error: unknown): boolean {
  if (error instanceof UnavailableError || isStale(error) || hasCode(error, "canceled", "resource_exhausted", "internal")) return true;
  if (hasCode(error, "not_found")) return error.kind === "not found"; // a server that restarts loses its uploads
  return hasCode(error, "failed_precondition") && (error.kind === "read-only" || error.reason === "no_key" || error.reason === "clock");
}

/** Returns the line of an event that is given up. */
export const lineToReport = (event: Pending): Uint8Array => bytesOf(stamped(event, defaultRules(event.at ?? 0n)).line);

export class Delivery {
  readonly #appender: Appender;
  readonly #stream: string;
  readonly #reports: Reports;
  readonly #signal: AbortSignal;
  #call: Call;
  /** The failure that ends the delivery, because it would meet the remaining events too. */
  #fatal: { error: unknown } | null = null;
  /** The reports that wait until it is known whether an attempt with the present id may have happened. */
  readonly #held: Omit<Undelivered, "unknown">[] = [];

  constructor(appender: Appender, stream: string, reports: Reports, signal: AbortSignal) {
    this.#appender = appender;
    this.#stream = stream;
    this.#reports = reports;
    this.#signal = signal;
    this.#call = this.#newCall();
  }

  /** Resolves when each event is stored or reported. */
  async deliver(events: Pending[]): Promise<void> {
    await this.#send(events);
    this.#release(this.#call.doubt);
  }

  #newCall(): Call {
    return { stream: this.#stream, events: [], id: new Transaction().id, time: this.#appender.now(), doubt: false };
  }

  async #send(events: Pending[]): Promise<void> {
    if (this.#fatal) return this.#hold(events, this.#fatal.error);
    try {
      await this.#retry(events);
    } catch (error) {
      if (!isDenied(error) && !hasCode(error, "invalid_argument")) this.#fatal = { error };
      if (this.#fatal || events.length === 1) return this.#hold(events, error);
      await this.#send(events.slice(0, events.length >> 1));
      return this.#send(events.slice(events.length >> 1));
    }
    this.#release(false);
    this.#call = this.#newCall();
  }

  /** Repeats the same request until it succeeds, fails for good, or the writer gives up. */
  async #retry(events: Pending[]): Promise<void> {
    this.#call.events = events;
    for (let pause = FIRST_PAUSE; ; pause = Math.min(2 * pause, LONGEST_PAUSE)) {
      this.#signal.throwIfAborted();
      try {
        return this.#reports.filed((await this.#appender.send(this.#call, this.#signal)).warnings);
      } catch (error) {
        if (error instanceof UsedIdError) this.#call.doubt = true; // nobody else has this id, so an earlier attempt has used it
        if (!isTemporary(error)) throw error;
        this.#reports.retrying(error);
      }
      await sleep(pause, this.#signal);
    }
  }

  #hold(events: Pending[], error: unknown): void {
    this.#held.push({ stream: this.#stream, lines: events.map(lineToReport), error });
  }

  #release(unknown: boolean): void {
    for (const report of this.#held.splice(0)) this.#reports.undelivered({ ...report, unknown });
  }
}
