import { Source, type Value } from "./content.js";
import { Digest, type Stored } from "./digest.js";
import { Download } from "./download.js";
import { ErasedError, VerificationError } from "./errors.js";
import type { Session } from "./session.js";
import { type LogRecord, OVERHEAD, type Op, rawOf, textOf } from "./verifier.js";
import { storedOf } from "./version.js";
import type { Signal } from "./waiting.js";

/** A put or an append that is proven to have written the value. */
export interface Hit {
  seq: number;
  /** The number of the op in its record, from 0. */
  op: number;
  time: string;
  /** Null for an append. */
  key: Uint8Array | null;
  /** The key as text, or null if there is none or it is not UTF-8. */
  keyText: string | null;
}

/** Yields the ops that the server names, in ascending order. After a broken connection it skips those it has yielded. */
async function* candidates({ transport }: Session, fields: object, signal: Signal): AsyncGenerator<[seq: number, op: number], void> {
  let yielded = [0, -1];
  for (const attempts = transport.attempts(signal); ; ) {
    try {
      let last = [0, -1];
      for await (const message of transport.stream("Find", fields, signal)) {
        const [seq, op] = [message.integer("seq"), message.integer("op")];
        const follows = ([otherSeq, otherOp]: number[]) => seq > otherSeq || (seq === otherSeq && op > otherOp);
        if (!follows(last)) throw new VerificationError("proof", `find named op ${op} of record ${seq} after op ${last[1]} of record ${last[0]}`);
        last = [seq, op];
        if (!follows(yielded)) continue;
        yielded = last;
        attempts.progressed();
        yield [seq, op];
      }
      return;
    } catch (error) {
      await attempts.failed(error);
    }
  }
}

/** Returns the id of an encrypted value's plaintext, or null if the value is erased. */
async function plainId(session: Session, seq: number, op: number, stored: Stored, signal: Signal): Promise<string | null> {
  const digest = await Digest.start(session.platform.sha256(), null);
  try {
    return (await digest.consume(Download.ofOp(session, seq, op, stored).parts(signal))).id();
  } catch (error) {
    if (error instanceof ErasedError) return null;
    throw error;
  }
}

/** Returns the id to search for. The ledger lacks the id of an encrypted plaintext, so those of the right size are compared. */
async function queryFor(session: Session, wanted: Value, signal: Signal): Promise<{ id: string; encryptedSize: number }> {
  const digits = typeof wanted === "string" && /^(?:sha256:)?([0-9a-f]{64})$/i.exec(wanted)?.[1];
  if (digits) return { id: `sha256:${digits.toLowerCase()}`, encryptedSize: 0 };
  const digest = await Digest.start(session.platform.sha256(), null);
  await digest.consume(new Source(wanted).parts(signal));
  return { id: digest.id(), encryptedSize: digest.size + OVERHEAD };
}

export async function* find(session: Session, wanted: Value, signal: Signal): AsyncGenerator<Hit, void> {
  const { id, encryptedSize } = await queryFor(session, wanted, signal);
  let record: LogRecord | undefined;
  let ops: Op[] = [];
  for await (const [seq, number] of candidates(session, { value: id, encryptedSize: String(encryptedSize) }, signal)) {
    if (record?.seq !== seq) {
      record = await session.transaction(seq, signal);
      ops = await session.ops(record, signal);
    }
    const op = ops.at(number);
    const stored = op && !op.space ? storedOf(op) : null;
    if (!stored || (stored.id !== id && !(stored.enc && stored.size === encryptedSize))) {
      throw new VerificationError("proof", `find named op ${number} of record ${seq}, which does not have the value ${id}`);
    }
    if (stored.id !== id && (await plainId(session, seq, number, stored, signal)) !== id) continue;
    const key = op?.key ?? null;
    yield { seq, op: number, time: record.time, key, keyText: key && textOf(rawOf(key)) };
  }
}
