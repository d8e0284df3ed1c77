// The checks of "graven verify --present", "--absent" and "--max-age". Each takes a result of verify, and throws a ProofError.
import type { Result } from "./index.js";
import type { Policy } from "./policy.js";

export { readPolicy } from "./policy.js";

/** Requires a key with a value, or a range that has one. Give verify a subject: a proof can be about anything, or the past. */
export function checkPresent(result: Result): void;
/** The opposite of checkPresent. A deleted key is absent. Both refuse a proof that is not about keys. */
export function checkAbsent(result: Result): void;

export interface AgeOptions {
  /** Its quorum is required. Give verify the keys of its witnesses too. */
  policy?: Policy;
  /** Verifier keys of further required witnesses, which verify was given too. */
  cosigners?: string[];
  /** As Date.now(), which is the default. */
  now?: number;
}

/** When the state was last known to be current, as for new Date(time), and who says so. */
export interface Dating { time: number; by: "witnesses" | "commit" | "past" }

/**
 * Requires that the proven state was current at most `maxAge` milliseconds ago: by the required witnesses, or without any
 * by the log's newest commit. A past state is never newer than its own time. ML-DSA-44 witnesses do not count here.
 */
export function checkAge(result: Result, maxAge: number, options?: AgeOptions): Dating;
