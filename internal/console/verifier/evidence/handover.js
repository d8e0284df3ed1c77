// Reads handovers (§10.10), including those that ML-DSA-44 authority keys have signed.
import { Reader, base64, need, orNull, show } from '../bytes.js';
import { WITNESS, parseKey } from '../note.js';
import { newOrigins as ed25519Only } from '../origin.js';
import { readSuccession } from '../signed.js';
import { isSignature } from './signatures.js';

/** @typedef {{ threshold: number, keys: { roles: string[], vkey: string }[] }} Authority */
/** @typedef {{ doc: Authority, origin: string, logKey: string, message: string, record: { seq: number, sigs: { key: string, sig: string }[] } }} Reign */

export const HANDOVER = 'graven-proof 1\nclaim handover\n';

/** @type {(reign: Reign, vkey: string) => string[]} */
const signaturesBy = ({ record }, vkey) => record.sigs.filter(({ key }) => key === parseKey(vkey).label).map(({ sig }) => base64(sig));
/** @type {(reign: Reign, vkey: string) => boolean} */
const isSignedBy = (reign, vkey) => signaturesBy(reign, vkey).some((sig) => isSignature(vkey, reign.message, sig));

/** The verifier's option of this name, with a check of the threshold that counts both types of keys. */
export const newOrigins = {
  ...ed25519Only,
  /** @type {(doc: Authority, reign: Reign) => void} */
  checkThreshold({ keys, threshold }, reign) {
    const usable = keys.filter(({ roles }) => roles.includes('authority')).flatMap(({ vkey }) => orNull(() => parseKey(vkey)) ?? []);
    const good = new Set(usable.filter(({ type, vkey }) => type !== WITNESS && isSignedBy(reign, vkey)).map(({ raw }) => raw)).size;
    need(good >= threshold, 'signature', `record ${reign.record.seq} has ${good} valid signatures, expected ${threshold}`);
  },
};

/**
 * The authorities of a raw handover. Their chain of signatures is valid, but nothing ties them to a known key yet.
 * @type {(raw: string) => Reign[]}
 */
export function reignsOf(raw) {
  const start = raw.indexOf('\n', HANDOVER.length) + 1;
  const reigns = /** @type {any[]} */ (readSuccession(new Reader(raw.slice(start, raw.indexOf('\nsum ') + 1)), newOrigins));
  /** @type {(holder: { roles: string[] }) => boolean} */
  const isLog = ({ roles }) => roles.includes('log');
  return reigns.map((reign) => ({ ...reign, logKey: reign.doc.keys.find(isLog)?.vkey }));
}

/**
 * Reports whether a key of the log has signed the authority that replaced it. A wrong signature is an error.
 * @type {(reigns: Reign[], vkey: string) => boolean}
 */
export function handsOver(reigns, vkey) {
  const last = reigns.findLastIndex(({ logKey }) => logKey === vkey);
  const next = last >= 0 && reigns[last + 1];
  if (!next || signaturesBy(next, vkey).length === 0) return false;
  need(isSignedBy(next, vkey), 'signature', `the signature of ${show(parseKey(vkey).label)} in the handover is wrong`);
  return true;
}
