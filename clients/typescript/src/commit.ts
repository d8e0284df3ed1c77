// Sends a transaction, and verifies that the log has it exactly as it was sent.
import { isId, toBase64 } from "./bytes.js";
import { type Content, Source, contentParts } from "./content.js";
import { Digest, encOf } from "./digest.js";
import { ConflictError, GravenError, ServerError, UnsupportedError, VerificationError, checked, hasCode } from "./errors.js";
import type { Message } from "./message.js";
import { isRequestOf } from "./request.js";
import type { Proven, Session } from "./session.js";
import { readFullKey, storedForm } from "./sharedbatch.js";
import type { Step, Transaction } from "./transaction.js";
import { checkSize } from "./trust.js";
import { Upload, hasStatus } from "./upload.js";
import { type Checkpoint, type LogRecord, OVERHEAD, type Op, hasWebCrypto, isShared, openCheckpoint, show } from "./verifier.js";
import type { Signal } from "./waiting.js";

/** The longest value that travels with its transaction. A longer one is uploaded first. */
const MAX_INLINE = 256 << 10;
/** The kinds of refusal for a client that knows a longer log, or another one. */
const CONTRADICTIONS = ["records that exist elsewhere are missing here", "fork"];

/** Says where a transaction is in the log. It is proven that the record has the ops that were sent. */
export interface Receipt {
  /** The number of the transaction's record. */
  seq: number;
  /** The record's time, by the log's clock: RFC 3339 with nanoseconds. */
  time: string;
  /** The idempotency id. */
  id: string;
  /** The server says that an earlier request with this id wrote the record. */
  replayed: boolean;
  /** A checkpoint that covers the record. */
  checkpoint: Checkpoint;
  /** The proof file that shows the record to others. */
  proof: string;
  /** The server's remarks on the write, which are not verified. */
  warnings: string[];
}

/** A step whose value is ready to be sent: as `inline` base64, or by an `upload`. */
interface Prepared extends Step {
  content?: Content;
  inline?: string;
  upload?: Upload;
}

const refused = (message: string) => new VerificationError("proof", message);

/** Reports whether a failed request is known to have written nothing: the server has refused it, or Node could not connect. */
function wroteNothing(error: unknown): boolean {
  if (!(error instanceof ServerError)) return false;
  const refusedConnection = (error.cause as { cause?: { code?: string } } | undefined)?.cause?.code === "ECONNREFUSED";
  return refusedConnection || !["unavailable", "canceled", "internal", "unknown"].includes(error.code);
}

class Commit {
  readonly #session: Session;
  readonly #tx: Transaction;
  readonly #signal: Signal;
  readonly #steps: Prepared[];
  readonly #doubt: () => void;

  constructor(session: Session, tx: Transaction, signal: Signal, doubt: () => void) {
    this.#doubt = doubt;
    this.#session = session;
    this.#tx = tx;
    this.#signal = signal;
    this.#steps = tx.steps.map((step) => ({ ...step }));
  }

  async run(): Promise<Receipt> {
    try {
      if (!hasWebCrypto() && (this.#tx.dataSubject || this.#steps.some(({ fields }) => fields.dataSubject || isShared(fields.type)))) {
        throw new UnsupportedError("nothing was written, because the receipt for an encrypted value cannot be verified without WebCrypto; use HTTPS");
      }
      await this.#session.checkWrite(this.#signal);
      const before = await this.#session.trust.knownSize(this.#signal); // nothing is sent if the saved checkpoint is unusable
      for (const step of this.#steps) await this.#prepare(step);
      const receipt = await this.#receipt(await this.#session.proven((knownSize) => this.#send(knownSize), this.#signal));
      return { ...receipt, replayed: receipt.replayed || receipt.seq < before };
    } finally {
      await Promise.all(this.#steps.flatMap(({ upload, content }) => [upload?.discard(), content?.close?.()]));
    }
  }

  async #prepare(step: Prepared): Promise<void> {
    const content = (step.content = await step.source?.open(this.#session.platform.spool, this.#signal));
    if (!content) return;
    if (content.size <= MAX_INLINE) {
      step.inline = toBase64(await content.read(0, content.size));
      return;
    }
    // With the class, the server encrypts the value as it arrives, and no plaintext reaches its disk.
    step.upload = new Upload(this.#session, content, this.#tx.class ? { "Graven-Class": this.#tx.class } : {});
    await step.upload.send(this.#signal);
  }

  async #send(knownSize: number): Promise<Message> {
    try {
      return await this.#post(knownSize);
    } catch (error) {
      // The update throws the proven error, and saves the evidence of a fork.
      if (hasCode(error, "failed_precondition") && CONTRADICTIONS.includes(error.kind)) await this.#session.update(this.#signal);
      // A server that restarts loses its uploads. If it has the id already, it reports that as a conflict.
      if (!hasCode(error, "not_found") && !(error instanceof ConflictError && error.usedBy !== null)) throw error;
      const names = () => this.#steps.map(({ upload }) => upload?.name).join();
      const before = names();
      for (const { upload } of this.#steps) await upload?.send(this.#signal);
      if (names() === before) throw error;
      return this.#post(knownSize);
    }
  }

  async #post(knownSize: number): Promise<Message> {
    const { transport, trust, platform } = this.#session;
    const { id, class: valueClass, dataSubject } = this.#tx;
    const signal = this.#signal;
    const ops = this.#steps.map(({ kind, fields, inline, upload }) => ({ [kind]: { ...fields, bytes: inline, upload: upload?.name } }));
    const body = transport.encode({ id, ops, class: valueClass, dataSubject, prove: true, knownSize: String(knownSize) });
    const headers = trust.newest ? { Prefer: `graven-known="${transport.vault} ${trust.newest.size} ${trust.newest.root}"` } : undefined;
    const failed = (error: unknown) => wroteNothing(error) || hasStatus(error, 413) || this.#doubt();
    const unverified = (answer: Message) => {
      this.#doubt();
      return answer;
    };
    try {
      return unverified(await transport.post("Commit", { headers, body, signal, failed }));
    } catch (error) {
      if (!hasStatus(error, 413)) throw error;
    }
    // The request is too large for a proxy, so its body is uploaded in parts.
    const upload = new Upload(this.#session, await new Source(body).open(platform.spool, signal), { "Graven-Upload": "request" });
    try {
      await upload.send(signal);
      return unverified(await transport.post("Commit", { headers: { ...headers, "Graven-Body": `${transport.vault}/${upload.name}` }, signal, failed }));
    } finally {
      await upload.discard();
    }
  }

  async #receipt({ result, file, answer }: Proven): Promise<Receipt> {
    const { id, class: valueClass } = this.#tx;
    if (result.kind !== "record") throw new VerificationError("subject", `the proof is about ${show(result.subject)}, expected a transaction`);
    const { record, seq } = result;
    if (record.kind !== "tx" || record.id !== id) throw refused(`record ${seq} is not the transaction with the id ${show(id)}`);
    const recorded = valueClass ? await this.#session.classOf(record, this.#signal) : record.class;
    if (recorded !== valueClass) throw refused(`record ${seq} has the class ${recorded ?? "of the vault"}, but the request has ${valueClass ?? "none"}`);
    const ops = await this.#expectedOps(record, answer);
    if (!isRequestOf(record, ops)) throw refused(`record ${seq} does not have the ops that were sent`);
    if (record.wide ? record.wide.count !== ops.length : !isRequestOf(record, record.ops ?? [])) {
      throw Object.assign(new VerificationError("damaged", `the ops of record ${seq} do not match its request`), { proof: file });
    }
    const replayed = answer.flag("replayed");
    const checkpoint = replayed ? await this.#firstCheckpoint(answer.text("checkpoint"), seq) : result.checkpoint;
    return { seq, time: record.time, id, replayed, checkpoint, proof: file, warnings: answer.texts("warnings") };
  }

  /** Verifies the checkpoint of the first receipt, which a replayed one repeats. */
  async #firstCheckpoint(note: string, seq: number): Promise<Checkpoint> {
    const { trust } = this.#session;
    const checkpoint = checked(() => openCheckpoint(note, [trust.key.current]));
    checkSize(checkpoint, seq + 1);
    await trust.accept(checkpoint, "", this.#signal);
    return checkpoint;
  }

  /** Returns the ops that the record must have, given how the server says that it encrypted their values. */
  async #expectedOps(record: LogRecord, answer: Message): Promise<Op[]> {
    const encryptions = new Map<number, Message>();
    for (const entry of answer.messages("encrypted")) {
      const number = entry.integer("op");
      if (!this.#steps[number]?.content || encryptions.has(number)) throw refused(`the receipt of record ${record.seq} has a key that fits no value`);
      encryptions.set(number, entry);
    }
    const ops = [];
    for (const [number, step] of this.#steps.entries()) {
      const encryption = encryptions.get(number);
      const secret = isShared(step.fields.type) || (this.#tx.dataSubject ?? step.fields.dataSubject ?? step.upload?.encrypted);
      if (step.content && secret && !encryption) throw refused(`op ${number} of record ${record.seq} is not encrypted`);
      const op: Op = { ...step.op, ...(step.content && (await this.#describe(step.content, step, encryption))) };
      // The vault decides which values it cuts into chunks. A wide record does not show that, so there the server's word is checked.
      ops.push(record.ops ? { ...op, chunks: record.ops.at(number)?.chunks } : op);
    }
    return ops;
  }

  /** Returns the fields of an op that describe its stored value. */
  async #describe(content: Content, { upload, fields }: Prepared, encryption: Message | undefined): Promise<object> {
    const idUnder = async (valueKey: string | null) => {
      const digest = await Digest.start(this.#session.platform.sha256(), valueKey);
      return (await digest.consume(contentParts(content, this.#signal))).id();
    };
    if (!encryption) return { value: upload?.id ?? (await idUnder(null)), size: content.size, chunks: upload?.chunks };
    const [valueKey, chunks] = [encryption.text("valueKey"), [encryption.text("chunks")].find(isId)];
    if (isShared(fields.type)) {
      const { id, size, enc } = await storedForm(this.#session.platform.sha256(), await content.read(0, content.size), readFullKey(valueKey));
      return { value: id, size, enc, chunks };
    }
    const enc = encOf(valueKey);
    return { value: await idUnder(valueKey), size: content.size + OVERHEAD, enc, chunks };
  }
}

/** `doubt` is called once the transaction may be in the log, whatever error follows. */
export async function commit(session: Session, tx: Transaction, signal: Signal, doubt = () => {}): Promise<Receipt> {
  try {
    return await new Commit(session, tx, signal, doubt).run();
  } catch (error) {
    if (error instanceof Error && error === signal?.reason && Object.isExtensible(error)) {
      // One signal can end several writes with the same object.
      const ids = [...((error as { ids?: string[] }).ids ?? []), tx.id];
      Object.assign(error, { ids, id: ids.length === 1 ? tx.id : undefined });
    } else if (error instanceof GravenError) error.id = tx.id;
    throw error;
  }
}
