import { sameBytes } from "./bytes.js";
import { StateError, messageOf } from "./errors.js";

/**
 * Where a client keeps what it has verified about one log. Several clients may share a store.
 *
 * An item is named by a suffix: "" is the newest checkpoint, ".handover" the newest proof of a key change, and
 * ".fork-OLD-NEW.known" and ".fork-OLD-NEW.proof" are the evidence of a fork. ".before-SIZE-HASH" is the last
 * checkpoint of an origin that the log has left.
 */
export interface Store {
  /** Says where the items are, for error messages. */
  readonly name: string;
  /** Returns an item, or null if there is none. */
  read(suffix: string): Promise<Uint8Array | null>;
  /** Replaces an item atomically, so that it outlives the program, if it still is `expected`. After false, the client reads it again. */
  swap(suffix: string, expected: Uint8Array | null, next: Uint8Array): Promise<boolean>;
  /** Rejects if `swap` would fail. The client calls it before each write. */
  probe?(): Promise<void>;
  /** Lists other places that may have a checkpoint of this log. An empty store starts with the newest that verifies. */
  earlier?(): Promise<Store[]>;
}

/** Forgets everything when the program ends, so the next run can be shown an older history. */
export class MemoryStore implements Store {
  readonly name = "memory";
  readonly #items = new Map<string, Uint8Array>();

  async read(suffix: string): Promise<Uint8Array | null> {
    return this.#items.get(suffix) ?? null;
  }

  async swap(suffix: string, expected: Uint8Array | null, next: Uint8Array): Promise<boolean> {
    const unchanged = sameBytes(this.#items.get(suffix) ?? null, expected);
    if (unchanged) this.#items.set(suffix, next);
    return unchanged;
  }
}

/** Wraps a store so that each of its failures is a StateError. */
export function reporting(store: Store): Store {
  const fail = (verb: string, suffix: string) => (cause: unknown) => {
    throw new StateError(`cannot ${verb} ${store.name}${suffix}: ${messageOf(cause)}; fix that, or choose another place with the option state`, { cause });
  };
  return {
    name: store.name,
    read: (suffix) => store.read(suffix).catch(fail("read", suffix)),
    swap: (suffix, expected, next) => store.swap(suffix, expected, next).catch(fail("save", suffix)),
    probe: async () => store.probe?.().catch(fail("save", "")),
    earlier: async () => (await store.earlier?.().catch(fail("read", ""))) ?? [],
  };
}
