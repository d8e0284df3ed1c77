// What a gate asks of a verified proof (§10.12); gate.d.ts describes it.
import { need, show } from "./bytes.js";
import { isMet } from "./policy.js";

export { readPolicy } from "./policy.js";

/** @import { Checkpoint, Result } from "./index.js" */
/** @import { AgeOptions, Dating } from "./gate.js" */

const CLOCK_SKEW = 60_000;

/** Returns undefined for a proof that is not about keys. @param {Result} result */
function isPresent(result) {
  if (result.kind === "history") return Boolean(result.versions[0]?.live);
  if (result.kind === "list") return result.entries.length > 0;
  if (result.kind === "count") return result.count > 0;
  return "version" in result ? Boolean(result.version?.live) : undefined;
}

/** @param {Result} result */
export const checkPresent = (result) => need(isPresent(result) === true, "value", `the proof does not show that ${show(result.subject)} is present`);

/** @param {Result} result */
export const checkAbsent = (result) => need(isPresent(result) === false, "value", `the proof does not show that ${show(result.subject)} is absent`);

/** Dates the proven state by the log's own clock. @type {(result: any) => Dating} */
function stateTime(result) {
  const { kind, subject, at, commit } = result;
  need(isPresent(result) !== undefined, "stale", `the proof about ${show(subject)} has no age, because it does not show the state of a key`);
  if (!at) return { time: Date.parse(commit.time), by: "commit" };
  const { time } = JSON.parse(subject.slice(kind.length + 1));
  need(time || kind === "list" || kind === "count", "stale", `the proof does not show the time of record ${at}`);
  return { time: Date.parse(time ?? commit.time), by: "past" };
}

/** Returns undefined if no witness is required. @type {(checkpoint: Checkpoint, options: AgeOptions, latest: number) => number | undefined} */
function quorumTime({ origin, signatures }, { policy, cosigners = [] }, latest) {
  const keys = [...(policy?.witnesses ?? []), ...cosigners];
  /** @param {number} since */
  const enough = (since) => {
    // The vault's own second key is no witness, so its time does not matter.
    const counted = signatures.filter(({ name, checked, seconds = 0 }) => name === origin || (checked && seconds >= since && seconds * 1000 <= latest));
    const signed = new Set(keys.filter((vkey) => counted.some(({ name, id }) => vkey.startsWith(`${name}+${id}+`))));
    return cosigners.every((vkey) => signed.has(vkey)) && (!policy?.quorum || isMet(policy.quorum, signed));
  };
  if (enough(Infinity)) return undefined;
  const newest = Math.max(0, ...signatures.map(({ seconds = 0 }) => seconds).filter(enough));
  need(newest > 0, "stale", "the proof's age is unknown: too few required witnesses have a checked cosignature whose time is not in the future");
  return newest * 1000;
}

/** @type {(result: Result, maxAge: number, options?: AgeOptions) => Dating} */
export function checkAge(result, maxAge, options = {}) {
  const { now = Date.now() } = options;
  let dating = stateTime(result);
  const witnessed = quorumTime(result.checkpoint, options, now + CLOCK_SKEW);
  if (witnessed && (dating.by === "commit" || witnessed < dating.time)) dating = { time: witnessed, by: "witnesses" };
  const from = `the proof dates from ${new Date(dating.time).toISOString()} (${dating.by})`;
  need(dating.time <= now + CLOCK_SKEW, "stale", `${from}, which is in the future`);
  need(dating.time >= now - maxAge, "stale", `${from}, expected an age of at most ${maxAge} ms`);
  return dating;
}
