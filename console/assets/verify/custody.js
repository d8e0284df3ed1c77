// Chains of custody, with the checks of package proof/custody.
import { ProofError, bytesOf, hash, hex, idOf, need, rawOf, show, textOf } from '../../verifier/bytes.js';
import { encrypt } from '../../verifier/encrypted.js';
import { subjects } from '../../verifier/index.js';
import { LOG, parseKey } from '../../verifier/note.js';
import { code, foreign, h, number, size, table } from '../lib/show.js';
import * as form from './form.js';
import { Gaps } from './gaps.js';
import { Lines, sumLine } from './lines.js';
import { readNote, signersOf } from './note.js';
import { moment } from './result.js';
import { Trust } from './trust.js';
import { encOf, isValue, requireWebCrypto, storedForm } from './value.js';

/** @import { Checkpoint, Version } from '../../verifier/index.js' */
/** @import { Outcome } from './result.js' */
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

/** @type {(holdings: Holding[], file: File | undefined, gaps: Gaps) => Promise<void>} */
async function checkValue(holdings, file, gaps) {
  if (!file && holdings.some(({ reference, value }) => !reference && value !== holdings[0].value)) {
    gaps.add('A vault in this chain encrypts the value, so its links can be compared only with the document itself. Choose the document below.');
  }
  for (const [i, holding] of holdings.entries()) {
    if (!file || holding.reference) continue;
    if (holding.enc && !holding.valueKey) gaps.add(`Link ${i + 1} is about an encrypted value, and the chain lacks its key, so the document cannot be compared. Ask for a chain that has the key.`);
    else need(await isValue(await storedForm(file, holding.valueKey), holding), 'proof', `The document does not match the value of link ${i + 1}.`);
  }
}

/** @type {(links: Link[], trust: Trust, subject?: string) => Promise<Outcome>} */
export async function checkCustody(links, trust, subject) {
  const [[file], holders] = [form.files('document'), links.length > 1 ? form.keys('holders') : []];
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
  await trust.gaps.attempt(() => checkValue(holdings, file, trust.gaps));
  const [first] = holdings;
  const about = subjects.key(first.key);
  if (subject && subject !== about) trust.lackSubject(about, subject);
  await trust.compareWithMemory(first.checkpoint);

  const unproven = proven.flatMap((is, i) => (is ? [] : i + 1));
  const rows = holdings.map((held, i) => [
    i + 1, proven[i] ? '✓ proven' : h('mark', {}, 'not proven'), foreign(held.checkpoint.origin), foreign(held.key), held.reference ? 'a reference' : held.enc ? 'the value, encrypted' : 'the value', number(held.seq), moment(held.time).replace(' UTC', '')]);
  return {
    basis: trust.basis, doubtful: trust.doubtful,
    claim: `The first vault held this value${links.length === 1 ? '' : unproven.length > 0 ? ', and the later links fit it' : ', and each later vault received it from the one before'}.${file ? ' The document matches the proven value.' : ''}`,
    open: unproven.length > 0 ? [`Not proven: link ${unproven.join(', ')}. Anyone can add a link under a key of their own. To prove a link, enter the verifier key of its vault.`] : [],
    facts: { Subject: code(about), 'Stored size': size(first.size), Hash: code(first.value) },
    checked: [], limits: ['That the first vault created the value, or that any vault still has it. Times are by each log\'s own clock.'],
    details: [h('h2', {}, 'Chain of custody'), table('Chain of custody', ['Link', 'Verification', 'Log', 'Key', 'Held', 'Record', 'Current at (UTC)'], rows)],
  };
}
