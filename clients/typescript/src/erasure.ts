// Checks a server's claim that a value was erased (docs/format.md §25 and §28).
import { ErasedError, VerificationError, hasCode } from "./errors.js";
import { SYSTEM_SPACE, list } from "./list.js";
import type { ErasureClaim } from "./refusal.js";
import type { Session } from "./session.js";
import { rawOf, subjects } from "./verifier.js";
import { provenVersion } from "./version.js";
import type { Signal } from "./waiting.js";

const SHRED = "retention/shred/";
const DISPOSE = "retention/dispose/";
const DISPOSAL = /^{"v":1,"record":(0|[1-9]\d*),"from":(0|[1-9]\d*),"to":(0|[1-9]\d*),(?:"list":"sha256:[0-9a-f]{64}",)?"table":"sha256:[0-9a-f]{64}"}$/;

async function isShredded(session: Session, claim: ErasureClaim, enc: string | null, signal: Signal): Promise<boolean> {
  if (enc !== `ctr1.${claim.dataKey}`) throw new VerificationError("proof", "the server says that the value was shredded with a key that does not encrypt it");
  const { result } = await session.prove(subjects.past(SHRED + claim.dataKey, { space: SYSTEM_SPACE }), { signal });
  const version = provenVersion(result);
  return version?.deleted === false && version.seq === claim.seq;
}

// The claimed record must be a disposal, and a disposed block must be able to hold the value. That block may have
// another record: if several classes had the same bytes, a server names the disposal of any one.
async function isDisposed(session: Session, claim: ErasureClaim, seq: number, enc: string | null, signal: Signal): Promise<boolean> {
  const valueClass = await session.classOf(await session.transaction(seq, signal), signal);
  const range = { space: SYSTEM_SPACE, prefix: DISPOSE, from: "", to: "", reverse: false, limit: Infinity };
  let [named, covered] = [false, false];
  for await (const { version, value } of list(session, range, {}, { signal, values: true })) {
    named ||= version.seq === claim.seq;
    const [, block, from, to] = (DISPOSAL.exec(rawOf(value ?? "")) ?? []).map(Number);
    // Ciphertext is unique, but a later record may repeat a plain value, and then refers to the earlier block.
    if (!covered && seq >= from && seq <= version.seq && (enc === null || (seq <= to && version.seq === claim.seq))) {
      const { record } = await session.record(block, { signal });
      covered = record.kind === "block" && record.class === valueClass;
    }
    if (named && covered) return true;
  }
  return false;
}

/** Returns the error for a value of record `seq` that the server says is erased. A false claim is no ErasedError. */
export async function checkErasure(session: Session, claim: ErasureClaim, seq: number, enc: string | null, signal: Signal): Promise<Error> {
  if (claim.seq === 0) return new VerificationError("proof", "the server says that the value is erased, but names no record");
  try {
    if (await (claim.dataKey ? isShredded(session, claim, enc, signal) : isDisposed(session, claim, seq, enc, signal))) return new ErasedError(claim.seq, true);
  } catch (error) {
    if (hasCode(error, "permission_denied")) return new ErasedError(claim.seq, false);
    throw error;
  }
  // A server whose keyring is newer than its ledger cannot date the record. A disposal is then beyond the ledger's end.
  if (!claim.dated && (claim.dataKey || claim.seq >= (await session.trust.knownSize(signal)))) return new ErasedError(claim.seq, false);
  return new VerificationError("proof", `the server says that record ${claim.seq} erased the value, but the ledger has no such erasure`);
}
