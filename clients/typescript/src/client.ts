import { type Receipt, commit } from "./commit.js";
import type { Value } from "./content.js";
import { type Details, authorshipOf, detailsOf } from "./details.js";
import { Download } from "./download.js";
import { ErasedError, checked } from "./errors.js";
import { type AppendEventsOptions, Appender } from "./eventappend.js";
import type { AuditEvent } from "./eventinput.js";
import { EventSearch, type SearchEventsOptions } from "./eventsearch.js";
import { type WatchEventsOptions, type WatchedEvent, watchEvents } from "./eventwatch.js";
import { EventWriter, type EventWriterOptions } from "./eventwriter.js";
import { type Hit, find } from "./find.js";
import { follow } from "./follow.js";
import { history } from "./history.js";
import { type Moment, checkBound, checkInteger, checkKey, checkMoment, checkOptions, checkText, checkTime } from "./input.js";
import { USER_SPACE, list } from "./list.js";
import { readLogKey } from "./logkey.js";
import type { WitnessPolicy } from "./policy.js";
import { type Entry, type Found, get, lookup } from "./read.js";
import { type LogEntry, type Platform, Session } from "./session.js";
import { MemoryStore, type Store, reporting } from "./store.js";
import { type DeleteOptions, type PutOptions, Transaction, type TransactionOptions } from "./transaction.js";
import { Transport, type TransportOptions, type URLs } from "./transport.js";
import { Trust, trivialProof } from "./trust.js";
import { type Bytes, type Checkpoint, type LogRecord, type Op, type Result, readText, subjects } from "./verifier.js";
import { type Deletion, type Version, storedOf } from "./version.js";
import { type Change, Watch, type WatchOptions } from "./watch.js";

export interface ClientOptions extends TransportOptions {
  /** The log's verifier key, or the content of a key file. Get it from a source that you trust, not from the server. */
  logKey: Bytes;
  /**
   * Where the newest checkpoint is kept: a file in Node, the name of an item of IndexedDB in browsers, or a store of your
   * own. The default depends on the first URL and the vault. With null, the checkpoint is forgotten with the client.
   */
  state?: string | Store | null;
  /** Accepts that a value is erased although that cannot be verified. The server can then hide any value. */
  trustErasures?: boolean;
}

export interface CallOptions {
  /** Ends the call with the signal's reason. A write may have happened nevertheless. */
  signal?: AbortSignal;
}

export interface WitnessOptions extends CallOptions {
  /** The answer's checkpoint must have this policy's quorum of cosignatures. The policy's logs are ignored. */
  witnesses?: WitnessPolicy;
}

export interface ReadOptions extends Moment, WitnessOptions {}

export interface HistoryOptions extends ReadOptions {
  /** Also fetch and verify each version's time, actor, claimed actor and reason. That needs the same rights as `record` and `ops`. */
  details?: boolean;
  /** Fetch only so many of the newest versions. */
  limit?: number;
}

export interface ListOptions extends ReadOptions {
  prefix?: Bytes;
  /** The least key. */
  from?: Bytes;
  /** All keys are less than this one. */
  to?: Bytes;
  reverse?: boolean;
  /** The most keys to yield. The default is all. */
  limit?: number;
  /** Also fetch each key's value. */
  values?: boolean;
}

export interface ListEntry extends Version {
  /** The value with the option `values`, or null if it is erased or lost. */
  value?: Uint8Array | null;
}

export interface ValueOptions extends CallOptions {
  /** Read the ciphertext of an encrypted value. That needs no key, and still works after a shred. */
  stored?: boolean;
}

export interface ProveOptions extends WitnessOptions {
  /** Ask for the cosignatures on the checkpoint, without requiring any. */
  cosigned?: boolean;
}

const READ_OPTIONS = ["at", "time", "witnesses", "signal"] as const;

function readArguments(key: Bytes, options: ReadOptions) {
  const { signal, witnesses } = checkOptions(options, ...READ_OPTIONS);
  return [checkKey(key), checkMoment(options), { signal, witnesses }] as const;
}

function streamOf(download: Download, options: ValueOptions): ReadableStream<Uint8Array> {
  const { stored, signal } = checkOptions(options, "stored", "signal");
  return (stored ? download.asStored() : download).stream(signal);
}

const signalOf = (options: CallOptions) => checkOptions(options, "signal").signal;

/** What the Client of Node and that of browsers have in common. Calls may overlap. */
export class BaseClient {
  readonly #session: Session;
  readonly #appender: Appender;

  protected constructor(url: URLs, options: ClientOptions, platform: Platform) {
    const { logKey, state, trustErasures } = checkOptions(options, "logKey", "token", "vault", "state", "patience", "timeout", "headers", "fetch", "purpose", "case", "trustErasures");
    const transport = new Transport(url, options);
    if (state === "") throw new TypeError("state is empty; give a name, or null to keep the checkpoint in memory only");
    const store = typeof state === "object" ? (state ?? new MemoryStore()) : platform.store(state, readLogKey(logKey), transport.urls[0], transport.vault);
    this.#session = new Session(transport, new Trust(transport, reporting(store), logKey), platform, trustErasures === true);
    this.#appender = new Appender(this.#session);
  }

  /** The log's verifier key as of the last call: the given one, or the one that has taken its place. */
  get logKey(): string {
    return this.#session.trust.key.current;
  }

  /** Sets a key to a value of any size. */
  async put(key: Bytes, value: Value, options: PutOptions & TransactionOptions & CallOptions = {}): Promise<Receipt> {
    const { id, class: valueClass, dataSubject, reason, claimedActor, signal, ...put } = checkOptions(options, "type", "if", "id", "class", "dataSubject", "reason", "claimedActor", "signal");
    return this.commit(new Transaction({ id, class: valueClass, dataSubject, reason, claimedActor }).put(key, value, put), { signal });
  }

  /** Deletes a key. Its history stays. */
  async delete(key: Bytes, options: DeleteOptions & Pick<TransactionOptions, "id" | "reason" | "claimedActor"> & CallOptions = {}): Promise<Receipt> {
    const { id, reason, claimedActor, signal, ...rest } = checkOptions(options, "if", "allowAbsent", "id", "reason", "claimedActor", "signal");
    return this.commit(new Transaction({ id, reason, claimedActor }).delete(key, rest), { signal });
  }

  /** Commits a transaction, and resolves when it is proven to be in the log. Committing it again writes nothing. */
  async commit(transaction: Transaction, options: CallOptions = {}): Promise<Receipt> {
    if (!(transaction instanceof Transaction)) throw new TypeError("commit expects a Transaction");
    return commit(this.#session, transaction, signalOf(options));
  }

  /**
   * Stores events in one transaction, and resolves when it is proven to be in the log. It creates a new stream, and requires only the
   * role append for the stream's prefix. An object without a time gets the member "time", or the stream's time field.
   */
  async appendEvents(stream: string, events: Iterable<AuditEvent>, options: AppendEventsOptions = {}): Promise<Receipt> {
    return this.#appender.append(stream, events, checkOptions(options, "id", "time", "signal"));
  }

  /** Returns a writer that buffers events, and appends them in batches. They take far less disk space than single ones. */
  eventWriter(stream: string, options: EventWriterOptions): EventWriter {
    return new EventWriter(this.#appender, stream, options ?? {});
  }

  /** Returns the events of a stream that match, to be iterated. It is proven that none is left out. */
  searchEvents(stream: string, options: SearchEventsOptions = {}): EventSearch {
    return new EventSearch(this.#session, stream, checkOptions(options, "from", "before", "where", "text", "any", "anyText", "newestFirst", "limit", "cursor", "signal"));
  }

  /** Returns the value of a key, now or in the past. A NotFoundError is proven too. */
  async get(key: Bytes, options: ReadOptions = {}): Promise<Entry> {
    return get(this.#session, ...readArguments(key, options));
  }

  /** Is `get` without the bytes of the value. */
  async lookup(key: Bytes, options: ReadOptions = {}): Promise<Found> {
    return lookup(this.#session, ...readArguments(key, options));
  }

  /** Is `get` with the value as a stream; see `value`. */
  async getStream(key: Bytes, options: ReadOptions = {}): Promise<Found & { stream: ReadableStream<Uint8Array> }> {
    const found = await this.lookup(key, options);
    return { ...found, stream: this.value(found, { signal: options.signal }) };
  }

  /**
   * Streams the value of a proven version. The bytes are proven only once the stream has ended without an error, and the
   * last part arrives only if they are. Discard what you have read from a stream that fails.
   */
  value(version: Version, options: ValueOptions = {}): ReadableStream<Uint8Array> {
    if (version?.deleted !== false) throw new TypeError("expected a version that has a value, as lookup, list and history return it");
    return streamOf(Download.ofVersion(this.#session, version), options);
  }

  /** Is `value` for a put or an append. `op` is element `number` of what `ops` returned for record `seq`. */
  opValue(seq: number, number: number, op: Op, options: ValueOptions = {}): ReadableStream<Uint8Array> {
    const stored = storedOf(op);
    if (!stored) throw new TypeError(`an op "${op.op}" has no value`);
    return streamOf(Download.ofOp(this.#session, checkInteger(seq, "seq"), checkInteger(number, "number"), stored), options);
  }

  /** Yields the keys of a range in byte order, all as of one moment. It is proven that none is left out. */
  async *list(options: ListOptions = {}): AsyncGenerator<ListEntry, void> {
    const { prefix, from, to, reverse, limit, values, witnesses, signal } = checkOptions(options, "prefix", "from", "to", "reverse", "limit", "values", ...READ_OPTIONS);
    const bounds = { prefix: checkBound(prefix, "prefix"), from: checkBound(from, "from"), to: checkBound(to, "to") };
    const range = { space: USER_SPACE, ...bounds, reverse: Boolean(reverse), limit: limit === undefined ? Infinity : checkInteger(limit, "limit") };
    const fetchValue = (version: Version) =>
      Download.ofVersion(this.#session, version).bytes(signal).catch((error) => {
        if (error instanceof ErasedError) return null;
        throw error;
      });
    for await (const { version, value } of list(this.#session, range, checkMoment(options), { signal, witnesses, values })) {
      yield values ? { ...version, value: value ?? (await fetchValue(version)) } : version;
    }
  }

  /** Returns the versions of a key, the newest first. */
  async history(key: Bytes, options: HistoryOptions = {}): Promise<((Version | Deletion) & Partial<Details>)[]> {
    const { details, limit, at, time, witnesses, signal } = checkOptions(options, "details", "limit", ...READ_OPTIONS);
    const most = limit === undefined ? Infinity : checkInteger(limit, "limit");
    const versions = await history(this.#session, ...readArguments(key, { at, time, witnesses, signal }), most);
    if (!details) return versions;
    for (const version of versions) Object.assign(version, await detailsOf(this.#session, version.seq, { signal, witnesses }));
    return versions;
  }

  /** Returns who wrote a transaction, when and why. Pass the `seq` of a version or of an event. It needs the rights of `record` and `ops`. */
  async authorship(seq: number | bigint, options: WitnessOptions = {}): Promise<Details> {
    const details = await authorshipOf(this.#session, checkInteger(seq, "seq"), checkOptions(options, "witnesses", "signal"));
    if (!details) throw new RangeError(`record ${seq} is not a transaction`);
    return details;
  }

  /**
   * Yields the ops that wrote a value, the oldest first. A string of the form "sha256:HEX" is the id of the value. Encrypted
   * values are found only by their content. Each hit is proven, but nothing proves that the server has named all.
   */
  async *find(value: Value, options: CallOptions = {}): AsyncGenerator<Hit, void> {
    yield* find(this.#session, value, signalOf(options));
  }

  /** Yields the records of the log from `from` on, and then new ones as they are committed. It resumes after a broken connection. */
  async *follow(from: number | bigint = 0, options: CallOptions = {}): AsyncGenerator<LogEntry, void> {
    yield* follow(this.#session, checkInteger(from, "from"), signalOf(options));
  }

  /**
   * Yields the changes under a prefix without end, by record and then by key. It is proven that none is left out. It requires only
   * the roles read and prove for the prefix, and then yields each changed key's newest version. With the right to read history it
   * yields every version, and says so in `everyVersion`. A position of another prefix or vault is a RangeError.
   */
  async *watch(prefix: Bytes = "", options: WatchOptions = {}): AsyncGenerator<Change, void> {
    yield* new Watch(this.#session, checkBound(prefix, "prefix"), checkOptions(options, "after", "signal"), false).changes();
  }

  /**
   * Is `watch` for the events that `searchEvents` would match, in the order in which they were stored. It waits for a stream that
   * does not exist yet, and skips events that are proven to be erased.
   */
  async *watchEvents(stream: string, options: WatchEventsOptions = {}): AsyncGenerator<WatchedEvent, void> {
    yield* watchEvents(this.#session, stream, checkOptions(options, "after", "from", "before", "where", "text", "any", "anyText", "signal"));
  }

  /** Returns a record of the log, with its proof file. */
  async record(seq: number | bigint, options: WitnessOptions = {}): Promise<LogEntry & { proof: string }> {
    return this.#session.record(checkInteger(seq, "seq"), checkOptions(options, "witnesses", "signal"));
  }

  /** Returns the ops of a record that `record` or `follow` gave. A record that is not a transaction has none. */
  async ops(record: LogRecord, options: CallOptions = {}): Promise<Op[]> {
    if (typeof record?.kind !== "string") throw new TypeError("ops expects the field record of what record and follow return");
    return this.#session.ops(record, signalOf(options));
  }

  /** Returns the record that was the newest at a time, by the log's clock. */
  async seqAt(time: Date | string, options: CallOptions = {}): Promise<number> {
    // A proof about any key says it.
    const { result } = await this.#session.prove(subjects.past("any", { time: checkTime(time) }), { signal: signalOf(options) });
    return result.kind === "past" ? result.at : result.checkpoint.size - 1;
  }

  /** Returns what is proven about a subject, and the proof file as `proof`. `subjects` writes subjects. */
  async prove(subject: string, options: ProveOptions = {}): Promise<Result & { proof: string }> {
    const { result, file } = await this.#session.prove(checkText(subject, "subject"), checkOptions(options, "witnesses", "cosigned", "signal"));
    return { ...result, proof: file };
  }

  /** Returns the newest checkpoint that the client has accepted, or null if there is none yet. */
  async checkpoint(options: CallOptions = {}): Promise<Checkpoint | null> {
    await this.#session.trust.knownSize(signalOf(options));
    return structuredClone(this.#session.trust.newest);
  }

  /** Fetches, accepts and returns the log's newest checkpoint. */
  async update(options: CallOptions = {}): Promise<Checkpoint> {
    await this.#session.update(signalOf(options));
    return (await this.checkpoint()) as Checkpoint;
  }

  /** Compares a checkpoint from elsewhere, such as another client's, with the known history. It throws a ForkError if they differ. */
  async accept(note: Bytes, options: CallOptions = {}): Promise<void> {
    const signal = signalOf(options);
    const text = checked(() => readText(note));
    const [, size, root] = text.split("\n");
    await this.#session.trust.knownSize(signal);
    await this.#session.trust.proven(trivialProof({ size: Number(size), root, note: text }), 0, "", signal);
  }
}
