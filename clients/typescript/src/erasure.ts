// Checks a server's claim that a value was erased (docs/format.md §25, §28 and §52.4).
import type { Stored } from "./digest.js";
import { ErasedError, LostError, VerificationError, hasCode } from "./errors.js";
import { SYSTEM_SPACE, list } from "./list.js";
import type { ErasureClaim } from "./refusal.js";
import type { Session } from "./session.js";
import { type Result, idOf, rawOf, subjects } from "./verifier.js";
import { provenVersion } from "./version.js";
import type { Signal } from "./waiting.js";

const MAX_PROOFS = 4;
const SHRED = "retention/shred/";
const DISPOSE = "retention/dispose/";
const DISPOSAL = /^{"v":[12],"record":(0|[1-9]\d*),"from":(0|[1-9]\d*),"to":(0|[1-9]\d*),(?:"list":"(sha256:[0-9a-f]{64})",)?(?:"value":"(sha256:[0-9a-f]{64})",)?"table":"sha256:[0-9a-f]{64}"(?:,"moved":"([0-9a-f]{8}(?: [0-9a-f]{8})*)")?}$/;

/** Returns the fields of a disposal. There are none if it is malformed, moves the value `id`, or is that of another value's copy. */
function disposalOf(text: string, id: string): string[] {
  const fields = [...(DISPOSAL.exec(text) ?? [])];
  const [list, copy, moved] = [4, 5, 6].map((i) => fields.at(i) ?? "");
  const wellFormed = text.startsWith('{"v":1,') ? !copy && !moved : !list && !copy !== !moved;
  const spared = copy ? copy !== id : moved.includes(id.slice("sha256:".length).slice(0, 8));
  return wellFormed && !spared ? fields : [];
}

/** Throws an error that accuses nobody if a proven disposal has a version that this client does not know. */
function refuseNewer(text: string, seq: number): void {
  if (/^{"v":(?:[3-9]|[1-9]\d+)[,}]/.test(text)) throw new VerificationError("version", `the disposal in record ${seq} has a newer version; upgrade this client`);
}

const factOf = ({ lost, dataKey }: ErasureClaim): string => (lost ? `retention/lost/${lost}/` : SHRED) + dataKey;
const errorOf = ({ lost }: ErasureClaim, seq: number, proven: boolean): Error => (lost ? new LostError(seq, proven, lost === "shred") : new ErasedError(seq, proven));

async function isShredded(session: Session, claim: ErasureClaim, enc: string | null, signal: Signal): Promise<boolean> {
  if (enc !== `ctr1.${claim.dataKey}`) throw new VerificationError("proof", "the server says that the value was shredded with a key that does not encrypt it");
  const { result } = await session.prove(subjects.past(factOf(claim), { space: SYSTEM_SPACE }), { signal });
  const version = provenVersion(result);
  return version?.deleted === false && version.seq === claim.seq;
}

// The claimed record must be a disposal, and a disposed block must have held the value. That block may have
// another record: if several classes had the same bytes, a server names the disposal of any one.
async function isDisposed(session: Session, claim: ErasureClaim, seq: number, { id, enc }: Stored, signal: Signal): Promise<boolean> {
  const own = await session.valuesOf(seq, signal);
  /** Reports whether one of the records from `first` to `last` put the value into a block. */
  async function held(block: number, first: number, last: number): Promise<boolean> {
    if (first > last) return false;
    const { record } = await session.record(block, { signal });
    if (record.kind !== "block" || record.class !== (await session.classOf(own.record, signal))) return false;
    for (let at = first; at <= last; at++) {
      const other = await session.valuesOf(at, signal);
      if (other.lists.get(id) === own.lists.get(id) && other.record.class === own.record.class) return true;
    }
    return false;
  }
  const range = { space: SYSTEM_SPACE, prefix: DISPOSE, from: "", to: "", reverse: false, limit: Infinity };
  const earlier: [block: number, from: number, to: number][] = [];
  let [named, covered] = [false, false];
  for await (const { version, value } of list(session, range, {}, { signal, values: true })) {
    named ||= version.seq === claim.seq;
    if (version.seq === claim.seq) refuseNewer(rawOf(value ?? ""), version.seq);
    const fields = disposalOf(rawOf(value ?? ""), id);
    const [, block, from, to] = fields.map(Number);
    // Ciphertext is unique, but a later record may repeat a plain value, and then refers to the earlier block.
    if (!covered && (fields[4] ?? "") === own.lists.get(id) && seq >= from && seq <= version.seq && (enc === null || (seq <= to && version.seq === claim.seq))) {
      if (seq > to) earlier.push([block, from, to]);
      const at = seq > to ? claim.firstRecord : seq;
      covered = await held(block, Math.max(at, from), Math.min(at, to));
    }
    if (named && covered) return true;
  }
  for (const disposal of named ? earlier : []) if (await held(...disposal)) return true;
  return false;
}

/** Checks the proofs of a block's record, of the put in record `seq`, and of the put that it repeats, if any. */
async function showsDisposal(session: Session, disposal: string, results: Result[], seq: number, { id, enc }: Stored, signal: Signal): Promise<boolean> {
  const fields = disposalOf(disposal, id);
  const [, number, from, to] = fields.map(Number);
  const puts = results.flatMap((result) => (result.kind === "op" ? [result] : []));
  const [block] = results;
  if (puts.at(0)?.seq !== seq || block.kind !== "record" || block.record.kind !== "block" || block.record.seq !== number) return false;
  for (const { op, record } of puts) {
    if (op.op !== "put" || op.value !== id || op.chunks !== fields[4] || block.record.class !== (await session.classOf(record, signal))) return false;
  }
  const first = puts[puts.length - 1].seq;
  return from <= first && first <= Math.min(to, seq) && (enc === null || first === seq);
}

/** Verifies the proofs that a grant with a prefix gets with the claim (docs/reference/http.md), and returns their record. */
async function erasingRecord(session: Session, claim: ErasureClaim, seq: number, stored: Stored, signal: Signal): Promise<number> {
  const results: Result[] = [];
  for (const file of claim.proofs.slice(0, MAX_PROOFS)) results.push(await session.trust.proven(file, 0, "", signal));
  const [fact, ...others] = results;
  const isShred = (key: string) => stored.enc === `ctr1.${claim.dataKey}` && key === factOf(claim);
  if (fact.kind === "present" && fact.space === SYSTEM_SPACE && fact.version && isShred(rawOf(fact.key))) return fact.version.seq;
  if (fact.kind === "op" && fact.op.op === "put" && fact.op.space === SYSTEM_SPACE) {
    const key = rawOf(fact.op.key ?? "");
    const recorded = key.startsWith(DISPOSE) && fact.op.value === idOf(claim.disposal) && seq <= fact.seq;
    if (recorded && !claim.dataKey) refuseNewer(claim.disposal, fact.seq);
    if (claim.dataKey ? isShred(key) : recorded && (await showsDisposal(session, claim.disposal, others, seq, stored, signal))) return fact.seq;
  }
  throw new VerificationError("proof", `the server's proofs do not show that record ${claim.seq} erased the value`);
}

function unproven({ trustErasures }: Session, claim: ErasureClaim): Error {
  const error = errorOf(claim, claim.seq, false);
  if (!claim.dated) error.message = "the server says that a record which its ledger lacks erased the value, but that could not be verified";
  const advice = claim.dataKey && !claim.dated ? 'ask an admin to run "graven keyring write-off"' : "use a grant that may read the entire vault";
  return trustErasures ? error : new VerificationError("unverified", `${error.message}; ${advice}, or set trustErasures`);
}

/** Returns the error for a value of record `seq` that the server says is erased. A false claim is no ErasedError. */
export async function checkErasure(session: Session, claim: ErasureClaim, seq: number, stored: Stored, signal: Signal): Promise<Error> {
  if (claim.seq === 0) return new VerificationError("proof", "the server says that the value is erased, but names no record");
  if (claim.lost && !claim.dataKey) return new VerificationError("proof", "the server says that the value is lost, but names no data key");
  if (claim.proofs.length > 0) return errorOf(claim, await erasingRecord(session, claim, seq, stored, signal), true);
  try {
    if (await (claim.dataKey ? isShredded(session, claim, stored.enc, signal) : isDisposed(session, claim, seq, stored, signal))) return errorOf(claim, claim.seq, true);
  } catch (error) {
    if (hasCode(error, "permission_denied")) return unproven(session, claim);
    throw error;
  }
  // A server whose keyring is newer than its ledger cannot date the record. A disposal is then beyond the ledger's end.
  if (!claim.dated && !claim.lost && (claim.dataKey || claim.seq >= (await session.trust.knownSize(signal)))) return unproven(session, claim);
  return new VerificationError("proof", `the server says that record ${claim.seq} erased the value, but the ledger has no such erasure`);
}
