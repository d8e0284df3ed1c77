// What the viewer trusts and demands of a checkpoint. It corresponds to proof.Verifier.
import { ProofError, base64, bytesOf, need, rawOf, show } from '../bytes.js';
import { moment, number } from '../check/wording.js';
import { verify } from '../index.js';
import { LOG, parseKey, readNote } from '../note.js';
import { Gaps } from './gaps.js';
import { HANDOVER, handsOver, newOrigins, reignsOf } from './handover.js';
import { signersOf } from './signatures.js';
import { standIn } from './standin.js';

/** @import { Checkpoint, Predecessor, Result } from '../index.js' */
/** @import { Policy } from './policy.js' */

const LIKE_FORGERY = 'This page cannot tell that from a forgery, because a forger can sign with a key of their own.';

/** @param {string} vkey */
export const nameOf = (vkey) => parseKey(vkey).name;

export class Trust {
  /** @type {string[]} keys that the log had before a handover */
  former = [];
  /** @type {Predecessor[]} */
  predecessors = [];
  /** @type {string[]} whose signatures must be valid if they are there */
  witnesses = [];
  cosigner = '';
  /** @type {Policy | undefined} */
  policy;
  minSize = 0;
  basis = 'the verifier key that you entered';
  doubtful = false;
  gaps = new Gaps(true);
  /** Called when a handover might lead to the key of the evidence. */
  onUnknownKey = () => {};

  /** @param {string[]} logs */
  constructor(logs) {
    this.logs = logs;
    this.entered = logs; // a handover does not replace these
  }

  /** @param {Partial<Trust>} changes */
  with(changes) {
    return Object.assign(new Trust(this.logs), this, changes);
  }

  /** A key of another log is the viewer's mistake, and no alarm. @param {string} origin */
  expect(origin) {
    if (this.logs.some((vkey) => nameOf(vkey) === origin)) return;
    const names = this.logs.map((vkey) => show(nameOf(vkey))).join(', ');
    throw new Error(`The evidence names the log ${show(origin)}, but your verifier key is for ${names}. If that is the log you expect, enter its key.`);
  }

  /** Checks the cosignatures and the size of a checkpoint that the log has signed, and marks the cosignatures as checked. @param {Checkpoint} checkpoint */
  admit(checkpoint) {
    const signers = this.#signers(checkpoint);
    if (this.gaps.unknownKey) signersOf(readNote(rawOf(checkpoint.note)), this.entered); // none of them may be wrong
    this.policy?.require(signers, this.gaps);
    if (checkpoint.size < this.minSize) {
      this.gaps.add(`The checkpoint covers ${number(checkpoint.size)} records, but you require at least ${number(this.minSize)}. The evidence is outdated, or the log was rolled back. Ask for newer evidence.`);
    }
    for (const signature of checkpoint.signatures) signature.checked ||= signers.some(({ vkey }) => parseKey(vkey).label === `${signature.name}+${signature.id}`);
  }

  /** @param {Checkpoint} checkpoint */
  #signers(checkpoint) {
    return signersOf(readNote(rawOf(checkpoint.note)), this.witnesses);
  }

  /** The names of those whose cosignatures are verified. @param {Checkpoint} checkpoint */
  cosignersOf(checkpoint) {
    return this.#signers(checkpoint).map(({ vkey }) => nameOf(vkey));
  }

  /** Requires the viewer's cosigner, and says who has cosigned. @type {(checkpoint: Checkpoint) => string[]} */
  cosigned(checkpoint) {
    const signers = this.#signers(checkpoint);
    if (this.cosigner && !signers.some(({ vkey }) => vkey === this.cosigner)) this.gaps.add('The checkpoint has no cosignature by the cosigner that you require. Ask for a proof from graven prove --cosigned.');
    const quorum = this.policy && (this.policy.quorum ? 'Enough witnesses have cosigned the checkpoint to meet the quorum of your witness policy.' : 'Your witness policy requires no witness.');
    return [...(quorum ? [quorum] : []), ...signers.map(({ vkey, seconds }) => `${nameOf(vkey)} cosigned the checkpoint at ${moment(seconds * 1000)}, by its own clock.`)];
  }

  /** Records that the evidence is under a key of the log that the viewer does not trust. @param {boolean} isFormer */
  lackKey(isFormer) {
    this.onUnknownKey();
    this.gaps.addUnknownKey(isFormer
      ? 'The evidence is signed with a key that the log has replaced, according to the handover. Ask for new evidence, or remove the handover if you still trust the earlier key.'
      : `The evidence is not signed with a verifier key that you trust. The log may have changed its key. ${LIKE_FORGERY} If the log has changed its key since you received yours, add its handover below. For older evidence, enter the key that the log had then.`);
  }

  #lackHandover() {
    this.gaps.addUnknownKey(`Your verifier key has not signed the handover. The key may have been lost, or be newer than the handover. ${LIKE_FORGERY} Get the log's current key from a source that you trust.`);
  }

  /** Verifies a raw proof. If no trusted key has signed it, that is a gap, and all else is still checked. @type {(raw: string, subject?: string) => Result} */
  #verify(raw, subject) {
    /** @type {(text: string, vkeys: string[]) => Result} */
    const under = (text, vkeys) => verify(bytesOf(text), vkeys, { subject, newOrigins });
    try {
      return under(raw, this.logs);
    } catch (error) {
      if (this.gaps.strict || !(error instanceof ProofError) || error.code !== 'signature') throw error;
      const note = readNote(raw.split('\n\n').slice(-2).join('\n\n'));
      const signers = signersOf(note, [...this.logs, ...this.entered, ...this.former]);
      if (signers.some(({ vkey }) => this.logs.includes(vkey) && nameOf(vkey) === note.origin) && !raw.startsWith(HANDOVER)) throw error;
      if (raw.startsWith(HANDOVER) || signers.some(({ vkey }) => !this.former.includes(vkey))) this.#lackHandover();
      else this.lackKey(signers.length > 0);
      // After a new origin, the proof of a signed transaction includes a handover, which names the key.
      const handover = raw.startsWith(HANDOVER) ? raw : base64(/^graven-proof 1\nclaim signed\n(?:[^\n]+\n){3}handover (.+)/.exec(raw)?.[1] ?? '');
      if (!handover) {
        const { vkey, line } = standIn(note);
        return under(raw + line, [vkey]);
      }
      const reigns = reignsOf(handover);
      for (const vkey of this.logs) handsOver(reigns, vkey); // none of their signatures may be wrong
      return under(raw, [reigns[reigns.length - 1].logKey]);
    }
  }

  /** Verifies a raw proof, and checks the viewer's demands. @type {(raw: string, subject?: string) => Result} */
  open(raw, subject) {
    let result;
    try {
      result = this.#verify(raw, subject);
    } catch (error) {
      if (subject === undefined || !(error instanceof ProofError) || error.code !== 'subject') throw error;
      result = this.#verify(raw);
      this.lackSubject(result.subject, subject);
    }
    this.admit(result.checkpoint);
    return result;
  }

  /** @type {(found: string, expected: string) => void} */
  lackSubject(found, expected) {
    this.gaps.add(`The evidence is about ${show(found)}, but you expect ${show(expected)}, about which it proves nothing. Ask for evidence about that subject, or correct the expected subject.`);
  }

  /** Verifies a handover. It may lead from a known key to a new origin. @type {(raw: string, subject?: string) => Result} */
  openHandover(raw, subject) {
    const reigns = reignsOf(raw);
    const { logKey, origin } = reigns[reigns.length - 1];
    const earlier = this.logs.filter((vkey) => reigns.some((reign) => reign.origin === nameOf(vkey)));
    if (earlier.length === 0 || earlier.some((vkey) => nameOf(vkey) === origin)) {
      this.expect(origin);
      return this.open(raw, subject);
    }
    if (!earlier.some((vkey) => handsOver(reigns, vkey))) this.#lackHandover();
    return this.with({ logs: [logKey] }).open(raw, subject);
  }

  /** Returns the trust in the key that a raw handover leads to, within one origin. @param {string} raw */
  follow(raw) {
    need(raw.startsWith(HANDOVER), 'subject', 'the file is not a handover');
    const { logKey, predecessors = [] } = /** @type {Extract<Result, { kind: 'handover' }>} */ (this.open(raw));
    const former = [...this.former, ...reignsOf(raw).map((reign) => reign.logKey)].filter((vkey) => vkey && parseKey(vkey).type === LOG);
    return this.with({ logs: [logKey, ...this.logs.filter((vkey) => nameOf(vkey) !== nameOf(logKey))], former, predecessors });
  }
}
