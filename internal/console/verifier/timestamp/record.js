// RFC 4998 evidence records, with the checks of package internal/format/proof/evidence. check/evidence.js has their hash trees.
import { ProofError, need, orNull } from '../bytes.js';
import { HASHES, checkChains, readEvidence } from '../check/evidence.js';
import { moment } from '../check/wording.js';
import { digest } from '../evidence/value.js';
import { SHA384 } from '../third_party/noble-extra.js';
import { verifyToken } from './token.js';

/** @import { Chain } from '../check/evidence.js' */
/** @import { Gaps } from '../evidence/gaps.js' */
/** @import { Verified } from './token.js' */
/** @import { Certificate } from './certificate.js' */
/** @typedef {Verified & { time: string, stamps: number, lapsed: string }} Stamped `lapsed` is when a stamp expired without a renewal, or '' */

const NEVER = '~'; // sorts after every time
const ALL_HASHES = { ...HASHES, '2.16.840.1.101.3.4.2.2': SHA384 };

/** Reports whether a file begins like an evidence record: a long SEQUENCE, and then its version. @param {string} start */
export const isEvidenceRecord = (start) => start[0] === '0' && start[1] >= '\x80' && start[1] <= '\x84' && start.startsWith('\x02\x01', start.charCodeAt(1) - 0x7e);

/** Verifies the tokens of records under some roots. Many records share a token, so it remembers them. */
export class Authorities {
  /** @type {Map<string, Verified>} */
  #verified = new Map();

  /**
   * @param {Certificate[]} roots
   * @param {Gaps} [gaps] absent if the roots are the evidence's own, which its tokens must then lead to
   */
  constructor(roots, gaps) {
    this.roots = roots;
    this.gaps = gaps;
  }

  /** @type {(error: unknown, number: number) => Verified} */
  #refuse(error, number) {
    if (!(error instanceof ProofError)) throw error;
    if (!this.gaps && error.code === 'version') throw error;
    if (!this.gaps || !['version', 'untrusted'].includes(error.code)) throw new ProofError('proof', `Time stamp ${number} is not valid: ${error.message}.`);
    this.gaps.add(error.code === 'version' ? error.message
      : `A time stamp proves no time: ${error.message}. This page cannot tell an authority that you do not know from a forger, who can make certificates of their own. Get the root certificate from the authority itself, or ask for other evidence.`);
    return { authority: '', expires: NEVER, accuracy: 0 }; // never shown, because of the gap
  }

  /** @type {(chains: Chain[]) => Promise<Stamped>} */
  async verify(chains) {
    const stamps = chains.flatMap((chain) => chain.stamps);
    const tokens = [];
    if (this.#verified.size > 4096) this.#verified.clear();
    for (const [i, stamp] of stamps.entries()) {
      const token = this.#verified.get(stamp.der) ?? (await verifyToken(stamp, this.roots).catch((error) => this.#refuse(error, i + 1)));
      this.#verified.set(stamp.der, token);
      tokens.push(token);
    }
    const lapsed = tokens.find(({ expires }, i) => (stamps[i + 1]?.time ?? new Date().toISOString().replace('Z', '000000Z')) > expires)?.expires ?? '';
    return { ...tokens[0], time: stamps[0].time, expires: tokens[tokens.length - 1].expires, stamps: stamps.length, lapsed };
  }
}

/** Expired evidence proves no time, but nobody has tampered with it. @type {(stamped: Stamped, gaps: Gaps) => void} */
export function refuseLapsed({ lapsed, expires }, gaps) {
  if (!lapsed) return;
  const advice = lapsed === expires ? 'Ask for evidence that was renewed before then.' : 'It was renewed only after that, which no later renewal can repair.';
  gaps.add(`The time is not proven, because a certificate of the time stamp expired at ${moment(lapsed)}. ${advice}`);
}

/** @returns {never} */
function refuseCheckpoint() {
  throw new ProofError('proof', 'The time stamp is not about the checkpoint in this proof.');
}

/**
 * Checks that a raw record proves when some data existed. `mismatch` is called if it is about other data, and must
 * throw or add a gap. Without matching data, the record is checked as far as it can be by itself.
 * @type {(raw: string, data: Blob | undefined, roots: Certificate[], gaps: Gaps, mismatch?: () => void) => Promise<Stamped>}
 */
export async function checkRecord(raw, data, roots, gaps, mismatch = refuseCheckpoint) {
  const chains = readEvidence(raw, ALL_HASHES);
  const stamped = await new Authorities(roots, gaps).verify(chains);
  refuseLapsed(stamped, gaps);
  const [first] = chains[0].stamps;
  const named = first.lists[0] ?? [first.imprint];
  need(orNull(() => checkChains([{ der: '', stamps: [first] }], () => named[0])), 'proof', 'The hashes of the evidence record do not lead to its time stamp.');
  checkChains(chains.slice(0, 1), () => named[0]);
  if (!data) return stamped;
  const digests = new Map();
  for (const { stamps: [{ Hash }] } of chains) if (!digests.has(Hash)) digests.set(Hash, await digest(data, Hash));
  if (named.includes(digests.get(first.Hash))) checkChains(chains, (Hash) => digests.get(Hash));
  else mismatch();
  return stamped;
}

/** The end of a sentence about what was stamped. @param {Stamped} stamped */
export const describeStamp = ({ time, authority, accuracy, expires }) =>
  `existed at ${moment(time)}, according to ${authority}${accuracy ? ` (accurate to ${accuracy} s)` : ''}. The evidence is valid until ${moment(expires)}.`;
