// Finds what has changed under a prefix, from proofs of lists and counts alone (docs/internals/protocols.md).
import { showKey } from "./bytes.js";
import { partsOf } from "./countparts.js";
import { GravenError, NotFoundError, VerificationError, hasCode } from "./errors.js";
import { history } from "./history.js";
import { keyAfter } from "./list.js";
import { leavesOf } from "./primitives.js";
import type { Proven, Session } from "./session.js";
import { type Checkpoint, SHA256, bytesOf, hex, rawOf, show, subjects } from "./verifier.js";
import { type Deletion, type Version, versionOf } from "./version.js";
import { type Signal, sleep } from "./waiting.js";

/** For so many milliseconds a server may keep a request until something changes. */
const MAX_WAIT = 20_000;
/** The least time between two rounds that find nothing, because a server may answer without waiting. */
const IDLE_PAUSE = 1000;
/** The height of the largest subtree that is listed whole. It has at most 256 keys. */
const LISTED_HEIGHT = 8;
/** Bounds the hashes of replaced subtrees that a watch of a small prefix keeps. */
const SPARE_HASHES = 1 << 16;
const FIRST_VERSIONS = 4;
const POSITION = /^(\d{1,15})\.((?:[0-9a-f]{2})*)\.(\d{1,15})\.([1-9]\d{0,14})\.[0-9a-f]{32}$/;

export interface WatchOptions {
  /** The `position` of the last change or event that you have handled. Without it, the watch begins at the start of the log. */
  after?: string | null;
  signal?: AbortSignal;
}

/** A new version of a key. */
export type Change = (Version | Deletion) & {
  /** Resumes the watch after this change. */
  position: string;
  /** The watch delivers every version. Otherwise it delivers each changed key's newest version. */
  everyVersion: boolean;
};

/** Where a change or an event is in the order of a watch. The key is raw, and the line of an event counts from 1. */
export type Place = [seq: number, key: string, line: number];

export const compare = (a: Place, b: Place): number => a[0] - b[0] || Number(a[1] > b[1]) - Number(a[1] < b[1]) || a[2] - b[2];

type Found = [Place, Version | Deletion];

/** The state of one watch. */
export class Watch {
  /** Everything up to here was delivered. */
  done: Place = [0, "", 0];
  readonly #session: Session;
  readonly #prefix: string;
  readonly #after: string;
  readonly #size: number = 0;
  readonly #signal: Signal;
  readonly #ofEvents: boolean;
  /** Subtrees without a change after `done`. */
  readonly #known = new Set<string>();
  #everyVersion = false;

  /** The prefix is raw. */
  constructor(session: Session, prefix: string, { after, signal }: WatchOptions, ofEvents: boolean) {
    [this.#session, this.#prefix, this.#after, this.#signal, this.#ofEvents] = [session, prefix, after ?? "", signal, ofEvents];
    if (after === undefined || after === null) return;
    const found = typeof after === "string" && POSITION.exec(after);
    if (!found || (found[3] !== "0") !== ofEvents) throw new RangeError(`${show(String(after))} is not a position of such a watch`);
    this.done = [Number(found[1]), prefix + found[2].replace(/../g, (digits) => String.fromCharCode(parseInt(digits, 16))), Number(found[3])];
    this.#size = Number(found[4]);
  }

  spell([seq, key, line]: Place, { size, root }: Pick<Checkpoint, "size" | "root">): string {
    const text = `${seq}.${hex(key.slice(this.#prefix.length))}.${line}.${size}.`;
    return text + hex(rawOf(new SHA256().update(bytesOf(atob(root) + text + this.#prefix)).digest()).slice(0, 16));
  }

  async *changes(): AsyncGenerator<Change, void> {
    for await (const [head, found] of this.rounds()) {
      for (const [place, version] of found) {
        this.#signal?.throwIfAborted();
        yield { ...version, position: this.spell(place, head), everyVersion: this.#everyVersion };
      }
    }
  }

  /** Yields the new versions up to a checkpoint, in order, whenever the prefix may have changed. */
  async *rounds(): AsyncGenerator<[Checkpoint, Found[]], void> {
    const least = this.#prefix || "\0\0"; // a count of all keys has no tree
    const subject = subjects.count(this.#range(this.#prefix ? "" : least, ""));
    let count = await this.#prove<"count">(subject);
    if (this.#after) await this.#checkPosition(count.result.checkpoint);
    this.#everyVersion = !this.#ofEvents && (await this.#hasHistory());
    for (let [earliest, mostKnown] = [0, 0]; ; count = await this.#awaitChange(subject)) {
      if (this.#known.size > mostKnown) this.#known.clear();
      const fromScratch = this.#known.size === 0;
      const found: Found[] = [];
      await this.#descend(count, least, "", "", found);
      if (fromScratch) mostKnown = 2 * this.#known.size + SPARE_HASHES;
      if (found.length > 0) yield [count.result.checkpoint, found.sort(([a], [b]) => compare(a, b))];
      else await sleep(Math.max(0, earliest - performance.now()), this.#signal);
      [this.done, earliest] = [[count.result.commit.seq, "", 0], performance.now() + IDLE_PAUSE];
    }
  }

  #range(from: string, to: string, at?: number) {
    return { prefix: bytesOf(this.#prefix), from: bytesOf(from), to: bytesOf(to), at };
  }

  #prove<Kind extends "count" | "list" | "consistency">(subject: string): Promise<Proven<Kind>> {
    return this.#session.prove<Kind>(subject, { signal: this.#signal });
  }

  async #awaitChange(subject: string): Promise<Proven<"count">> {
    const wait = Math.floor(Math.min(MAX_WAIT, this.#session.transport.timeout / 2));
    const headers = { "Graven-Wait": `${this.done[0]} ${wait}`, "Graven-Feed": String(this.done[0]) };
    try {
      return await this.#session.about<"count">(subject, "Prove", { subject }, this.#signal, undefined, headers);
    } catch (error) {
      if (error instanceof VerificationError || !(error instanceof GravenError)) throw error;
      return this.#prove<"count">(subject); // an earlier outage in the same wait may have used up the patience
    }
  }

  async #checkPosition(head: Checkpoint): Promise<void> {
    if (this.#size > head.size) throw new RangeError(`the position is of a log with ${this.#size} records, but this one has ${head.size}; it is of another vault, or the vault has lost records`);
    const { result } = await this.#prove<"consistency">(`size:${this.#size}`);
    if (this.spell(this.done, result) !== this.#after) throw new RangeError("the position is of another prefix, stream or vault, or of records that the vault has lost");
  }

  /** Asks for the history of any key, because that right is always for the whole vault. */
  async #hasHistory(): Promise<boolean> {
    try {
      await history(this.#session, "any", {}, { signal: this.#signal }, 1);
    } catch (error) {
      if (hasCode(error, "permission_denied")) return false;
      if (!(error instanceof NotFoundError)) throw error;
    }
    return true;
  }

  /** Reports whether a version, or the rest of its batch of events, is still to be delivered. */
  #isNew(seq: number, key: string): boolean {
    const order = compare([seq, key, this.done[2]], this.done);
    return order > 0 || (order === 0 && this.#ofEvents);
  }

  /** Examines those parts of a count from `least` on that are in [from, to), and are not known. */
  async #descend({ file, result }: Proven<"count">, least: string, from: string, to: string, found: Found[]): Promise<void> {
    const [at, small] = [result.commit.seq, [] as string[][]];
    let adjacent = -1;
    for (const [i, { low, high, hash, height }] of partsOf(file, least).entries()) {
      if (this.#known.has(hash) || !low.startsWith(this.#prefix) || low < from || (to && low >= to)) continue;
      this.#known.add(hash);
      if (height > LISTED_HEIGHT) { // a count without its least key opens it
        await this.#descend(await this.#prove<"count">(subjects.count(this.#range(keyAfter(low), high, at))), keyAfter(low), low, high, found);
        continue;
      }
      if (i === adjacent) small[small.length - 1][1] = high;
      else small.push([low, high]);
      adjacent = i + 1;
    }
    for (const [low, high] of small) await this.#list(subjects.list(this.#range(low, high, at)), found);
  }

  async #list(subject: string, found: Found[]): Promise<void> {
    const { entries } = (await this.#prove<"list">(subject)).result;
    let live = 0;
    for (const { key: stored, seq, n, op } of leavesOf.get(entries) ?? []) {
      const key = stored.slice(1);
      const entry = op ? entries[live++] : { key: bytesOf(key), seq, n, live: false, value: null, size: 0, type: "" };
      if (!this.#isNew(seq, key)) continue;
      found.push([[seq, key, 0], versionOf(entry)]);
      if (this.#everyVersion && (!op || this.#isNew(op.prev ?? 0, key))) await this.#addEarlier(key, entry, found);
    }
  }

  /** Collects the new versions that precede one. */
  async #addEarlier(key: string, oldest: { seq: number; n: number }, found: Found[]): Promise<void> {
    for (let limit = FIRST_VERSIONS; oldest.n > 1; limit *= 4) {
      const versions = await history(this.#session, key, { at: oldest.seq - 1 }, { signal: this.#signal }, limit);
      if (versions[0].n !== oldest.n - 1) throw new VerificationError("proof", `the history of ${showKey(key)} lacks version ${oldest.n - 1}`);
      for (const version of versions) {
        if (!this.#isNew(version.seq, key)) return;
        found.push([[version.seq, key, 0], version]);
        oldest = version;
      }
    }
  }
}
