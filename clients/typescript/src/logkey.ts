// The log's verifier key, and the handovers that replace it (docs/format.md §10.10).
import { utf8 } from "./bytes.js";
import { StateError, VerificationError, checked, isSignatureError, messageOf } from "./errors.js";
import type { Store } from "./store.js";
import { type Bytes, type Checkpoint, LOG, openSavedCheckpoint, rawOf, readProof, readVKey, textOf, verify } from "./verifier.js";

const HANDOVER = ".handover";

/** A verified proof that one key has taken the place of another. */
export interface Handover {
  file: string;
  number: number;
  checkpoint: Checkpoint;
  logKey: string;
  /** Every key that the log has had. */
  keys: string[];
}

export function openHandover(bytes: Uint8Array, knownKeys: string[]): Handover {
  const result = verify(bytes, knownKeys);
  if (result.kind !== "handover") throw new VerificationError("subject", `expected a handover, got a proof of the kind ${result.kind}`);
  const file = textOf(rawOf(bytes)) ?? "";
  const documents = file.split("\n\n")[0].split("\n").filter((line) => line.startsWith("document "));
  const holders = documents.flatMap((line): { roles: string[]; vkey: string }[] => JSON.parse(line.slice("document ".length)).keys);
  const keys = holders.filter(({ roles }) => roles.includes("log")).map(({ vkey }) => vkey);
  return { file, number: result.number, checkpoint: result.checkpoint, logKey: result.logKey, keys };
}

export class LogKey {
  /** The only key whose signature counts on an answer. */
  current: string;
  /** These count only on the client's own saved checkpoint. */
  #former: string[] = [];
  readonly #store: Store;

  constructor(given: Bytes, store: Store) {
    if (!given) throw new TypeError("logKey is required: run graven key on the server's machine to print it");
    try {
      this.current = readVKey(given, [LOG]);
    } catch (cause) {
      throw new TypeError(`logKey is not the verifier key of a log: ${messageOf(cause)}`, { cause });
    }
    this.#store = store;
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
