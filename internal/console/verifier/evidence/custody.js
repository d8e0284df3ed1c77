// Chains of custody, with the checks of package internal/format/proof/custody.
import { ProofError, bytesOf, hash, hex, idOf, need, rawOf, show, textOf } from '../bytes.js';
import { encrypt } from '../encrypted.js';
import { LOG, parseKey, readNote } from '../note.js';
import { Gaps } from './gaps.js';
import { Lines, sumLine } from './lines.js';
import { signersOf } from './signatures.js';
import { Trust } from './trust.js';
import { encOf, requireWebCrypto } from './value.js';

/** @import { Checkpoint, Version } from '../index.js' */
/** @typedef {{ vkey: string, handover: string, proof: string, valueKey: string, record: string, recordKey: string, before: string }} Link `before` is the file of the earlier links */
/** @typedef {Version & { checkpoint: Checkpoint, time: string, reference: boolean, valueKey: string }} Holding */

const [MAX_LINKS, MAX_FILE] = [64, 8 << 20];

/** Parses a chain, and verifies nothing. @param {string} raw */
export function readChain(raw) {
  need(raw.length <= MAX_FILE, 'format', 'the chain of custody has more than 8 MiB');
  const r = new Lines(raw, 'graven-custody');
  const key = (/** @type {string} */ name) => {
    const valueKey = r.text(name);
    r.expect(!valueKey || encOf(valueKey), 'a value key');
    return valueKey;
  };
  /** @type {Link[]} */
  const links = [];
  do {
    const body = r.raw.slice(0, r.at);
    const vkey = textOf(r.line('link')) ?? '';
    need(parseKey(vkey).type === LOG && links.length < MAX_LINKS, 'format', `link ${links.length + 1} does not name the key of a log, or there are too many links`);
    const [handover, proof, valueKey] = [r.optional('handover'), r.required('proof'), key('value-key')];
    const record = links.length > 0 ? r.optional('record') : '';
    links.push({ vkey, handover, proof, valueKey, record, recordKey: record && key('record-key'), before: body + sumLine(body) });
  } while (r.more);
  return links;
}

/** Requires that the earlier links are a stored value. @type {(link: Link, stored: Record<string, unknown>, valueKey: string) => Promise<void>} */
async function expectEarlierLinks({ before }, { value, enc }, valueKey) {
  if (valueKey) requireWebCrypto('a chain with encrypted links');
  const bytes = valueKey ? await encrypt(bytesOf(before), valueKey) : bytesOf(before);
  need(idOf(bytes) === value && Boolean(enc) === Boolean(valueKey), 'proof', 'the earlier links are not the custody record that this vault stored');
}

/** Checks a link under the key that it names itself. @type {(link: Link, earlier: Holding[]) => Promise<Holding>} */
async function inspect(link, earlier) {
  const own = new Trust([link.vkey]);
  if (link.handover) own.follow(link.handover);
  const r = own.open(link.proof);
  const version = r.kind === 'present' ? r.version : r.kind === 'list' && r.entries.length === 1 && r.entries[0];
  if (!version || !('space' in r) || r.space !== '6b') throw new ProofError('proof', 'its proof does not show the value of one key');
  need(!link.valueKey || encOf(link.valueKey) === version.enc, 'proof', 'the value key does not belong to the value');
  const reference = earlier.length > 0 && !link.record;
  if (reference) {
    need(version.type === 'application/vnd.graven.reference', 'proof', 'it has no custody record, and is not a reference');
    await expectEarlierLinks(link, { ...version }, link.valueKey);
  } else if (link.record) {
    const stored = own.open(link.record);
    const type = `application/vnd.graven.custody; key=${hex(hash(rawOf(version.key)))}`;
    if (stored.kind !== 'op' || stored.op.op !== 'append' || stored.op.type !== type) throw new ProofError('proof', 'its record is not a custody record of its key');
    need(stored.seq === version.seq, 'proof', `the custody record is in record ${stored.seq}, but record ${version.seq} wrote this version`);
    await expectEarlierLinks(link, stored.op, link.recordKey);
  }
  for (const [i, other] of reference ? [] : earlier.entries()) {
    need(!other.reference, 'proof', `it has the value, but link ${i + 1} is only a reference`);
    need(version.enc || other.enc || (version.value === other.value && version.size === other.size), 'proof', `it has another value than link ${i + 1}`);
  }
  return { ...version, checkpoint: r.checkpoint, time: r.commit.time, reference, valueKey: link.valueKey };
}

/** Requires that a link verifies under a key of the viewer. @type {(link: Link, known: Trust) => void} */
function expectSigned({ vkey, handover, proof, record }, known) {
  const trust = handover && !known.logs.includes(vkey) ? known.follow(handover) : known;
  trust.open(proof);
  if (record) trust.open(record);
  need(trust.logs.includes(vkey) || trust.gaps.unknownKey, 'signature', 'the link names a key that is not the log\'s');
}

/** @type {(link: Link, known: Trust) => boolean} */
function isSigned(link, known) {
  try {
    expectSigned(link, known.with({ gaps: new Gaps(true) }));
    return true;
  } catch (error) {
    if (error instanceof ProofError && error.code !== 'version') return false;
    throw error;
  }
}

/**
 * Checks that the links fit together. A link is proven if the trusted log or one of the holders has signed it.
 * @type {(links: Link[], trust: Trust, holders: string[]) => Promise<{ holdings: Holding[], proven: boolean[] }>}
 */
export async function checkLinks(links, trust, holders) {
  /** @type {Holding[]} */
  const holdings = [];
  for (const [i, link] of links.entries()) {
    holdings.push(await inspect(link, holdings).catch((error) => {
      // Under a key that nobody has vouched for, a damaged record is no evidence against a log.
      throw error instanceof ProofError ? new ProofError(error.code === 'version' ? 'version' : 'proof', `link ${i + 1}: ${error.message}`) : error;
    }));
  }
  expectSigned(links[0], trust);
  const proven = links.map((link, i) => i === 0 || isSigned(link, trust));
  for (const vkey of holders) {
    const signed = links.map((link, i) => i > 0 && isSigned(link, new Trust([vkey])));
    if (!signed.includes(true)) {
      for (const { checkpoint } of holdings) signersOf(readNote(rawOf(checkpoint.note)), [vkey]); // none of its signatures may be wrong
      trust.gaps.add(`No link after the first is signed by the holder ${show(parseKey(vkey).label)}. This page cannot tell a wrong key from a forged link. Check the key, or ask that vault for its own chain.`);
    }
    signed.forEach((is, i) => (proven[i] ||= is));
  }
  return { holdings, proven };
}
