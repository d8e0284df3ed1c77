// Ordinary proofs (§10), with the checks that the viewer adds: a document, a signer, an older checkpoint.
import { ProofError, need } from '../../verifier/bytes.js';
import { moment } from '../../verifier/check/wording.js';
import { OVERHEAD } from '../../verifier/encrypted.js';
import { isShared } from '../../verifier/eventtype.js';
import { checkOlder, checkSurvival } from '../../verifier/evidence/older.js';
import { checkSigner } from '../../verifier/evidence/signatures.js';
import { isValue } from '../../verifier/evidence/value.js';
import { describeLoss } from '../../verifier/origin.js';
import { FullKey } from '../../verifier/sealedlines.js';
import { merklePath, statePath } from '../lib/draw.js';
import { growing } from '../lib/page.js';
import { code, foreign, h, number, pre, short, signatures, size } from '../lib/show.js';
import * as form from './form.js';
import { compareWithMemory } from './trust.js';

/** @import { Trust } from '../../verifier/evidence/trust.js' */
/** @import { Result, Version } from '../../verifier/index.js' */
/** @import { Outcome } from './result.js' */

/** @param {{ at: number }} r */
const then = (r) => (r.at ? `had a value after record ${number(r.at)}` : 'have a value');

/** @param {Result} r */
function claimOf(r) {
  switch (r.kind) {
    case 'record': return `This is record ${number(r.seq)} of the log.`;
    case 'present': return `This was the newest version of the key on ${moment(r.commit.time)}. It may have been replaced since.`;
    case 'absent': return `The key had no value on ${moment(r.commit.time)}. It may have been written since.`;
    case 'past': return r.version ? `This was the newest version of the key after record ${number(r.at)}.` : `The key had not been written as of record ${number(r.at)}.`;
    case 'history': return `These are all versions of the key${r.at ? ` up to record ${number(r.at)}` : ''}. Their order is the log's own claim.`;
    case 'list': return r.more ? `These are the first or last keys in the range that ${then(r)}. There may be more.` : `These are all keys in the range that ${then(r)}.`;
    case 'count': return `${number(r.count)} keys in the range ${then(r)}. The count is the log's own claim.`;
    case 'consistency': return `The first ${number(r.size)} records have the root hash ${r.root}.`;
    case 'op': return 'The transaction contains this operation.';
    case 'signed': return 'The transaction is in the log and carries a signature.';
    case 'handover': return `The log's verifier key is now ${r.logKey}.${(r.predecessors ?? []).map((loss) => ` It took a new origin after a loss: ${describeLoss(loss)}.`).join('')}`;
    case 'transition': return 'Applying this group of records to the previous state gives the state that its commit declares.';
    case 'rows': return `These are ${r.whole ? 'all rows' : 'only the rows in one range of keys'} of the table ${r.table}${r.at ? `, as it was after record ${number(r.at)}` : ''}.`;
  }
}

/**
 * The one value that a proof shows. It is null if the proof shows that there is none, and undefined if the proof is not
 * about a single value.
 * @type {(r: Result) => { value?: unknown, size?: unknown, type?: unknown, enc?: unknown } | null | undefined}
 */
function valueIn(r) {
  if ('version' in r) return r.version?.live ? r.version : null;
  const written = (r.kind === 'op' ? [r.op] : r.kind === 'record' ? r.record.ops ?? [] : []).filter(({ op }) => op === 'put' || op === 'append');
  return written.length === 1 ? /** @type {any} */ (written[0]) : undefined;
}

/** Reports whether a document was given. It must then be the proven value. @param {Result} r */
async function checkDocument(r) {
  const proven = valueIn(r);
  if (proven === undefined) return false;
  const [[file], valueKey] = [form.files('document'), proven?.enc ? form.chosenValueKey() : ''];
  if (!file) return false;
  if (!proven) throw new ProofError('proof', 'The proof shows that the key has no value. It does not prove the document.');
  const mismatch = 'The document does not match the proven value.';
  if (String(proven.enc).startsWith('ctr1.') && !isShared(proven.type)) need([file.size, file.size + OVERHEAD].includes(Number(proven.size)), 'proof', `${mismatch} It has another size.`);
  if (valueKey && new FullKey(valueKey).enc !== proven.enc) throw new Error('This value key belongs to another value, so the document was not compared. Ask for the value key of the version in this proof.');
  if (await isValue(await form.storedForm(file, valueKey), proven)) return true;
  if (proven.enc && !valueKey) throw new Error('The value is stored encrypted, so this page cannot tell yet whether the document is genuine. To compare it, enter its value key below. Whoever made the proof gets it from graven get --value-key.');
  throw new ProofError('proof', `${mismatch}${valueKey ? ' Either the document was changed, or the value key belongs to another value.' : ''}`);
}

/** @param {File} file */
const kept = async (file) => ({ name: file.name, bytes: await form.content(file) });

/** What a proof from the read report of a key leaves out. @param {Result} r */
function readLimits(r) {
  if (!/^history:\{"key":"(key\/|long\/|range\/|log")/.test(r.subject)) return [];
  return ['If this log is a read ledger: that no query sent data and then failed. Such reads are in the proof of history:elsewhere, which reports saved by Graven 0.3.0 or earlier lack.'];
}

/** What any proof shows, without further checks. @type {(r: Result, trust: Trust) => Promise<Required<Outcome>>} */
export async function describe(r, trust) {
  const checked = trust.cosigned(r.checkpoint);
  const seen = await compareWithMemory(trust, r.checkpoint);
  const table = h('div', {});
  const versions = 'entries' in r ? r.entries : 'versions' in r ? r.versions : 'version' in r && r.version && [r.version];
  /** @param {Version} v */
  const cells = (v) => [foreign(v.key), number(v.n), number(v.seq), v.live && size(v.size), v.live ? short(v.value) : 'deleted'];
  if (versions) await growing(table, 'Versions', ['Key', 'Version', 'Record', 'Stored size', 'Hash'], versions.map(cells).values(), 100);
  const path = r.kind === 'record' ? merklePath(r) : 'steps' in r && statePath(r);
  return {
    basis: trust.basis, doubtful: trust.doubtful, claim: claimOf(r), open: [], checked,
    facts: {
      Subject: code(r.subject), Log: foreign(r.checkpoint.origin), Checkpoint: [`${number(r.checkpoint.size)} records. `, foreign(seen)],
      'Time of the proof': 'commit' in r && `${moment(r.commit.time)}, by the log's own clock`,
      Written: 'version' in r && r.version && `by record ${number(r.version.seq)}, at that time or earlier. This proof does not have the record's own time.`,
    },
    limits: ['That its checkpoint is the newest, that others were shown the same log, or that the log computed its state correctly from all its records.', ...readLimits(r)],
    details: [versions && [h('h2', {}, 'Versions'), table], 'line' in r && [h('h2', {}, 'As written in the log'), pre(r.line)],
      h('h2', {}, 'Signatures'), signatures(r.checkpoint), path && h('details', {}, h('summary', {}, 'The path of hashes'), path)],
  };
}

/** @type {(r: Result, raw: string, trust: Trust) => Promise<Required<Outcome>>} */
export async function checkProof(r, raw, trust) {
  const outcome = await describe(r, trust);
  if (await trust.gaps.attempt(() => checkDocument(r))) outcome.claim += ' The document matches the proven value.';
  await trust.gaps.attempt(async () => {
    if (r.kind === 'signed') {
      const signer = form.key('signer');
      if (signer) outcome.checked.push(checkSigner(r, raw, signer, trust.gaps));
      else outcome.open.push('Who signed the transaction was not checked. To check it, enter the signer\'s verifier key.');
    }
    if (r.kind === 'consistency') {
      const [older] = form.files('old');
      if (older) outcome.checked.push(checkOlder(r, await kept(older), trust));
      else outcome.open.push('To check that nothing was changed since an earlier time, choose the checkpoint that you kept then.');
    }
    if (r.kind === 'handover' && r.predecessors) {
      const [older] = form.files('old');
      if (older) outcome.checked.push(checkSurvival(await kept(older), trust.with({ logs: [r.logKey] }).follow(raw)));
    }
  });
  return outcome;
}
