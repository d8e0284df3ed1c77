// The inputs and the outcome of a chain of custody.
import { need } from '../../verifier/bytes.js';
import { moment } from '../../verifier/check/wording.js';
import { checkLinks } from '../../verifier/evidence/custody.js';
import { isValue } from '../../verifier/evidence/value.js';
import { subjects } from '../../verifier/index.js';
import { code, foreign, h, number, size, table } from '../lib/show.js';
import * as form from './form.js';
import { compareWithMemory } from './trust.js';

/** @import { Holding, Link } from '../../verifier/evidence/custody.js' */
/** @import { Gaps } from '../../verifier/evidence/gaps.js' */
/** @import { Trust } from '../../verifier/evidence/trust.js' */
/** @import { Outcome } from './result.js' */

/** @type {(holdings: Holding[], file: File | undefined, gaps: Gaps) => Promise<void>} */
async function checkValue(holdings, file, gaps) {
  if (!file && holdings.some(({ reference, value }) => !reference && value !== holdings[0].value)) {
    gaps.add('A vault in this chain encrypts the value, so its links can be compared only with the document itself. Choose the document below.');
  }
  for (const [i, holding] of holdings.entries()) {
    if (!file || holding.reference) continue;
    if (holding.enc && !holding.valueKey) gaps.add(`Link ${i + 1} is about an encrypted value, and the chain lacks its key, so the document cannot be compared. Ask for a chain that has the key.`);
    else need(await isValue(await form.storedForm(file, holding.valueKey), holding), 'proof', `The document does not match the value of link ${i + 1}.`);
  }
}

/** @type {(links: Link[], trust: Trust, subject?: string) => Promise<Outcome>} */
export async function checkCustody(links, trust, subject) {
  const [[file], holders] = [form.files('document'), links.length > 1 ? form.keys('holders') : []];
  const { holdings, proven } = await checkLinks(links, trust, holders);
  await trust.gaps.attempt(() => checkValue(holdings, file, trust.gaps));
  const [first] = holdings;
  const about = subjects.key(first.key);
  if (subject && subject !== about) trust.lackSubject(about, subject);
  await compareWithMemory(trust, first.checkpoint);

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
