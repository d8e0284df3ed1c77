// Reads the media type of a batch of events (§54.5, §58). Every page of the console loads it, so it imports no rules for times.
import { rawOf } from "./bytes.js";

const TYPE = /^application\/vnd\.graven\.events\.v([1-4])(?:; time="([^"]+)")?(; subject="[^"]+")?(.*)$/s;
const RULES = /^(?:; zone="([^"]+)")?(?:; layout="([^"]+)")?(?:; year="((?:19[7-9]|2[01]\d)\d(?:-(?:0[1-9]|1[0-2])(?:-\d\d)?)?)")?(?:; list="[^"]+")?(?:(; gzip=1)|(; shared=1))?$/;

/**
 * Reads the media type of a batch or a declaration, or returns null.
 * @param {string} type
 */
export function readType(type) {
  const [, version, field = "", subject, rest] = TYPE.exec(rawOf(type)) ?? [];
  const [rules, zone = "", layout = "", year = "", gzip, shared] = RULES.exec(rest ?? "?") ?? [];
  if (rules === undefined || (version === "1" && rules) || (shared && !(version === "4" && subject))) return null;
  return { version: Number(version), field, zone, layout, year, gzip: Boolean(gzip), shared: Boolean(shared) };
}

/**
 * Reports whether a media type is that of a shared batch (§58).
 * @param {unknown} type
 */
export const isShared = (type) => typeof type === "string" && type.endsWith("; shared=1") && Boolean(readType(type)?.shared);
