// A checkpoint names its signer's key only by an id. To check the hashes of a proof whose key is unknown, the page signs
// the checkpoint with a stand-in key. The verifier thus needs no option that skips a signature.
import { bigEndian, bytesOf, hash, hex, numberOf, rawOf } from '../bytes.js';
import { Point, SHA512 } from '../third_party/noble.js';

/** @import { Note } from './signatures.js' */

/** @param {string} raw */
const reversed = (raw) => [...raw].reverse().join('');

/**
 * Returns a verifier key for the checkpoint's log, and a raw signature line under it. The secret scalar and the nonce
 * of Ed25519 (RFC 8032) are both 1, so anyone can make this signature, and it proves nothing.
 * @param {Note} note
 */
export function standIn({ origin, text }) {
  const base = rawOf(Point.BASE.toBytes());
  const id = hash(`${rawOf(origin)}\n\x01${base}`).slice(0, 4);
  const challenge = numberOf(reversed(rawOf(new SHA512().update(bytesOf(base + base + text)).digest())));
  const signature = base + reversed(bigEndian((1n + challenge) % Point.CURVE().n, 32));
  return { vkey: `${origin}+${hex(id)}+${btoa(`\x01${base}`)}`, line: rawOf(`— ${origin} ${btoa(id + signature)}\n`) };
}
