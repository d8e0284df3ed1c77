import { ProofError, show } from "./verifier.js";

/** The base of all errors of this package. A wrong argument is a TypeError or a RangeError instead. */
export class GravenError extends Error {
  override name = "GravenError";
  /** The idempotency id, if the request was a write. */
  id?: string;
  /** After `appendEvents`: whether the events may be stored all the same. */
  unknown?: boolean;

  /** Whether an answer or a file was shown to be false. Any other error accuses nobody. */
  get showsTampering(): boolean {
    return false;
  }
}

/** An answer or a file does not prove what it must. Nothing of it was used. */
export class VerificationError extends GravenError {
  override name = "VerificationError";
  /** Which check failed. "version" and "unverified" mean that the answer may be honest, but this client cannot check it. */
  readonly code: ProofError["code"] | "value";
  /** With the codes "damaged" and "fork": the proof file that is evidence against the log. */
  proof?: string;
  /** The line, from 1, at which a saved file was damaged. */
  line?: number;

  constructor(code: VerificationError["code"], message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }

  override get showsTampering(): boolean {
    return this.code !== "version" && this.code !== "unverified";
  }
}

/** The log has signed two histories. `known` and `proof` show that to anyone who has the log's key. */
export class ForkError extends VerificationError {
  override name = "ForkError";
  /** The signed checkpoint that the client had accepted. */
  readonly known: string;
  /** The signed checkpoint that contradicts it. */
  readonly shown: string;
  /** Proves, under `shown`, another root at the size of `known`. */
  override proof: string;
  /** Leads to the key that signed `shown`, if only the other history has that key. */
  handover?: string;

  constructor(known: string, shown: string, proof: string) {
    super("fork", "the log has signed two histories; keep both checkpoints as evidence, and warn others who rely on the log");
    this.known = known;
    this.shown = shown;
    this.proof = proof;
  }
}

/** It is proven that the key has no value, or had none at that moment. */
export class NotFoundError extends GravenError {
  override name = "NotFoundError";
  /** The proof file that shows it. */
  readonly proof: string;
  /** The record that deleted the key, or null if the key never had a value. */
  readonly deletedBy: number | null;

  constructor(key: string, proof: string, deletedBy: number | null) {
    super(`key ${key} was ${deletedBy === null ? "not found" : `deleted by record ${deletedBy}`}`);
    this.proof = proof;
    this.deletedBy = deletedBy;
  }
}

/** The value was destroyed on purpose, by a shred or after its retention period. Its proofs still verify. */
export class ErasedError extends GravenError {
  override name = "ErasedError";
  /** The record that erased the value. */
  readonly seq: number;
  /** False only with `trustErasures`: the token may not read that record, or the server's keyring is newer than its ledger. */
  readonly proven: boolean;

  constructor(seq: number, proven: boolean) {
    super(proven ? `the value was erased by record ${seq}` : `the server says that record ${seq} erased the value, but that could not be verified`);
    this.seq = seq;
    this.proven = proven;
  }
}

/** The record `seq` wrote off the value's data key: the key is lost, or the record that shredded it is. */
export class LostError extends ErasedError {
  override name = "LostError";

  constructor(seq: number, proven: boolean, shredded = false) {
    super(seq, proven);
    const text = `the value ${shredded ? "was erased by a lost record" : "is lost"}: record ${seq} wrote off its data key`;
    this.message = proven ? text : `the server says that ${text}, but that could not be verified`;
  }
}

/** The server, or a proxy, refused the request. A refusal is never proven. */
export class ServerError extends GravenError {
  override name = "ServerError";
  /** A code of the API, such as "permission_denied". */
  readonly code: string;
  /** The HTTP status, or 0 if there was no response. */
  status = 0;
  /** Refines the code, as "no_key" does. It is empty for most errors. */
  reason = "";
  /** The header Graven-Error, which tells apart the errors that share a code. */
  kind = "";
  /** @internal The words of the header Graven-Refusal. */
  refusals: string[] = [];

  constructor(code: string, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.code = code;
  }
}

/** A condition did not hold, or the idempotency id was used for another transaction. Nothing was written. */
export class ConflictError extends ServerError {
  override name = "ConflictError";
  /** The record that already has the idempotency id, or null if a condition failed. */
  usedBy: number | null = null;
}

/** A call of `appendEvents` stored nothing, because an earlier one had its idempotency id. */
export class UsedIdError extends ConflictError {
  override name = "UsedIdError";
  /** It is verified that record `usedBy` has other events. Otherwise they could not be compared, because they are erased or the token may not read them. */
  readonly different: boolean;

  constructor(id: string, usedBy: number | null, different: boolean, options?: { cause?: unknown }) {
    const used = `the id ${show(id)} was used in record ${usedBy}`;
    const unread = `${used}, whose events could not be read and compared with these; a new call needs a new id, also in another stream, and a repeated one needs the same time unless the caller may read`;
    const forgotten = `the stream already has a batch with the id ${show(id)} and this time, whose events were not compared with these`;
    super("failed_precondition", `nothing was stored: ${different ? `${used} for other events; give each call its own id` : usedBy === null ? forgotten : unread}`, options);
    this.usedBy = usedBy;
    this.different = different;
  }
}

/** It is proven that the searched stream has no events in any hour. Most likely its name is mistyped. */
export class NoEventsError extends GravenError {
  override name = "NoEventsError";

  constructor(stream: string) {
    super(`the stream ${show(stream)} does not exist, or has no events`);
  }
}

/** A search cannot tell whether it has left out a match, because a line or a condition can be read in several ways. */
export class UndecidedError extends GravenError {
  override name = "UndecidedError";
}

/** An EventWriter has given up events. `cause` is why it gave up the last of them. */
export class UndeliveredError extends GravenError {
  override name = "UndeliveredError";
  /** How many events were given up. */
  readonly events: number;
  /** How many of them may be stored all the same. */
  readonly maybeStored: number;

  constructor(stream: string, events: number, maybeStored: number, cause: unknown) {
    super(`stream ${show(stream)}: events were not delivered: ${events}, of which ${maybeStored} may be stored all the same; the last cause: ${messageOf(cause)}`, { cause });
    this.events = events;
    this.maybeStored = maybeStored;
  }
}

/** The server did not answer within `patience`. A write may have happened: repeat it with the same id. */
export class UnavailableError extends ServerError {
  override name = "UnavailableError";
  /** The pause that the server asked for, in seconds. */
  retryAfter = 0;

  constructor(message: string, options?: { cause?: unknown }) {
    super("unavailable", message, options);
  }
}

/** Too few of a policy's witnesses have cosigned the checkpoint. */
export class QuorumError extends GravenError {
  override name = "QuorumError";
}

/** The checkpoint could not be read or saved. */
export class StateError extends GravenError {
  override name = "StateError";
}

/** The answer may be right, but this client or this runtime cannot handle it. */
export class UnsupportedError extends GravenError {
  override name = "UnsupportedError";
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error));

export const hasCode = (error: unknown, ...codes: string[]): error is ServerError => error instanceof ServerError && codes.includes(error.code);

export const isAccessError = (error: unknown): boolean => hasCode(error, "unauthenticated", "permission_denied");

export const isSignatureError = (error: unknown): error is VerificationError => error instanceof VerificationError && error.code === "signature";

/** Throws an error again, and a refusal of the verifier as a VerificationError. */
export function rethrowChecked(error: unknown): never {
  if (!(error instanceof ProofError)) throw error;
  throw Object.assign(new VerificationError(error.code, error.message), error.line ? { line: error.line } : {});
}

/** Runs a function of the verifier, and turns its refusal into a VerificationError. */
export function checked<T>(run: () => T): T {
  try {
    return run();
  } catch (error) {
    rethrowChecked(error);
  }
}

/** Makes a failed verification of "not found", where something is proven to exist. A caller might take it for an absent key. */
export function denied(error: unknown): unknown {
  if (!hasCode(error, "not_found")) return error;
  return new VerificationError("proof", `the server answers "not found" without a proof: ${error.message}`, { cause: error });
}
