// A batch takes about a kilobyte besides its events, in the store and in each search. So the data subjects that have only a few events
// in an hour share a batch, whose lines the vault encrypts by themselves (docs/format.md §58). share.go in eventfiling does the same.
import type { Draft } from "./eventfiling.js";
import { STORED_TIMES, type Stream, typeOf } from "./eventstream.js";
import { MAX_LINES, rawOf } from "./verifier.js";

/** A draft is worth a batch of its own from so many lines or bytes on. */
const [OWN_LINES, OWN_BYTES] = [8, 16 << 10];
/** So many drafts make up for the records that a shared batch needs. */
const FEWEST_SHARING = 4;
/** Keeps a shared batch within the default value limit, when its lines are encrypted. */
const SHARED_SIZE = 128 << 10;
const MAX_TYPE = 255;

/** The drafts that are to become one batch. */
interface Group {
  drafts: Draft[];
  lines: number;
  size: number;
}

export const sharedTypeOf = (stream: Stream): string => `${typeOf(stream, STORED_TIMES, false)}; shared=1`;

function merged({ drafts }: Group): Draft[] {
  if (drafts.length < FEWEST_SHARING) return drafts;
  return [{ ...drafts[0], events: drafts.flatMap(({ events }) => events), storesTimes: true, shared: true }];
}

/** Returns the drafts, with one in the place of each group that can share a batch. All in a group have the same hour and span. */
export function shared(all: Draft[], stream: Stream, spanOf: (draft: Draft) => string): Draft[] {
  if (!stream.shares || all.length < FEWEST_SHARING || rawOf(sharedTypeOf(stream)).length > MAX_TYPE) return all;
  const groups: Group[] = [];
  const open = new Map<string, Group>();
  for (const draft of all) {
    const [lines, size] = [draft.events.length, draft.size + draft.timeBytes];
    if (!draft.events[0].subject || lines >= OWN_LINES || size >= OWN_BYTES) {
      groups.push({ drafts: [draft], lines, size });
      continue;
    }
    const name = `${draft.hour} ${spanOf(draft)}`;
    let group = open.get(name);
    if (!group || group.lines + lines > MAX_LINES || group.size + size > SHARED_SIZE) {
      group = { drafts: [], lines: 0, size: 0 };
      open.set(name, group);
      groups.push(group);
    }
    group.drafts.push(draft);
    group.lines += lines;
    group.size += size;
  }
  return groups.flatMap(merged);
}
