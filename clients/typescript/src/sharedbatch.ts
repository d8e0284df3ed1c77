// The lines of a shared batch of events are encrypted by themselves (docs/format.md §58). Only the answer to Prove has room for their
// keys, and for the proofs that the empty lines are erased.
import type { Hash } from "./bytes.js";
import { Digest, type Stored } from "./digest.js";
import { VerificationError, checked } from "./errors.js";
import { STORED_TIMES } from "./eventstream.js";
import type { Message } from "./message.js";
import type { Session } from "./session.js";
import { FullKey, OVERHEAD } from "./verifier.js";
import type { Signal } from "./waiting.js";

/** Without these headers, Prove leaves the lines sealed. */
export const OPEN_LINES = { "Graven-Events-Version": String(STORED_TIMES) };

/** The verified plaintext of a shared batch. */
export interface Opened {
  value: Uint8Array;
  /** Its full key. */
  valueKey: string;
  /** How many of its empty lines only `trustErasures` has accepted. */
  unproven: number;
}

export const readFullKey = (text: string): FullKey => checked(() => new FullKey(text));

/** Describes the stored form of a shared batch. A value key alone is refused, because it would pass sealed lines off as the plaintext. */
export async function storedForm(hash: Hash, plaintext: Uint8Array, key: FullKey): Promise<Stored> {
  if (!key.hasLines) throw new VerificationError("value", "the value is a shared batch of events, but its key lacks the keys of its lines");
  const digest = await Digest.start(hash, key.valueKey);
  await digest.update(checked(() => key.seal(plaintext)));
  return { id: digest.id(), size: digest.size + OVERHEAD, enc: key.enc };
}

/** Verifies the shared batches in an answer, and returns a function that finds that of a proven version among them. */
export async function sharedIn(session: Session, answer: Message, signal: Signal): Promise<(version: Stored) => Opened | null> {
  const batches = new Map<string, Opened>();
  for (const entry of answer.messages("decrypted")) {
    const valueKey = entry.text("valueKey");
    const key = readFullKey(valueKey);
    if (!key.hasLines) continue;
    const value = entry.bytes("value");
    const { id, enc } = await storedForm(session.platform.sha256(), value, key);
    const unproven = await session.erasedKeys.unproven(key.sealed, answer.texts("erasures"), (file) => session.trust.proven(file, 0, "", signal));
    if (unproven.length > 0 && !session.trustErasures) {
      throw new VerificationError("unverified", `the server says that the events under data key ${unproven[0]} are erased, but gives no proof; ask an admin to run "graven keyring write-off", or set trustErasures`);
    }
    batches.set(`${id} ${enc}`, { value, valueKey, unproven: unproven.length });
  }
  return ({ id, enc }) => batches.get(`${id} ${enc}`) ?? null;
}
