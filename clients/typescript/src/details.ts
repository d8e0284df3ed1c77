// When, by whom and why a version was written.
import { type Stored, plainSize } from "./digest.js";
import { Download } from "./download.js";
import { ErasedError, LostError, VerificationError, isAccessError } from "./errors.js";
import type { Asking, Session } from "./session.js";
import { CLAIMED_ACTOR_TYPE, REASON_TYPE } from "./transaction.js";
import { storedOf } from "./version.js";
import type { Signal } from "./waiting.js";

const MAX_REASON = 4096;

/** What the verified record of a version says about it. */
export interface Details {
  /** By the log's clock, in RFC 3339 with nanoseconds. */
  time: string;
  /** The author, or "" if the record names none. */
  actor: string;
  /** The reason, or "". The two reasons of a merged write are joined. */
  reason: string;
  /** Why a reason that the record has cannot be shown, or "". */
  reasonMissing: "" | "erased" | "lost" | "unreadable";
  /** The person for whom `actor` says it acted, or "". Nobody has authenticated them, so show it beside `actor`. */
  claimedActor: string;
  /** Like `reasonMissing`, for the claimed actor. */
  claimedActorMissing: Details["reasonMissing"];
}

async function readReason(download: Download, stored: Stored, signal: Signal): Promise<[string, Details["reasonMissing"]]> {
  if (plainSize(stored) > MAX_REASON) return ["", "unreadable"]; // any writer can append a value of this type
  try {
    return [new TextDecoder().decode(await download.bytes(signal)), ""];
  } catch (error) {
    if (error instanceof ErasedError) return ["", error instanceof LostError ? "lost" : "erased"];
    if (isAccessError(error)) return ["", "unreadable"];
    throw error;
  }
}

/** Proves the record that wrote a version, and reads its reason. It returns null if the record is not a transaction. */
export async function authorshipOf(session: Session, seq: number, asking: Asking): Promise<Details | null> {
  const { record } = await session.record(seq, asking);
  if (record.kind !== "tx" || typeof record.actor !== "string") return null;
  const details: Details = { time: record.time, actor: record.actor, reason: "", reasonMissing: "", claimedActor: "", claimedActorMissing: "" };
  for (const [number, op] of (await session.ops(record, asking.signal)).entries()) {
    const stored = storedOf(op);
    if (!stored || op.op !== "append" || (op.type !== REASON_TYPE && op.type !== CLAIMED_ACTOR_TYPE)) continue;
    const field = op.type === REASON_TYPE ? "reason" : "claimedActor";
    const [text, missing] = await readReason(Download.ofOp(session, seq, number, stored), stored, asking.signal);
    details[field] = [details[field], text].filter(Boolean).join("; ");
    details[`${field}Missing`] ||= missing;
  }
  return details;
}

/** Is `authorshipOf` for the record of a proven version. */
export async function detailsOf(session: Session, seq: number, asking: Asking): Promise<Details> {
  const details = await authorshipOf(session, seq, asking);
  if (!details) throw new VerificationError("proof", `record ${seq} is not a transaction`);
  return details;
}
