// Reads and checks a batch of events (§54.1, §54.5, §54.7). graven/record/events does the same. Keys, lines and values are raw.
import { need, rawOf, show } from "./bytes.js";
import { EventLine, MAX_SECONDS } from "./eventlines.js";
import { END_OF_TIME, SECOND, readTime } from "./eventtimes.js";

/** @typedef {{ key: string, type?: string, n: number }} Batch a version of a key */

export const MAX_BATCH = 16 << 20;
const HOUR = 3600n * SECOND;
const KEY = /^events\/[^/]+\/(\d{4}-\d\d-\d\dT\d\d)\/(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d\.\d{9}Z)-/;
const NOTES = /(?:_d([1-9]\d{0,7}))?_u\d{1,8}y\d{1,8}z\d{1,8}(?:o(-?\d{1,5}))?(r?)(?:c(0|[1-9]\d{0,18})(y?)(z?))?$/;
const TYPE = /^application\/vnd\.graven\.events\.v([123])(?:; time="([^"]+)")?(?:; subject="[^"]+")?(.*)$/s;
const RULES = /^(?:; zone="([^"]+)")?(?:; layout="([^"]+)")?(?:; year="((?:19[7-9]|2[01]\d)\d(?:-(?:0[1-9]|1[0-2])(?:-\d\d)?)?)")?(?:; list="[^"]+")?(; gzip=1)?$/;

/** @param {string} time as §2 spells it */
export const nanosOf = (time) => BigInt(Date.parse(`${time.slice(0, 19)}Z`)) * 1_000_000n + BigInt(time.slice(20, 29));

/**
 * Returns a time in nanoseconds as §2 spells it.
 * @param {bigint} nanos
 */
export function spellTime(nanos) {
  const fraction = ((nanos % SECOND) + SECOND) % SECOND;
  return `${new Date(Number((nanos - fraction) / 1_000_000n)).toISOString().slice(0, 20)}${String(fraction).padStart(9, "0")}Z`;
}

/** @param {string} time as §2 would spell it */
function timeInKey(time) {
  const seconds = Date.parse(`${time.slice(0, 19)}Z`) / 1000;
  return seconds >= 0 && seconds < MAX_SECONDS && spellTime(nanosOf(time)) === time ? nanosOf(time) : -1n;
}

/** @param {string} key */
function readNotes(key) {
  const [found, doubted = "0", offset = "0", repeated, time, unsure, zoneless] = NOTES.exec(key) ?? [];
  const valid = Boolean(found) && Math.abs(Number(offset)) <= 14 * 3600 && BigInt(time ?? 0) < END_OF_TIME;
  return { valid, doubted: valid ? Number(doubted) : 0, offset: BigInt(offset) * SECOND, repeated: repeated === "r", lead: time ? { time: BigInt(time), unsure: unsure !== "", zoneless: zoneless !== "" } : null };
}

/**
 * Reads the key and the media type of a batch.
 * @param {Batch} batch
 */
export function readBatch({ key, type = "", n }) {
  need(n === 1, "proof", `the batch ${show(key)} was replaced or deleted`);
  need(!/^application\/vnd\.graven\.events\.v(?:[4-9]|[1-9]\d+)(?:;|$)/.test(type), "version", "a newer program has written a batch of events");
  const [, version, field = "", rest] = TYPE.exec(rawOf(type)) ?? [];
  const [rules, zone = "", layout = "", year = "", gzip] = RULES.exec(rest ?? "") ?? [];
  const m = KEY.exec(key) ?? [];
  const [hour, arrived] = [timeInKey(`${m[1]}:00:00.000000000Z`), timeInKey(`${m[2]}-${m[3]}-${m[4]}T${m[5]}:${m[6]}:${m[7]}`)];
  const { valid, ...notes } = readNotes(key);
  const fitsVersion = version === "2" || version === "3" ? valid && rules !== undefined : rest === "";
  need(fitsVersion && hour >= 0n && arrived >= 0n, "proof", `the key ${show(key)} is in the stream, but is not a batch of events`);
  return { version: Number(version), field, zone, layout, year, gzip: Boolean(gzip), hour, arrived, counted: valid, ...notes };
}

/**
 * Checks that all events of a batch are filed correctly, and yields them with their times.
 * @param {Batch} batch
 * @param {string | null} lines from linesOf
 */
export function* eventsOf(batch, lines) {
  const rules = readBatch(batch);
  if (lines === null) return;
  need(lines.endsWith("\n") && lines.length <= MAX_BATCH, "proof", `the batch ${show(batch.key)} is not lines`);
  for (let at = 0, i = 1, { lead } = rules; at < lines.length; i++) {
    const event = new EventLine(lines.slice(at, lines.indexOf("\n", at)));
    const read = readTime(event, rules, lead);
    const filed = event.line !== "" && read.time >= rules.hour && read.time < rules.hour + HOUR;
    if (!filed) need(false, "proof", `line ${i} of the batch ${show(batch.key)} is misfiled: it is empty, or belongs to another hour`);
    [at, lead] = [at + event.line.length + 1, read.lead];
    yield { event, ...read };
  }
}
