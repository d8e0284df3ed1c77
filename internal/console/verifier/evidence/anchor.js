// Anchors (§30): another log contains a signed checkpoint. The checks are those of package internal/format/proof/anchor.
import { Reader, base64, decimal, hash, hash64, hex, need, orNull, rawOf, show } from '../bytes.js';
import { moment } from '../check/wording.js';
import { include } from '../merkle.js';
import { readNote } from '../note.js';
import { readRecord } from '../record.js';
import { signersOf } from './signatures.js';

/** @import { Gaps } from './gaps.js' */
/** @import { Policy } from './policy.js' */
/** @import { Signed } from './signatures.js' */

const MAX_RECEIPT = 1 << 20;
const END_OF_TIME = 253_402_300_800; // the first second that RFC 3339 cannot write

/** Parses a C2SP tlog-proof with its entry in the extra line. @param {string} raw */
function readReceipt(raw) {
  const r = new Reader(raw);
  r.expect(raw.length <= MAX_RECEIPT && r.skip('c2sp.org/tlog-proof@v1\n'), 'a tlog-proof as the anchor');
  const [entry, index, hashes] = [base64(r.line('extra')), decimal(r.line('index')), /** @type {string[]} */ ([])];
  while (!r.skip('\n')) hashes.push(hash64(r.until('\n')));
  return { entry, index, hashes, log: readNote(raw.slice(r.at)) };
}

/**
 * The earliest time by which the quorum had cosigned. One witness with an early clock cannot move it, unless that
 * witness is a quorum by itself.
 * @type {(signers: Signed[], policy: Policy) => string[]}
 */
function witnessed(signers, policy) {
  const timed = signers.filter(({ vkey, seconds }) => policy.nameOf(vkey) && seconds > 0 && seconds < END_OF_TIME).sort((a, b) => a.seconds - b.seconds);
  const last = timed.findIndex((_, i) => policy.isMetBy(timed.slice(0, i + 1)));
  const names = timed.slice(0, last + 1).map(({ vkey }) => policy.nameOf(vkey)).join(', ');
  return last < 0 ? [] : [`It existed at ${moment(timed[last].seconds * 1000)}, according to the quorum of your anchor policy: ${names}.`];
}

/**
 * Checks that a receipt proves a signed checkpoint to be in the log that the viewer names. Returns null if the viewer
 * names none.
 * @param {string} receipt
 * @param {string} note
 * @param {{ vkey: string, policy?: Policy, trustsClock: () => boolean }} other `trustsClock` is called only if that log states a time
 * @param {Gaps} gaps
 */
export function checkAnchor(receipt, note, { vkey, policy, trustsClock }, gaps) {
  if (!vkey && !policy) return null;
  if (vkey && policy) throw new Error('The anchor policy replaces the other log\'s verifier key. Clear the key, or remove the policy.');
  const [anchored, { entry, index, hashes, log }] = [readNote(note), readReceipt(receipt)];
  const logs = policy?.logs ?? [vkey];
  const signers = signersOf(log, [...logs, ...(policy?.witnesses ?? [])]);
  if (!signers.some((signer) => logs.includes(signer.vkey))) {
    gaps.add(`The anchor in ${show(log.origin)} is not signed with the key that you entered. This page cannot tell a wrong key from a forged anchor. Enter the key that the other log had when it took the anchor.`);
  }
  policy?.require(signers, gaps, 'The checkpoint of the other log');
  include({ size: log.size, root: log.root, hashes }, [{ seq: index, line: entry }]);

  const record = entry === note ? null : orNull(() => readRecord(entry, 'tx'));
  const key = `k${rawOf(`anchors/${anchored.origin}/${String(anchored.size).padStart(19, '0')}/${hex(hash(note))}`)}`;
  const puts = record && BigInt(record.seq) === index && record.ops?.some((/** @type {{ op: string, stored: string }} */ op) => op.op === 'put' && op.stored === key);
  need(entry === note || puts, 'proof', `entry ${index} of the log ${show(log.origin)} is not the anchored checkpoint`);
  const times = policy ? witnessed(signers, policy) : [];
  if (record && trustsClock()) times.push(`It existed at ${moment(record.time)}, according to the log ${log.origin}. That time is that log's own claim.`);
  return {
    place: `is covered by the checkpoint of size ${anchored.size}, which is entry ${index} of the log ${log.origin}.`,
    times,
    advice: `The anchor proves no time. ${record ? 'If the other log is a Graven vault whose clock you trust, select that option.' : 'If witnesses cosign the other log, choose an anchor policy that names those you trust.'}`,
  };
}
