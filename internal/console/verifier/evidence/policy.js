// The viewer's witness policies.
import { show, textOf } from '../bytes.js';
import { isMet, readPolicy } from '../policy.js';

/** @import { Member } from '../policy.js' */
/** @import { Gaps } from './gaps.js' */

/** @type {(member: Member) => { name: string, vkey: string }[]} */
const witnessesOf = (member) => ('members' in member ? member.members.flatMap(witnessesOf) : [member]);

export class Policy {
  /** @param {Uint8Array} file */
  constructor(file) {
    const { logs, witnesses, quorum } = readPolicy(file);
    this.logs = logs;
    this.witnesses = witnesses;
    this.quorum = quorum;
  }

  /** The name of a witness, if it counts towards the quorum. @param {string} vkey */
  nameOf(vkey) {
    const name = this.quorum && witnessesOf(this.quorum).find((witness) => witness.vkey === vkey)?.name;
    return name && (textOf(name) ?? show(name));
  }

  /** @param {{ vkey: string }[]} signers */
  isMetBy(signers) {
    return !this.quorum || isMet(this.quorum, new Set(signers.map(({ vkey }) => vkey)));
  }

  /** @type {(signers: { vkey: string }[], gaps: Gaps, which?: string) => void} */
  require(signers, gaps, which = 'The checkpoint') {
    const names = signers.flatMap(({ vkey }) => this.nameOf(vkey) || []).join(', ') || 'none of its witnesses';
    if (!this.isMetBy(signers)) gaps.add(`${which} does not meet the quorum of your witness policy. It is cosigned by ${names}. Ask for evidence that enough witnesses have cosigned.`);
  }
}
