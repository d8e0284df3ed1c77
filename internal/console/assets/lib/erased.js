// Erased values. An erasure is no error, but the server must prove it: otherwise it could withhold any value.
import { rawOf } from '../../verifier/bytes.js';
import { parseDisposal, spares } from '../../verifier/check/disposal.js';
import { ProofError } from '../../verifier/index.js';
import { factPrefix } from './facts.js';
import { ifAllowed } from './page.js';
import { h, recordLink, textOf, time, word } from './show.js';

/** @typedef {{ seq: number, time: string, disposed: boolean, lost?: string }} Erasure */
/**
 * @typedef {object} Vault What this module needs of the class in vault.js.
 * @property {(key: string) => Promise<{ seq: number, live: boolean } | null>} fact
 * @property {(seq: number) => Promise<{ record: { time: string, kind: string } }>} record
 * @property {(fact: { key: Uint8Array, seq: number, value: string }) => Promise<Uint8Array>} factValue
 * @property {(record: object) => Promise<{ op: string, key?: Uint8Array, space?: string }[]>} ops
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
 * Reports whether one of a record's disposals can have taken a version: its block can have held the value, and the
 * value was not moved out of it.
 * @param {Vault} vault
 * @param {{ seq: number, enc?: string, value?: string }} version
 * @param {number} seq
 * @param {{ key?: Uint8Array, value?: string }[]} disposals the record's facts
 */
async function mayTake(vault, version, seq, disposals) {
  for (const { key = new Uint8Array(), value = '' } of disposals) {
    const raw = rawOf(await vault.factValue({ key, seq, value }));
    if (/^\{"v":([3-9]|[1-9]\d+),/.test(raw)) throw new ProofError('version', `Record ${seq} has a newer kind of disposal. Use a newer version of Graven.`);
    const disposal = parseDisposal(raw);
    const inRange = disposal.from <= version.seq && (!version.enc || version.seq <= disposal.to); // only clear text can repeat an earlier value
    if (inRange && !(version.value && spares(disposal, version.value))) return true;
  }
  return false;
}

/**
 * Checks the server's claim that a record has erased a version.
 * @param {Vault} vault
 * @param {{ seq: number, enc?: string, value?: string }} version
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
  const disposals = ops.filter((op) => op.op === 'put' && op.space === '00' && textOf(op.key)?.startsWith(`${factPrefix}dispose/`));
  if (record && (await mayTake(vault, version, seq, disposals))) return { seq, time: record.time, disposed: true };
  throw new ProofError('proof', `The server says that record ${seq} erased the value of record ${version.seq}, but the log shows no such erasure.`);
}

/** @param {Erasure} erasure @param {string} headline */
export const erasedView = ({ seq, time: when, disposed, lost }, headline) => h('p', { class: 'card' }, lost ? lostText({ seq, time: when, disposed, lost }) : [
  h('strong', {}, headline), ' Record ', recordLink(seq), disposed ? [' disposed of blocks on ', time(when), '. That one of them held this value is ', word(), '.'] : [' destroyed the key to this content on ', time(when), ', so it can no longer be read.']],
  ' The proofs of this version remain valid.');
