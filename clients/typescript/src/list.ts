import { MAX_KEY, type When } from "./input.js";
import type { Asking, Session } from "./session.js";
import { bytesOf, rawOf, subjects } from "./verifier.js";
import { type Version, provenVersion, valuesIn, versionOf } from "./version.js";

const MAX_PAGE = 1000;
export const USER_SPACE = "6b";
export const SYSTEM_SPACE = "00";

/** The keys with a prefix in [from, to). All three are raw, and an empty one is no bound. */
export interface Range {
  space: string;
  prefix: string;
  from: string;
  to: string;
  reverse: boolean;
  limit: number;
}

/** A version, with its value if that was requested and fitted into the answer. */
export interface Listed {
  version: Version;
  value: Uint8Array | null;
}

/** Returns the least key that is greater than `key`, or "" if there is none. */
export function keyAfter(key: string): string {
  if (key.length < MAX_KEY) return `${key}\0`;
  const stem = key.replace(/\xff+$/, "");
  return stem && stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1);
}

const inRange = (key: string, { prefix, from, to }: Range) => key.startsWith(prefix) && key >= from && (to === "" || key < to);

/** Returns the keys of a range that the records after `commit` and up to `at` wrote, in the list's order. */
async function writtenSince(session: Session, range: Range, commit: number, at: number, { signal }: Asking): Promise<string[]> {
  const keys = new Set<string>();
  for (let seq = at; seq > commit; seq--) {
    for (const op of await session.ops((await session.record(seq, { signal })).record, signal)) {
      if (op.op !== "if" && op.key && (op.space ?? USER_SPACE) === range.space) keys.add(rawOf(op.key));
    }
  }
  const sorted = [...keys].filter((key) => inRange(key, range)).sort();
  return range.reverse ? sorted.reverse() : sorted;
}

/**
 * Yields all keys of a range that have a value, as of one moment.
 *
 * A list is proven as of a commit. If the moment is between two commits, the keys that were written since the first
 * are proven one by one, and merged in.
 */
export async function* list(session: Session, range: Range, when: When, asking: Asking): AsyncGenerator<Listed, void> {
  const { space, reverse } = range;
  let { from, to, limit: left } = range;
  let late: string[] | undefined;
  let position = 0;

  async function* lateUpTo(key?: string): AsyncGenerator<Listed, void> {
    while (left > 0 && late?.length && (key === undefined || (reverse ? late[0] >= key : late[0] <= key))) {
      const { result, answer } = await session.prove(subjects.past(bytesOf(late.shift() ?? ""), { space, at: position }), asking);
      const version = provenVersion(result);
      if (!version || version.deleted) continue;
      left--;
      yield { version, value: (await valuesIn(session, answer))(version) };
    }
  }

  while (left > 0) {
    const bounds = { prefix: bytesOf(range.prefix), from: bytesOf(from), to: bytesOf(to) };
    const { result, answer } = await session.prove<"list">(subjects.list({ space, ...bounds, reverse, limit: Math.min(left, MAX_PAGE), ...when }), asking);
    position = result.at || result.commit.seq;
    if (result.at === 0) when = { at: position }; // later pages must not see later writes
    late ??= await writtenSince(session, range, result.commit.seq, position, asking);
    const replaced = new Set(late);
    const valueOf = await valuesIn(session, answer);
    let last = "";
    for (const entry of result.entries) {
      last = rawOf(entry.key);
      yield* lateUpTo(last);
      if (left === 0) return;
      const version = versionOf(entry);
      if (version.deleted || replaced.has(last)) continue;
      left--;
      yield { version, value: valueOf(version) };
    }
    const next = reverse ? last : keyAfter(last);
    if (!result.more || next === "") break;
    [from, to] = reverse ? [from, next] : [next, to];
  }
  yield* lateUpTo();
}
