// Requests whose answers are proofs. Every operation of the client is built on these.
import type { Hash } from "./bytes.js";
import { UnsupportedError, VerificationError, checked, denied, hasCode } from "./errors.js";
import type { Content } from "./content.js";
import type { When } from "./input.js";
import { Message } from "./message.js";
import type { WitnessPolicy } from "./policy.js";
import { isRequestOf } from "./request.js";
import type { Store } from "./store.js";
import type { Transport } from "./transport.js";
import type { Trust } from "./trust.js";
import { ErasedKeys, type LogRecord, type Op, type Result, show, subjects, wideOps } from "./verifier.js";
import type { Signal } from "./waiting.js";

/** Bounds the ops of a wide transaction, whose size only the log vouches for. */
const MAX_OP_LINES = 256 << 20;
/** The default class of the vaults that Graven creates. */
const DEFAULT_CLASS = "main";
const KEPT_RECORDS = 7;

/** What differs between Node and browsers. */
export interface Platform {
  sha256(): Hash;
  /** Saves a stream, so that its length is known and parts can be read again. */
  spool(chunks: AsyncIterable<Uint8Array>): Promise<Content>;
  /** Returns the store of that name, or the default one of a log. */
  store(name: string | undefined, logKey: string, url: string, vault: string): Store;
}

/** A verified proof with the answer that carried it. */
export interface Proven<Kind = Result["kind"]> {
  result: Result & { kind: Kind };
  file: string;
  answer: Message;
}

export interface Asking {
  signal?: AbortSignal;
  witnesses?: WitnessPolicy;
  cosigned?: boolean;
  values?: boolean;
  /** Lets the server answer a history by a page of so many versions, whose proof is about the newest of them. */
  pageLength?: number;
}

/** A record of the log. */
export interface LogEntry {
  seq: number;
  /** The exact line, without its line feed. */
  line: string;
  record: LogRecord;
}

/** A record, and the ids of its values, each with the id of its chunk list or "". */
export interface StoredValues {
  record: LogRecord;
  lists: Map<unknown, unknown>;
}

/** Takes the moment out of a subject. Canonical JSON escapes the quotes in a key, so a key cannot look like a moment. */
function splitMoment(subject: string): [timeless: string, when: When] {
  const found = /^(past|history|list|count):/.test(subject) ? /,?"(?:at":(\d+)|time":"([^"]+)")}$/.exec(subject) : null;
  return found ? [`${subject.slice(0, found.index)}}`, found[1] ? { at: Number(found[1]) } : { time: found[2] }] : [subject, {}];
}

/** Reports whether a log of at least `knownSize` records has a proof of a subject, so that "not found" is false. */
function mustHaveProof(subject: string, knownSize: number): boolean {
  const [, word, number] = /^(record|size):(\d+)$/.exec(subject) ?? [];
  if (word) return word === "record" ? Number(number) < knownSize : Number(number) <= knownSize;
  // No proof says that an op, a signature or a group does not exist, or that the log is younger than a time.
  return knownSize > 0 && !/^(op|signed|transition):/.test(subject) && splitMoment(subject)[1].time === undefined;
}

/** Refuses a true proof of something else. A proof about now also answers for a moment that no record follows yet. */
function checkSubject(result: Result, subject: string): void {
  if (result.subject === subject) return;
  const [timeless, { at, time }] = splitMoment(subject);
  if ("space" in result && !("at" in result && result.at > 0)) {
    const shown = "steps" in result ? subjects.past(result.key, { space: result.space }) : result.subject;
    const isNow = time ? result.commit.time <= time : at === undefined || at === result.commit.seq;
    if (shown === timeless && isNow) return;
  }
  throw new VerificationError("subject", `the proof is about ${show(result.subject)}, expected ${show(subject)}`);
}

export class Session {
  readonly transport: Transport;
  readonly trust: Trust;
  readonly platform: Platform;
  readonly trustErasures: boolean;
  readonly erasedKeys = new ErasedKeys();
  readonly #values: StoredValues[] = [];
  #updated = false;

  constructor(transport: Transport, trust: Trust, platform: Platform, trustErasures: boolean) {
    this.transport = transport;
    this.trust = trust;
    this.platform = platform;
    this.trustErasures = trustErasures;
  }

  /** Sends a request that can be repeated, verifies the proof in the answer, and accepts its checkpoint. */
  async proven(ask: (knownSize: number) => Promise<Message>, signal: Signal): Promise<Proven> {
    for (;;) {
      const knownSize = await this.trust.knownSize(signal);
      const key = this.trust.key.current;
      const answer = await ask(knownSize);
      if (key !== this.trust.key.current) continue; // another call has followed a handover, so the answer's key may be retired
      const file = answer.text("proof");
      return { result: await this.trust.proven(file, knownSize, answer.text("consistency"), signal), file, answer };
    }
  }

  /** Calls a method whose answer must prove `subject`. */
  async about<Kind extends Result["kind"]>(subject: string, method: string, fields: object, signal: Signal, pageLength?: number, more: Record<string, string> = {}): Promise<Proven<Kind>> {
    const headers = pageLength ? { "Graven-Limit": String(pageLength) } : more;
    const ask = (knownSize: number) =>
      this.transport.post(method, { body: this.transport.encode({ ...fields, knownSize: String(knownSize) }), headers, signal }).catch((error) => {
        throw mustHaveProof(subject, knownSize) ? denied(error) : error;
      });
    const proven = await this.proven(ask, signal);
    const isPage = pageLength && proven.result.kind !== "history";
    checkSubject(proven.result, isPage ? subject.replace("history:", "past:") : subject);
    return proven as Proven<Kind>; // the subject determines the kind
  }

  async prove<Kind extends Result["kind"]>(subject: string, { signal, witnesses, cosigned, values, pageLength }: Asking): Promise<Proven<Kind>> {
    const proven = await this.about<Kind>(subject, "Prove", { subject, values, cosigned: cosigned || witnesses !== undefined }, signal, pageLength);
    witnesses?.check(proven.result.checkpoint, [this.trust.key.current]);
    return proven;
  }

  /** Fetches and accepts the newest checkpoint. */
  async update(signal: Signal): Promise<void> {
    await this.proven(async (knownSize) => {
      const [file] = await this.trust.consistency([Math.max(knownSize, 1)], signal);
      return new Message({ proof: file, consistency: file });
    }, signal);
    this.#updated = true;
  }

  /** Finds what would fail after a write. Only the first call asks the server, which compares the logs from then on. */
  async checkWrite(signal: Signal): Promise<void> {
    await this.trust.probe();
    if (!this.#updated) await this.update(signal);
  }

  async record(seq: number, asking: Asking): Promise<LogEntry & { proof: string }> {
    const { result, file } = await this.prove<"record">(`record:${seq}`, asking);
    return { seq, line: result.line, record: result.record, proof: file };
  }

  /** Proves a record of which the server has said that it is a transaction. */
  async transaction(seq: number, signal: Signal): Promise<LogRecord> {
    const { record } = await this.record(seq, { signal }).catch((error) => {
      throw hasCode(error, "not_found", "out_of_range") ? new VerificationError("proof", `the server has named record ${seq}, but cannot prove it`, { cause: error }) : error;
    });
    if (!record.ops && !record.wide) throw new VerificationError("proof", `record ${seq} is not a transaction`);
    return record;
  }

  /** Returns the ops of a verified record. Those of a wide transaction are fetched. */
  async ops(record: LogRecord, signal: Signal): Promise<Op[]> {
    const { seq, wide } = record;
    if (!wide) return record.ops ?? [];
    if (wide.size > MAX_OP_LINES) throw new UnsupportedError(`record ${seq} has ${wide.size} bytes of ops, but the limit is ${MAX_OP_LINES}`);
    const lines = await this.transport.load("GET", `/records/${this.transport.vault}/${seq}`, wide.size, { signal }).catch((error) => {
      // This limit is the log's, and not the client's.
      if (error instanceof VerificationError && error.code === "unverified") throw new VerificationError("proof", `the ops of record ${seq} are longer than the record says`);
      throw denied(error);
    });
    const ops = checked(() => wideOps(record, lines));
    if (!isRequestOf(record, ops)) throw new VerificationError("damaged", `the ops of record ${seq} do not match its request`);
    return ops;
  }

  /** Keeps the last results, because the values of a wide transaction are often read one after the other. */
  async valuesOf(seq: number, signal: Signal): Promise<StoredValues> {
    const kept = this.#values.at(seq % KEPT_RECORDS);
    if (kept?.record.seq === seq) return kept;
    const { record } = await this.record(seq, { signal });
    const writes = (await this.ops(record, signal)).filter(({ op }) => op === "put" || op === "append");
    return (this.#values[seq % KEPT_RECORDS] = { record, lists: new Map(writes.map(({ value, chunks }) => [value, chunks ?? ""])) });
  }

  /** Returns the retention class of a transaction. A record does not name the vault's default class. */
  async classOf(record: LogRecord, signal: Signal): Promise<unknown> {
    try {
      return record.class ?? (await this.record(0, { signal })).record.class;
    } catch (error) {
      if (hasCode(error, "permission_denied")) return DEFAULT_CLASS;
      throw error;
    }
  }
}
