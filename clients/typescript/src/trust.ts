// The one history of the log that a client accepts.
//
// Invariants:
//   - Every accepted checkpoint is proven to be consistent with all others, also with those of clients that share the store.
//   - The newest checkpoint is saved before any data that is proven under it is returned.
//   - If two checkpoints contradict each other, both are kept as evidence.
import { sameBytes, utf8 } from "./bytes.js";
import { ForkError, StateError, UnavailableError, VerificationError, checked, denied, hasCode, isSignatureError, messageOf } from "./errors.js";
import { type Handover, LogKey, openHandover } from "./logkey.js";
import type { Store } from "./store.js";
import { MAX_ANSWER, type Transport } from "./transport.js";
import { type Bytes, type Checkpoint, type Result, claimedLoss, describeLoss, idOf, newOrigins, show, verify } from "./verifier.js";
import { type Signal, Turns } from "./waiting.js";

/** How many handovers are fetched in a row, so that a log cannot keep a client busy for ever. */
const MAX_HANDOVERS = 16;
const MAX_COMPARED = 256;

const nameOf = ({ size, root }: Checkpoint) => `${size} ${root}`;
const isOriginError = (error: unknown) => error instanceof VerificationError && error.code === "origin";
const same = (a: Checkpoint, b: Checkpoint) => nameOf(a) === nameOf(b);

/** Returns the proof that a checkpoint has its own root at its own size. */
export function trivialProof({ size, root, note }: Pick<Checkpoint, "size" | "root" | "note">): string {
  const head = `graven-proof 1\nclaim consistency\nsubject {"size":${size}}\nroot ${root}\n`;
  return `${head}sum ${idOf(head).slice("sha256:".length).slice(0, 16)}\n\n${note}`;
}

/** Refuses a checkpoint that is older than `minSize`, or whose size a number cannot hold. */
export function checkSize({ size }: Checkpoint, minSize: number): void {
  if (!Number.isSafeInteger(size)) throw new VerificationError("version", "the checkpoint has 2^53 records or more, which this client cannot count");
  if (size < minSize) throw new VerificationError("rollback", `the checkpoint has ${size} records, but the log already had ${minSize}`);
}

function verifyWith(key: string, file: string, minSize: number): Result {
  try {
    const result = checked(() => verify(file, [key], { newOrigins }));
    // A handover names the key of its own checkpoint, which must not count before the handover has been followed.
    if (result.kind === "handover" && result.logKey !== key) throw new VerificationError("signature", "the log has handed over to another key");
    checkSize(result.checkpoint, minSize);
    return result;
  } catch (error) {
    if (error instanceof VerificationError && error.code === "damaged") error.proof = file;
    throw error;
  }
}

export class Trust {
  readonly key: LogKey;
  newest: Checkpoint | null = null;
  readonly #transport: Transport;
  readonly #store: Store;
  /** What the store had when it was last read or written. */
  #seen: Uint8Array | null | undefined;
  /** Checkpoints of the newest one's history. Concurrent answers often share one, which is then compared once. */
  readonly #compared = new Set<string>();
  // A task of #comparing may wait for #following, but never the reverse.
  readonly #comparing = new Turns();
  readonly #following = new Turns();

  constructor(transport: Transport, store: Store, logKey: Bytes) {
    this.#transport = transport;
    this.#store = store;
    this.key = new LogKey(logKey, store);
  }

  /** Takes over what other clients have saved, and returns the size of the newest checkpoint, or 0. */
  async knownSize(signal: Signal): Promise<number> {
    signal?.throwIfAborted();
    if (this.#seen === undefined || !sameBytes(await this.#store.read(""), this.#seen)) await this.#comparing.run(signal, () => this.#reload(signal));
    return this.newest?.size ?? 0;
  }

  /** Throws a StateError if a checkpoint could not be saved. */
  async probe(): Promise<void> {
    await this.#store.probe?.();
  }

  /** Verifies a proof that was requested when the log had `minSize` records, and accepts its checkpoint. */
  async proven(file: string, minSize: number, consistency: string, signal: Signal): Promise<Result> {
    const result = await this.verify(file, minSize, signal);
    await this.accept(result.checkpoint, consistency, signal);
    return result;
  }

  /** Accepts a verified checkpoint if it is of the known history. `consistency` may save a request. */
  async accept(shown: Checkpoint, consistency: string, signal: Signal): Promise<void> {
    const name = nameOf(shown);
    const key = this.key.current;
    if (this.#compared.has(name)) return;
    await this.#comparing.run(signal, async () => {
      if (this.#compared.has(name)) return;
      await this.#compare(shown, key === this.key.current ? consistency : "", signal);
      if (this.#compared.size === MAX_COMPARED) this.#compared.clear();
      this.#compared.add(name);
    });
  }

  /** Fetches one unverified proof of consistency for each size. */
  async consistency(sizes: number[], signal: Signal): Promise<string[]> {
    const answer = await this.#transport.call("ProveConsistency", { oldSizes: sizes.map(String) }, signal).catch(async (error) => {
      if (!this.newest || !hasCode(error, "not_found", "out_of_range")) throw error;
      await this.#refuseNewOrigin(signal);
      throw new VerificationError("rollback", `the server cannot prove that the log has ${Math.max(...sizes)} records: ${error.message}`, { cause: error });
    });
    const files = answer.texts("proofs");
    if (files.length !== sizes.length) throw new VerificationError("proof", `got ${files.length} proofs of consistency, expected ${sizes.length}`);
    return files;
  }

  async #compare(shown: Checkpoint, consistency: string, signal: Signal): Promise<void> {
    for (let latest = shown; ; consistency = "") {
      const known = this.newest;
      if (known && same(known, latest)) return;
      if (known?.size === latest.size) throw await this.#fork(known, latest, trivialProof(latest));
      if (known) latest = await this.#grown(known, latest, consistency, signal);
      if (await this.#save(latest, signal)) return;
    }
  }

  /** Proves that two checkpoints are of one history, and returns the newest checkpoint that this has shown. */
  async #grown(known: Checkpoint, shown: Checkpoint, consistency: string, signal: Signal): Promise<Checkpoint> {
    if (known.size < shown.size && consistency) {
      const result = await this.verify(consistency, 0, signal);
      if (result.kind === "consistency" && result.size === known.size && same(result.checkpoint, shown)) {
        await this.#match(known, result, consistency);
        return shown;
      }
    }
    return this.#join(known, shown, (file, minSize) => this.verify(file, minSize, signal), signal);
  }

  /** Has the server prove that one checkpoint extends both, and returns that one. */
  async #join(a: Checkpoint, b: Checkpoint, open: (file: string, minSize: number) => Promise<Result>, signal: Signal): Promise<Checkpoint> {
    const files = await this.consistency([a.size, b.size], signal);
    const minSize = Math.max(a.size, b.size);
    const first = await open(files[0], minSize);
    await this.#match(a, first, files[0]);
    const second = await open(files[1], minSize);
    if (!same(first.checkpoint, second.checkpoint)) throw new VerificationError("proof", "the two proofs of consistency have different checkpoints");
    await this.#match(b, second, files[1]);
    return second.checkpoint;
  }

  /** Compares a checkpoint with a proof of the root that the log had at its size. */
  async #match(known: Checkpoint, result: Result, file: string): Promise<void> {
    if (result.kind !== "consistency" || result.size !== known.size) {
      throw new VerificationError("subject", `the proof is about ${show(result.subject)}, expected the first ${known.size} records`);
    }
    if (result.root !== known.root) throw await this.#fork(known, result.checkpoint, file);
  }

  /** Saves a checkpoint that is consistent with the newest. It returns false if the store has a newer one, to be compared too. */
  async #save(shown: Checkpoint, signal: Signal): Promise<boolean> {
    for (const known = this.newest; ; ) {
      const bytes = await this.#reload(signal);
      if (this.newest !== known) return false;
      if (known && shown.size <= known.size) return true;
      if (await this.#store.swap("", bytes, utf8(shown.note))) {
        this.newest = { ...shown, signatures: shown.signatures.map((line) => ({ ...line })) }; // the caller gets the original
        this.#seen = utf8(shown.note);
        return true;
      }
    }
  }

  /** Takes the store's checkpoint if it is newer, and returns its bytes. It runs in a turn of #comparing. */
  async #reload(signal: Signal): Promise<Uint8Array | null> {
    try {
      return await this.#load(signal);
    } catch (error) {
      if (!(error instanceof StateError && isOriginError(error.cause))) throw error;
      const handover = this.#seen === undefined && (await this.#fetchHandover(this.key.current, signal).catch(() => null));
      if (handover && (await this.key.crossOrigin(handover))) return this.#load(signal);
      await this.#refuseNewOrigin(signal);
      throw error;
    }
  }

  /** Throws if the server says that the log has left the origin of the client's key. */
  async #refuseNewOrigin(signal: Signal): Promise<void> {
    const file = await this.#transport.load("GET", `/log/${this.#transport.vault}/handover`, MAX_ANSWER, { signal }).catch(() => null);
    const claim = file && claimedLoss(file, this.key.current.split("+")[0]);
    if (!claim) return;
    const advice = "To follow it, get the new verifier key from the log's operator, and pass it as logKey";
    throw new VerificationError("origin", `the server says that the log continues under a new origin after a loss: ${describeLoss(claim.loss)}. ${advice}`);
  }

  async #load(signal: Signal): Promise<Uint8Array | null> {
    if (this.#seen === undefined) await this.key.inherit();
    const [known, bytes] = [this.newest, await this.#store.read("")];
    if (this.#seen === undefined) await this.key.followSaved();
    else if (sameBytes(bytes, this.#seen)) return bytes;
    const saved = bytes && (await this.key.openCheckpoint(bytes, () => this.#fetchHandover(this.key.current, signal)));
    if (saved && saved.size === known?.size && !same(saved, known)) throw await this.#fork(known, saved, trivialProof(saved));
    if (saved && saved.size > (known?.size ?? 0)) {
      this.newest = saved;
      this.#compared.clear();
    }
    return (this.#seen = bytes);
  }

  /** Saves the evidence of a fork as two files that `graven verify` reads, and returns the error. */
  async #fork(known: Checkpoint, shown: Checkpoint, proof: string): Promise<ForkError> {
    const error = new ForkError(known.note, shown.note, proof);
    const name = `.fork-${known.size}-${shown.size}`;
    try {
      await this.#store.swap(`${name}.known`, null, utf8(known.note));
      await this.#store.swap(`${name}.proof`, null, utf8(proof));
    } catch (cause) {
      error.cause = cause; // a full disk must not hide the fork
    }
    return error;
  }

  /** Verifies a proof. If another key has signed it, the server must prove that this key has taken over. */
  async verify(file: string, minSize: number, signal: Signal): Promise<Result> {
    for (let tries = 3; ; tries--) {
      const key = this.key.current;
      try {
        return verifyWith(key, file, minSize);
      } catch (error) {
        if (isOriginError(error)) await this.#refuseNewOrigin(signal);
        if (!isSignatureError(error) || tries === 0) throw error;
        await this.#following.run(signal, () => this.#followHandover(key, signal)).catch((cause) => {
          signal?.throwIfAborted();
          if (cause instanceof ForkError || cause instanceof StateError) throw cause;
          throw new VerificationError("signature", `${error.message}; could not verify that the log has changed its key: ${messageOf(cause)}`, { cause });
        });
      }
    }
  }

  async #fetchHandover(key: string, signal: Signal): Promise<Handover> {
    const file = await this.#transport.load("GET", `/log/${this.#transport.vault}/handover`, MAX_ANSWER, { signal }).catch((error) => {
      throw denied(error);
    });
    return checked(() => openHandover(file, [key]));
  }

  // Whoever stole the old key can make a handover too, so its checkpoint must be of the known history. The key may change
  // again between the two requests. They are repeated as long as each handover leads further than the one before.
  async #followHandover(key: string, signal: Signal): Promise<void> {
    for (let round = 0, last = 0; round < MAX_HANDOVERS; round++) {
      if (this.key.current !== key) return;
      const handover = await this.#fetchHandover(key, signal);
      if (handover.logKey === key) return;
      try {
        const open = async (file: string, minSize: number) => verifyWith(handover.logKey, file, minSize);
        if (this.newest) await this.#join(this.newest, handover.checkpoint, open, signal);
        return await this.key.follow(handover);
      } catch (error) {
        if (error instanceof ForkError) error.handover = handover.file;
        if (!isSignatureError(error) || handover.number <= last) throw error;
        last = handover.number;
      }
    }
    throw new UnavailableError(`the log's key changed ${MAX_HANDOVERS} times while its handover was fetched; try again`);
  }
}
