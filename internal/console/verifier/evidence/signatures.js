// Adds ML-DSA-44 to the signatures that note.js checks. Its library is too large for index.js.
import { base64, bigEndian, byte, bytesOf, hash64, need, numberOf, orNull, rawOf } from '../bytes.js';
import { LOG, MLDSA, checkNote, parseKey, signs } from '../note.js';
import { ml_dsa44 } from '../third_party/noble-extra.js';

/** @import { Result } from '../index.js' */
/** @import { Gaps } from './gaps.js' */
/** @typedef {{ text: string, origin: string, size: bigint, root: string }} Note as readNote returns it; `text` is raw */
/** @typedef {{ vkey: string, seconds: number }} Signed `seconds` is 0 for a log's signature */

/** Checks a raw signature of an Ed25519 or ML-DSA-44 key. @type {(vkey: string, message: string, sig: string) => boolean} */
export function isSignature(vkey, message, sig) {
  const key = parseKey(vkey);
  return key.type === MLDSA ? Boolean(orNull(() => ml_dsa44.verify(bytesOf(sig), bytesOf(message), bytesOf(key.raw.slice(1))))) : signs(key, message, sig);
}

/** @type {(note: Note, name: string, seconds: bigint) => string} what ML-DSA-44 cosigns (C2SP tlog-cosignature) */
function subtreeMessage({ origin, size, root }, name, seconds) {
  const counted = (/** @type {string} */ text) => byte(rawOf(text).length & 255) + rawOf(text);
  return `subtree/v1\n\0${counted(name)}${bigEndian(seconds, 8)}${counted(origin)}${bigEndian(0, 8)}${bigEndian(size, 8)}${hash64(root)}`;
}

/**
 * Returns those of the keys that have signed a note, in its order. A wrong signature of any of them is an error.
 * @type {(note: Note, vkeys: string[]) => Signed[]}
 */
export function signersOf(note, vkeys) {
  /** @type {(key: { vkey: string, name: string }, seconds: bigint, sig: string) => boolean} */
  const cosigns = (key, seconds, sig) => isSignature(key.vkey, subtreeMessage(note, key.name, seconds), sig);
  /** @type {{ key?: { vkey: string, type: number }, sig: string }[]} */
  const lines = checkNote(note, vkeys.map(parseKey), cosigns);
  return lines.flatMap(({ key, sig }) => (key ? { vkey: key.vkey, seconds: key.type === LOG ? 0 : Number(numberOf(sig.slice(0, 8))) } : []));
}

/** Checks who signed the transaction of a verified raw proof. @type {(r: Extract<Result, { kind: 'signed' }>, raw: string, vkey: string, gaps: Gaps) => string} */
export function checkSigner({ record, seq }, raw, vkey, gaps) {
  const { sig, req } = /** @type {any} */ (record);
  const { vault } = JSON.parse(raw.split('\n', 4)[3].slice('genesis '.length));
  if (sig.key === parseKey(vkey).label) need(isSignature(vkey, `graven/req/v1\n${vault}\n${req}\n`, base64(sig.sig)), 'proof', `The signer's signature in record ${seq} is wrong.`);
  else gaps.add(`Record ${seq} was not signed with the signer's key that you entered. This page cannot tell another key of the signer from a forger's. Enter the key that the signer had then. If this is that key, do not accept the transaction as theirs.`);
  return 'The transaction was signed with the signer\'s key that you entered.';
}
