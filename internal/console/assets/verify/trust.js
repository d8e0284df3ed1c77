// Reads what the viewer trusts from the form and from the memory of this browser.
import { ProofError, rawOf } from '../../verifier/bytes.js';
import { HANDOVER } from '../../verifier/evidence/handover.js';
import { readSaved } from '../../verifier/evidence/saved.js';
import { signersOf } from '../../verifier/evidence/signatures.js';
import { Trust, nameOf } from '../../verifier/evidence/trust.js';
import { readNote } from '../../verifier/note.js';
import { number } from '../lib/show.js';
import { evidence, given, memory, witnesses } from '../lib/trusted.js';
import * as form from './form.js';

/** @import { Gaps } from '../../verifier/evidence/gaps.js' */
/** @import { Checkpoint } from '../../verifier/index.js' */

/**
 * Compares a verified checkpoint with the one that this browser keeps, and says how they relate. It fails if the log
 * was caught before, or if this checkpoint shows a second history, which is then remembered. If the browser
 * knows the log by a key that no chosen handover leads from, the verdict becomes doubtful.
 * @param {Trust} trust
 * @param {Checkpoint} checkpoint
 */
export async function compareWithMemory(trust, checkpoint) {
  const known = memory.known(checkpoint.origin);
  if (known && !trust.logs.includes(known.vkey)) {
    if (![...trust.entered, ...trust.former].includes(known.vkey)) {
      trust.doubtful = true;
      trust.basis += ', but this browser knows the log by another key. If yours was replaced, anyone who still has it can sign a false history, so prefer evidence under the current key';
    }
    return `This browser has a different verifier key for this log: ${known.vkey}`;
  }
  try {
    if (known?.alarm) throw new ProofError(known.alarm.code, known.alarm.message);
    const differs = known?.checkpoint?.size === checkpoint.size && known.checkpoint.root !== checkpoint.root;
    if (differs && signersOf(readNote(rawOf(checkpoint.note)), [known.vkey]).length > 0) await memory.accept(checkpoint, { prove: async () => [] });
  } catch (error) {
    throw Object.assign(/** @type {Error} */ (error), { evidence: evidence(/** @type {any} */ (memory.known(checkpoint.origin)), undefined) });
  }
  if (!known?.checkpoint) return 'This browser has seen no other checkpoint for this verifier key.';
  if (known.checkpoint.size === checkpoint.size) return 'This is the newest checkpoint that this browser has seen.';
  return `This browser has seen the log at ${number(known.checkpoint.size)} records. This page works offline and cannot check that both checkpoints belong to the same history.`;
}

/** @type {(trust: Trust, file: File) => Promise<Trust>} */
async function followChosen(trust, file) {
  /** @param {string} raw */
  const recognise = (raw) => {
    if (!raw.startsWith(HANDOVER)) throw new Error(`${file.name} is not a handover. Choose the file from graven key handover, or remove it.`);
    return true;
  };
  return readSaved(await form.content(file), file.name, recognise, (raw) => {
    const { checkpoint } = trust.openHandover(raw);
    if (!trust.logs.some((vkey) => nameOf(vkey) === checkpoint.origin)) throw new Error(`${file.name} leads to a new origin after a loss. Verify that file itself to see the loss and the new key, and then enter the new key.`);
    return trust.follow(raw);
  });
}

/**
 * Reads the viewer's keys and demands from the form.
 * @param {string} origin the log that the evidence names
 * @param {Gaps} gaps
 * @param {{ cosigner?: boolean, policy?: boolean }} applies
 */
export async function chosenTrust(origin, gaps, { cosigner = true, policy: withPolicy = true } = {}) {
  form.offer('handover', 'min-size', ...(cosigner ? ['cosigner'] : []), ...(withPolicy ? ['policy'] : []));
  const typed = form.key('vkey');
  const policy = withPolicy ? await form.chosenPolicy('policy') : undefined;
  const vkey = typed || memory.known(origin)?.vkey;
  if (policy && typed && !policy.logs.includes(typed)) throw new Error('The witness policy replaces the verifier key, but does not list the key that you entered. Clear the key, or remove the policy.');
  if (!policy && !vkey) throw new Error(`The file names the log ${origin}, but this browser does not know its verifier key. Enter the verifier key below.`);
  const minSize = form.text('min-size').trim();
  if (!/^\d{0,15}$/.test(minSize)) throw new Error('The least number of records must be a whole number, such as 1700.');

  let trust = new Trust(policy?.logs ?? [String(vkey)]).with({ gaps, policy, cosigner: cosigner ? form.key('cosigner') : '', onUnknownKey: () => form.unfold('handover') });
  trust.witnesses = [trust.cosigner, ...(policy?.witnesses ?? witnesses.keys())].filter(Boolean);
  if (policy) trust.basis = 'your witness policy';
  else if (!typed && !given.get(origin)) trust = trust.with({ basis: 'the verifier key that the server supplied on your first visit', doubtful: true });
  const [handover] = form.files('handover');
  return ((handover && (await gaps.attempt(() => followChosen(trust, handover)))) || trust).with({ minSize: Number(minSize) });
}
