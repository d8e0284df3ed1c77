// The offsets of local times. Times are seconds since 1970, and offsets are seconds ahead of UTC.
import { UnsupportedError } from "./errors.js";
import { show } from "./verifier.js";

const [DAY, DISORDER, DELAY] = [86_400, 60, 900];

function readOffset(text: string): number | null {
  const [, sign, hours, minutes, seconds = 0] = /([+-])(\d\d):(\d\d)(?::(\d\d))?$/.exec(text) ?? [];
  return sign ? (sign === "-" ? -1 : 1) * (3600 * Number(hours) + 60 * Number(minutes) + Number(seconds)) : null;
}

function offsetsOf(zone: string): (time: number) => number {
  const fixed = readOffset(zone);
  if (fixed !== null) return () => fixed;
  try {
    const format = new Intl.DateTimeFormat("en-US", { timeZone: zone, timeZoneName: "longOffset" });
    return (time) => readOffset(format.format(1000 * time)) ?? 0; // which is written as GMT alone
  } catch (error) {
    throw new UnsupportedError(`this runtime does not know the stream's zone ${show(zone)}; upgrade it`, { cause: error });
  }
}

/** Finds the offsets of the local times of one call, as the graven command does. */
export class LocalClock {
  readonly #offsetAt: (time: number) => number;
  #last = 0;

  constructor(zone: string | LocalClock) {
    this.#offsetAt = typeof zone === "string" ? offsetsOf(zone) : zone.#offsetAt;
  }

  /** Returns a clock whose readings do not affect this one. */
  clone(): LocalClock {
    const clone = new LocalClock(this);
    clone.#last = this.#last;
    return clone;
  }

  /**
   * Takes a local time as if it were in UTC. A time that the zone skipped has the offset from before. One that it repeated is the
   * first, unless the events have already passed that, or the second is the time of arrival.
   */
  offsetOf(wall: number, arrived: number): { offset: number; repeated: boolean } {
    const valid = (offset: number) => this.#offsetAt(wall - offset) === offset;
    const [before, after] = [this.#offsetAt(wall - DAY), this.#offsetAt(wall + DAY)];
    let [offset, repeated] = [before, false];
    if (after !== before && valid(after)) {
      repeated = valid(before);
      const passed = this.#last - (wall - before) > DISORDER;
      const live = Math.abs(arrived - (wall - after)) < DELAY;
      if (!repeated || passed || live) offset = after;
    }
    this.#last = wall - offset;
    return { offset, repeated };
  }
}
