// The text of a cursor (§54.4): the place of an event in the order of a search for the newest.
import { checkText } from "./input.js";
import { END_OF_TIME, MAX_BATCH, SHA256, bytesOf, rawOf, show, spellTime } from "./verifier.js";

export interface Cursor {
  /** In nanoseconds. */
  time: bigint;
  /** That of the event's batch, raw. */
  key: string;
  /** That of its line in the batch, from 1. */
  number: number;
}

const [VERSION, HEAD, SUM] = [1, 13, 4];

export function spellCursor({ time, key, number }: Cursor): string {
  const head = new DataView(new ArrayBuffer(HEAD));
  head.setUint8(0, VERSION);
  head.setBigUint64(1, time);
  head.setUint32(9, number);
  const raw = rawOf(new Uint8Array(head.buffer)) + key;
  const sum = rawOf(new SHA256().update(bytesOf(raw)).digest()).slice(0, SUM);
  return btoa(raw + sum).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

export function parseCursor(text: string, stream: string): Cursor {
  const malformed = new TypeError("invalid cursor: it is malformed; pass the cursor of the previous page unchanged");
  if (!/^[\w-]+$/.test(checkText(text, "the cursor")) || text.length % 4 === 1) throw malformed;
  const raw = atob(text.replaceAll("-", "+").replaceAll("_", "/"));
  if (raw.length <= HEAD + SUM) throw malformed;
  const head = new DataView(Uint8Array.from(bytesOf(raw.slice(0, HEAD))).buffer);
  const cursor = { time: head.getBigUint64(1), key: raw.slice(HEAD, -SUM), number: head.getUint32(9) };
  if (spellCursor(cursor) !== text || cursor.time >= END_OF_TIME || cursor.number === 0 || cursor.number > MAX_BATCH) throw malformed;
  if (!cursor.key.startsWith(`events/${stream}/`)) throw new TypeError(`invalid cursor: it belongs to another stream than ${show(stream)}`);
  if (!cursor.key.startsWith(`${hourOf(cursor, stream)}/`)) throw malformed;
  return cursor;
}

/** Returns what the keys of the cursor's hour begin with, up to their last slash. */
export const hourOf = ({ time }: Cursor, stream: string): string => `events/${stream}/${spellTime(time).slice(0, 13)}`;

/** Reports whether a search for the newest yields one event before another. */
export function precedes(a: Cursor, b: Cursor): boolean {
  if (a.time !== b.time) return a.time > b.time;
  return a.key === b.key ? a.number > b.number : a.key > b.key;
}
