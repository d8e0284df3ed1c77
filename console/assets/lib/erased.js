// Erased values. An erasure is no error, but the server must prove it: otherwise it could withhold any value.
import { ProofError } from '../../verifier/index.js';
import { factPrefix } from './facts.js';
import { ifAllowed } from './page.js';
import { h, recordLink, textOf, time, word } from './show.js';

/** @typedef {{ seq: number, time: string, disposed: boolean, lost?: string }} Erasure */
/**
 * @typedef {object} Vault What this module needs of the class in vault.js.
 * @property {(key: string) => Promise<{ seq: number, live: boolean } | null>} fact
 * @property {(seq: number) => Promise<{ record: { time: string, kind: string } }>} record
 * @property {(record: object) => Promise<import('./facts.js').Op[]>} ops
 */

/**
 * The proven shred of a version's data key, or null.
 * @param {Vault} vault
 * @param {{ enc?: string }} version
 * @returns {Promise<Erasure | null>}
 */
export async function shredOf(vault, { enc }) {
  const shred = enc?.startsWith('ctr1.') && (await ifAllowed(vault.fact(`${factPrefix}shred/${enc.slice(5)}`)));
  return shred && shred.live ? { seq: shred.seq, time: (await vault.record(shred.seq)).record.time, disposed: false } : null;
}

/**
 * The proven write-off of a version's data key, or null. The key may be back, so ask only if the value was refused.
 * @param {Vault} vault
 * @param {{ enc?: string }} version
 * @returns {Promise<Erasure | null>}
 */
export async function writeOffOf(vault, { enc }) {
  for (const lost of ['shred', 'key']) {
    const fact = enc?.startsWith('ctr1.') && (await ifAllowed(vault.fact(`${factPrefix}lost/${lost}/${enc.slice(5)}`)));
    if (fact && fact.live) return { seq: fact.seq, time: (await vault.record(fact.seq)).record.time, disposed: false, lost };
  }
  return null;
}

/** @param {Erasure} erasure a write-off */
export const lostText = ({ seq, time: when, lost }) => [
  h('strong', {}, lost === 'shred' ? 'Erased by a lost record.' : 'Lost.'), ' Record ', recordLink(seq), ' wrote off the data key of this value on ', time(when), '.'];

/**
 * Checks the server's claim that a record has erased a version.
 * @param {Vault} vault
 * @param {{ seq: number, enc?: string }} version
 * @param {{ seq: number | string, unrecorded?: boolean }} said
 * @returns {Promise<Erasure>}
 */
export async function provenErasure(vault, version, said) {
  if (said.unrecorded) throw new Error('The server says that a record which its ledger lacks erased this value. That cannot be verified until graven keyring write-off records it.');
  const seq = Number(said.seq);
  const record = seq > version.seq ? (await vault.record(seq)).record : null; // first, because it may be newer than the page
  const shred = (await shredOf(vault, version)) ?? (await writeOffOf(vault, version));
  if (shred) return shred;
  const ops = record?.kind === 'tx' ? await vault.ops(record) : [];
  if (record && ops.some((op) => op.op === 'put' && op.space === '00' && textOf(op.key)?.startsWith(`${factPrefix}dispose/`))) return { seq, time: record.time, disposed: true };
  throw new ProofError('proof', `The server says that record ${seq} erased the value of record ${version.seq}, but the log shows no such erasure.`);
}

/** @param {Erasure} erasure */
export const erasedView = ({ seq, time: when, disposed, lost }) => h('p', { class: 'card' }, lost ? lostText({ seq, time: when, disposed, lost }) : [
  h('strong', {}, 'Erased.'), ' Record ', recordLink(seq), disposed ? [' disposed of blocks on ', time(when), '. That one of them held this value is ', word(), '.'] : [' shredded the data key of this value on ', time(when), '.']],
  ' The proofs of this version remain valid.');
