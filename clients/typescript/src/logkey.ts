// The log's verifier key, and the handovers that replace it (docs/format.md §10.10).
import { utf8 } from "./bytes.js";
import { StateError, VerificationError, checked, isSignatureError, messageOf } from "./errors.js";
import type { Store } from "./store.js";
import { type Bytes, type Checkpoint, LOG, type Predecessor, hex, newOrigins, openSavedCheckpoint, rawOf, readProof, readText, readVKey, textOf, verify } from "./verifier.js";

const HANDOVER = ".handover";

/** A verified proof that one key has taken the place of another. */
export interface Handover {
  file: string;
  number: number;
  checkpoint: Checkpoint;
  logKey: string;
  /** Every key that the log has had. */
  keys: string[];
  predecessors: Predecessor[];
}

export function openHandover(bytes: Uint8Array, knownKeys: string[]): Handover {
  const result = verify(bytes, knownKeys, { newOrigins });
  if (result.kind !== "handover") throw new VerificationError("subject", `expected a handover, got a proof of the kind ${result.kind}`);
  const file = textOf(rawOf(bytes)) ?? "";
  const documents = file.split("\n\n")[0].split("\n").filter((line) => line.startsWith("document "));
  const holders = documents.flatMap((line): { roles: string[]; vkey: string }[] => JSON.parse(line.slice("document ".length)).keys);
  const keys = holders.filter(({ roles }) => roles.includes("log")).map(({ vkey }) => vkey);
  return { file, number: result.number, checkpoint: result.checkpoint, logKey: result.logKey, keys, predecessors: result.predecessors ?? [] };
}

export function readLogKey(given: Bytes): string {
  if (!given) throw new TypeError("logKey is required: run graven key on the server's machine to print it");
  try {
    return readVKey(given, [LOG]);
  } catch (cause) {
    throw new TypeError(`logKey is not the verifier key of a log: ${messageOf(cause)}`, { cause });
  }
}

export class LogKey {
  /** The only key whose signature counts on an answer. */
  current: string;
  /** These count only on the client's own saved checkpoint. */
  #former: string[] = [];
  readonly #store: Store;

  constructor(given: Bytes, store: Store) {
    this.current = readLogKey(given);
    this.#store = store;
  }

  /** Starts an empty store with the newest checkpoint of this log that was saved under a URL, or under another of its keys. */
  async inherit(): Promise<void> {
    if (await this.#store.read("")) return;
    let newest: { size: number; note: Uint8Array; handover: Uint8Array | null } | undefined;
    for (const other of (await this.#store.earlier?.()) ?? []) {
      try {
        const [note, file] = [await other.read(""), await other.read(HANDOVER)];
        const handover = this.#openSaved(file, this.current);
        const size = note ? openSavedCheckpoint(note, handover?.keys ?? [this.current]).size : 0;
        if (note && size > (newest?.size ?? 0)) newest = { size, note, handover: handover && file };
      } catch {
        // It is of another log.
      }
    }
    if (newest?.handover) await this.#store.swap(HANDOVER, null, newest.handover); // first, because the checkpoint may need it
    if (newest) await this.#store.swap("", null, newest.note);
  }

  /** Moves on to the key that an earlier client, or another one with the same store, was led to. */
  async followSaved(): Promise<void> {
    const handover = this.#openSaved(await this.#store.read(HANDOVER), this.current);
    if (handover) this.#take(handover);
  }

  /** Moves on to a new key. The handover is durable before anything that the key has signed is trusted. */
  async follow(handover: Handover): Promise<void> {
    for (;;) {
      const saved = await this.#store.read(HANDOVER);
      const newer = this.#openSaved(saved, handover.logKey);
      if (newer && newer.number >= handover.number) return this.#take(newer);
      if (await this.#store.swap(HANDOVER, saved, utf8(handover.file))) return this.#take(handover);
    }
  }

  /**
   * Verifies the saved checkpoint. If the caller has given a newer key than the one that signed it, the server's
   * handover tells which keys came before.
   */
  async openCheckpoint(note: Uint8Array, fetchHandover: () => Promise<Handover>): Promise<Checkpoint> {
    const learnKeys = async () => {
      const handover = await fetchHandover();
      this.#former = handover.keys;
      if (handover.logKey === this.current) await this.follow(handover); // clients with the old key need it for this store
    };
    const remedies = [() => this.followSaved(), learnKeys];
    for (;;) {
      try {
        return checked(() => openSavedCheckpoint(note, [...new Set([this.current, ...this.#former])]));
      } catch (error) {
        const remedy = isSignatureError(error) && remedies.shift();
        if (!remedy) throw this.#unusable("", error);
        await remedy().catch((cause) => {
          throw cause instanceof VerificationError ? this.#unusable("", error) : cause;
        });
      }
    }
  }

  /**
   * Takes over what was saved under an earlier origin of the log, and keeps a copy as evidence. A recovered checkpoint
   * stays in force, so the new origin must extend it. A lost one is replaced. Returns false for another log's state.
   */
  async crossOrigin({ predecessors, checkpoint, file }: Handover): Promise<boolean> {
    const [saved, note] = [await this.#store.read(HANDOVER), await this.#store.read("")];
    const [, origin, size, root] = /^(.+)\r?\n(\d+)\r?\n([A-Za-z0-9+/]{8})/.exec(note ? readText(note) : "") ?? [];
    const loss = predecessors.find((p) => p.origin === origin);
    if (note && loss) {
      const name = `.before-${size}-${hex(atob(root).slice(0, 4))}`;
      if (saved) await this.#store.swap(name + HANDOVER, null, saved);
      await this.#store.swap(name, null, note);
      if (Number(size) > loss.size) await this.#store.swap("", note, utf8(checkpoint.note));
    } else if (origin !== checkpoint.origin || predecessors.length === 0) {
      return false;
    }
    await this.#store.swap(HANDOVER, saved, utf8(file)); // last, so that the next client finishes after a crash
    return true;
  }

  #take({ logKey, keys }: Handover): void {
    this.current = logKey;
    this.#former = keys;
  }

  #openSaved(saved: Uint8Array | null, key: string): Handover | null {
    try {
      return saved && checked(() => readProof(saved, (bytes) => openHandover(bytes, [key])));
    } catch (error) {
      if (isSignatureError(error)) return null; // the key is newer than the file
      throw this.#unusable(HANDOVER, error);
    }
  }

  #unusable(suffix: string, cause: unknown): StateError {
    const advice = "Check logKey. If the log was replaced and you trust the new one, remove what is saved there";
    return new StateError(`what is saved in ${this.#store.name}${suffix} does not verify: ${messageOf(cause)}. ${advice}`, { cause });
  }
}
