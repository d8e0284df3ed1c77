// Reads of one key.
import { showKey } from "./bytes.js";
import { Digest } from "./digest.js";
import { Download } from "./download.js";
import { NotFoundError, VerificationError } from "./errors.js";
import type { When } from "./input.js";
import { ErasureClaim } from "./refusal.js";
import type { Asking, Proven, Session } from "./session.js";
import { type Checkpoint, bytesOf, hasSealedLines, subjects } from "./verifier.js";
import { type Version, provenVersion } from "./version.js";

/** The longest value that an answer carries with it. */
const MAX_CARRIED = 3 << 20;

/** The version of a key that is in force, with the evidence for it. */
export interface Found extends Version {
  /** The proof file that shows this version to others. */
  proof: string;
  checkpoint: Checkpoint;
}

export interface Entry extends Found {
  /** The value, which is the plaintext if it is encrypted. */
  value: Uint8Array;
  /** Others need this key to check the plaintext of an encrypted value against the proof. It discloses the value. */
  valueKey: string | null;
}

function ask(session: Session, key: string, when: When, withoutValue: boolean, asking: Asking): Promise<Proven> {
  const subject = subjects.past(bytesOf(key), when);
  if (asking.witnesses) return session.prove(subject, asking); // Get cannot ask for cosignatures
  const at = when.time ? { time: when.time } : when.at && { seq: String(when.at) };
  return session.about(subject, "Get", { key64: btoa(key), at, prove: true, withoutValue }, asking.signal);
}

function foundIn({ result, file }: Proven, key: string): Found {
  const version = provenVersion(result);
  if (!version || version.deleted) throw new NotFoundError(showKey(key), file, version?.seq ?? null);
  return { ...version, proof: file, checkpoint: result.checkpoint };
}

export async function lookup(session: Session, key: string, when: When, asking: Asking): Promise<Found> {
  const proven = await ask(session, key, when, true, asking).catch((error) => {
    throw error instanceof ErasureClaim ? new VerificationError("proof", "the server withholds the proof of a key, and says that its value is erased") : error;
  });
  return foundIn(proven, key);
}

export async function get(session: Session, key: string, when: When, asking: Asking): Promise<Entry> {
  const proven = await ask(session, key, when, false, asking).catch((error) => {
    if (error instanceof ErasureClaim) return null; // the download repeats the claim, and checks it against the version
    throw error;
  });
  const found = proven ? foundIn(proven, key) : await lookup(session, key, when, asking);
  if (!proven || asking.witnesses || found.size > MAX_CARRIED || hasSealedLines(found)) {
    const download = Download.ofVersion(session, found);
    return { ...found, value: await download.bytes(asking.signal), valueKey: download.valueKey };
  }
  const [value, valueKey] = [proven.answer.bytes("value"), proven.answer.text("valueKey")];
  const digest = await Digest.of(session.platform.sha256(), found, valueKey);
  await digest.update(value);
  digest.expect(found);
  return { ...found, value, valueKey: found.enc && valueKey };
}
