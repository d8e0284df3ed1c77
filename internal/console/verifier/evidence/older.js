// Compares a checkpoint that the viewer has kept with a consistency proof, or with a handover to a new origin.
import { ProofError, base64, need, orNull, rawOf, show } from '../bytes.js';
import { number } from '../check/wording.js';
import { readNote } from '../note.js';
import { describeLoss } from '../origin.js';
import { openCheckpoint, readProof } from '../saved.js';
import { signersOf } from './signatures.js';

/** @import { Result } from '../index.js' */
/** @import { Gaps } from './gaps.js' */
/** @import { Trust } from './trust.js' */
/** @typedef {{ name: string, bytes: Uint8Array }} Kept a file */

/** The note at the end of a raw checkpoint or proof. @param {string} raw */
function lastNote(raw) {
  const proof = /^graven-time-proof 1\nproof (.*)\n/.exec(raw)?.[1];
  const note = (proof ? base64(proof) : raw).split('\n\n').slice(-2).join('\n\n');
  return { ...readNote(note), note: Uint8Array.from(note, (/** @type {string} */ c) => c.charCodeAt(0)) };
}

/** The newest checkpoint in a file with a checkpoint, a proof or receipts. It is not verified. @param {Kept} file */
function heldCheckpoint(file) {
  const found = orNull(() => readProof(file.bytes, (exact) => {
    const raw = rawOf(exact);
    if (!raw.trimStart().startsWith('{')) return [lastNote(raw)];
    return [...new TextDecoder().decode(exact).matchAll(/"(?:checkpoint|proof)": *("(?:[^"\\]|\\.)+")/g)].flatMap((match) => orNull(() => lastNote(rawOf(JSON.parse(match[1])))) ?? []);
  }));
  if (!found?.length) throw new Error(`${file.name} holds no checkpoint, or is damaged. Choose a checkpoint, a receipt or a proof that you have kept.`);
  const held = /** @type {ReturnType<typeof lastNote>[]} */ (found).reduce((a, b) => (b.size > a.size ? b : a));
  if (found.some((/** @type {{ origin: string }} */ other) => other.origin !== held.origin)) throw new Error(`${file.name} has receipts of several logs. Use one file for each log.`);
  return { ...held, size: Number(held.size) };
}

/**
 * Checks the signatures of a kept checkpoint. It is a gap if none is by one of the log's keys.
 * @type {(held: ReturnType<typeof heldCheckpoint>, name: string, logs: string[], witnesses: string[], gaps: Gaps) => void}
 */
function checkHeld(held, name, logs, witnesses, gaps) {
  const signers = signersOf({ ...held, size: BigInt(held.size) }, [...logs, ...witnesses]);
  if (signers.some(({ vkey }) => logs.includes(vkey))) openCheckpoint(held.note, [...logs, ...witnesses]);
  else gaps.addUnknownKey(`${name} is not signed with a verifier key that you trust, so it may be forged. If the log has changed its key since then, add its handover below.`);
}

/** @type {(name: string, size: number, gaps: Gaps) => ProofError} */
const twoHistories = (name, size, { unknownKey }) => (unknownKey
  ? new ProofError('proof', `The proof and ${name} show different histories of the first ${number(size)} records.`)
  : new ProofError('fork', `The proof is valid, but the log has signed another history of the first ${number(size)} records in ${name}. Keep both files: they are evidence for anyone who has the log's verifier key.`));

/** @type {(result: Extract<Result, { kind: 'consistency' }>, file: Kept, trust: Trust) => string} */
export function checkOlder({ size, root, checkpoint }, file, trust) {
  const held = heldCheckpoint(file);
  const loss = trust.predecessors.find(({ origin }) => origin === held.origin);
  if (!loss && held.origin !== checkpoint.origin) throw new Error(`${file.name} is for the log ${show(held.origin)}, but the proof is for ${show(checkpoint.origin)}. Choose a checkpoint of that log, or add the handover.`);
  checkHeld(held, file.name, [...trust.logs, ...trust.former], trust.witnesses, trust.gaps);
  if (loss) need(held.size <= loss.size, 'proof', `${file.name} covers records that were lost: ${describeLoss(loss)}.`);
  if (held.size !== size) throw new Error(`${file.name} covers ${number(held.size)} records, but the proof is about the first ${number(size)}. Ask for the proof from graven prove --consistency ${held.size}.`);
  if (held.root !== root) throw twoHistories(file.name, size, trust.gaps);
  return `The records covered by the older checkpoint in ${file.name} are unchanged.`;
}

/** @type {(file: Kept, followed: Trust) => string} `followed` trusts the new origin */
export function checkSurvival(file, followed) {
  const held = heldCheckpoint(file);
  const loss = followed.predecessors.find(({ origin }) => origin === held.origin);
  if (!loss) throw new Error(`${file.name} is for the log ${show(held.origin)}, which is not an earlier origin of this log. Choose a file from before the loss.`);
  need(held.size <= loss.size, 'proof', `By the handover, records ${loss.size} to ${held.size - 1} of ${file.name} were lost. Keep both files as evidence.`);
  checkHeld(held, file.name, followed.former, [], followed.gaps);
  if (held.size < loss.size) return `By the log's statement, all ${number(held.size)} records of ${file.name} survived. To prove it, ask for the proof from graven prove --consistency ${held.size}.`;
  if (held.root !== loss.root) throw twoHistories(file.name, held.size, followed.gaps);
  return `All ${number(held.size)} records of ${file.name} survived: the log continues from exactly that checkpoint.`;
}
