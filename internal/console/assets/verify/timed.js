// The inputs and the outcome of a time proof.
import { bytesOf } from '../../verifier/bytes.js';
import { checkAnchor } from '../../verifier/evidence/anchor.js';
import { link, readTimed } from '../../verifier/evidence/timed.js';
import { readNote } from '../../verifier/note.js';
import { checkRecord, describeStamp } from '../../verifier/timestamp/record.js';
import { chosenRoots } from './evidence.js';
import * as form from './form.js';
import { checkProof } from './proof.js';

/** @import { Trust } from '../../verifier/evidence/trust.js' */
/** @import { Outcome } from './result.js' */

const chosenAnchorLog = async () => ({ vkey: form.key('anchor-key'), policy: await form.chosenPolicy('anchor-policy'), trustsClock: () => form.checked('anchor-clock') });

/** @type {(raw: string, trust: Trust, subject?: string) => () => Promise<Outcome>} */
export function openTimed(raw, trust, subject) {
  const { proof, stamp, anchor } = readTimed(raw);
  const r = trust.open(proof, subject);
  const stamped = stamp && link(r, proof, stamp, stamp.checkpoint, trust);
  const anchored = anchor && link(r, proof, anchor, readNote(anchor.checkpoint).text, trust);
  return async () => {
    form.offer(...(stamp ? ['tsa-root'] : []), ...(anchor ? ['anchor-key', 'anchor-policy'] : []));
    const outcome = await checkProof(r, proof, trust);
    const { gaps } = trust;
    const proven = stamp && (await gaps.attempt(async () => {
      const roots = await chosenRoots();
      return roots.length > 0 && checkRecord(stamp.evidence, new Blob([bytesOf(stamp.checkpoint)]), roots, gaps);
    }));
    if (proven) {
      outcome.checked.push(`Time stamp: ${stamped} ${describeStamp(proven)}`);
      outcome.limits.push('That no certificate of the time-stamp authority was revoked.');
    } else if (stamp) {
      outcome.open.push('The proof has a time stamp, but its time was not checked. To check it, choose the authority\'s root certificate.');
    }
    const anchoring = anchor && checkAnchor(anchor.evidence, anchor.checkpoint, await chosenAnchorLog(), gaps);
    if (anchoring) {
      outcome.checked.push(`Anchor: ${anchored} ${anchoring.place}`, ...anchoring.times);
      if (anchoring.times.length === 0) outcome.open.push(anchoring.advice);
    } else if (anchor) {
      outcome.open.push('The proof has an anchor, but it was not checked. To check it, enter the other log\'s verifier key.');
    }
    outcome.limits.push('How much earlier than a proven time it was written, or that it was still current at that time.');
    return outcome;
  };
}
