// Retries and turns. All waiting ends when the caller's signal aborts.
import { UnavailableError, isAccessError } from "./errors.js";

export type Signal = AbortSignal | undefined;

/** Waits for a promise, or throws the signal's reason. The work behind the promise continues. */
export async function abortable<T>(promise: Promise<T>, signal: Signal): Promise<T> {
  if (!signal) return promise;
  let abort = () => {};
  const aborted = new Promise<never>((_, reject) => (abort = () => reject(signal.reason)));
  if (signal.aborted) abort();
  signal.addEventListener("abort", abort);
  try {
    return await Promise.race([aborted, promise]);
  } finally {
    signal.removeEventListener("abort", abort);
  }
}

export async function sleep(milliseconds: number, signal: Signal): Promise<void> {
  let timer;
  try {
    await abortable(new Promise((resolve) => (timer = setTimeout(resolve, milliseconds))), signal);
  } finally {
    clearTimeout(timer);
  }
}

/** Counts the consecutive attempts at one thing that made no progress. */
export class Attempts {
  readonly #patience: number;
  readonly #signal: Signal;
  readonly #otherURLs: number;
  readonly #renewable: boolean;
  #failures: number;
  #renewed = false;
  #since = 0;

  /** Before `patience` starts, each of the other URLs gets an attempt. So does a new token, if the token is renewable. */
  constructor(patience: number, otherURLs: number, renewable: boolean, signal: Signal) {
    this.#failures = -otherURLs;
    this.#otherURLs = otherURLs;
    this.#renewable = renewable;
    this.#patience = patience;
    this.#signal = signal;
  }

  /** Waits until the next attempt is due. It throws the error if another attempt would not help, or patience has run out. */
  async failed(error: unknown): Promise<void> {
    this.#signal?.throwIfAborted();
    if (isAccessError(error) && this.#renewable && !this.#renewed) {
      this.#renewed = true;
      return;
    }
    if (!(error instanceof UnavailableError)) throw error;
    if (++this.#failures <= 0) return;
    if (this.#failures === 1) this.#since = performance.now();
    const pause = Math.max(Math.min(50 * this.#failures ** 2, 2000), 1000 * Math.min(error.retryAfter, 10));
    if (performance.now() - this.#since + pause > this.#patience) throw error;
    await sleep(pause, this.#signal);
  }

  progressed(): void {
    this.#failures = -this.#otherURLs;
    this.#renewed = false;
  }
}

/** Runs tasks one at a time, in the order of the calls. */
export class Turns {
  #last: Promise<unknown> = Promise.resolve();

  run<T>(signal: Signal, task: () => Promise<T>): Promise<T> {
    const result = this.#last.then(() => {
      signal?.throwIfAborted();
      return task();
    });
    this.#last = result.catch(() => {}); // the failure is its caller's
    return abortable(result, signal);
  }
}
