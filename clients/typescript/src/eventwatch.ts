// Watches the batches of a stream, and filters them here.
import { UndecidedError, VerificationError, checked, rethrowChecked } from "./errors.js";
import { type EventMatch, type SearchEventsOptions, Source, queryOf } from "./eventsearch.js";
import { leavesOf } from "./primitives.js";
import type { Session } from "./session.js";
import { type BatchSource, Search, type StoredVersion, Undecided, bytesOf, rawOf, show, spellTime, stepsOf, withAliases } from "./verifier.js";
import { type Place, Watch, type WatchOptions, compare } from "./watch.js";

export interface WatchEventsOptions extends WatchOptions, Pick<SearchEventsOptions, "from" | "before" | "where" | "text" | "any" | "anyText"> {}

export interface WatchedEvent extends EventMatch {
  /** Resumes the watch after this event. */
  position: string;
}

/** Shows a search some batches, in their order, as if they were the whole stream. */
function only(batches: StoredVersion[], source: Source): BatchSource {
  leavesOf.set(batches, new Array(batches.length));
  return {
    declared: async () => "",
    list: async () => ({ entries: batches, more: false }),
    values(range, entries) {
      const from = entries.map(({ key }) => rawOf(key)).reduce((a, b) => (b < a ? b : a));
      return source.values({ ...range, from: bytesOf(from), to: bytesOf("") }, entries);
    },
  };
}

export async function* watchEvents(session: Session, stream: string, options: WatchEventsOptions): AsyncGenerator<WatchedEvent, void> {
  const search = checked(() => new Search(withAliases(queryOf(stream, options))));
  const watch = new Watch(session, search.prefix, options, true);
  const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
  for await (const [head, found] of watch.rounds()) {
    const batches: StoredVersion[] = [];
    for (const [[, key], version] of found) {
      if (key >= `${search.prefix}~`) continue; // a pointer
      if (version.deleted || version.n !== 1) throw new VerificationError("proof", `the batch ${show(key)} was replaced or deleted`);
      batches.push({ ...version, live: true, value: version.id, enc: version.enc ?? undefined });
    }
    const source = only(batches, new Source(session, head.size - 1, options.signal));
    try {
      for await (const { matches, seq, key } of stepsOf(search, source, { reverse: false, mayStop: false })) {
        for (const { line: raw, time, possible, number } of matches) {
          const [place, line]: [Place, Uint8Array] = [[seq, key, number], bytesOf(raw)];
          options.signal?.throwIfAborted();
          if (compare(place, watch.done) > 0) yield { line, text: decoder.decode(line), time: spellTime(time), possible, seq, position: watch.spell(place, head) };
        }
      }
    } catch (error) {
      if (error instanceof Undecided) throw new UndecidedError(error.message);
      rethrowChecked(error);
    }
  }
}
