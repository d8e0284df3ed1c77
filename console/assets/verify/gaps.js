// Turns failures and gaps into the colours of the page.
import { ProofError } from '../../verifier/bytes.js';
import { Gaps } from '../../verifier/evidence/gaps.js';
import { Unverified } from '../lib/page.js';

/**
 * Gives the verdict: an outcome if there is neither a failure nor a gap, a ProofError for a failure whatever the gaps,
 * and otherwise an Unverified.
 * @template T
 * @param {(gaps: Gaps) => Promise<T>} check
 */
export async function judge(check) {
  const gaps = new Gaps();
  const outcome = await gaps.attempt(() => check(gaps)).catch((error) => {
    throw gaps.unknownKey && error.code === 'damaged' && !error.evidence ? new ProofError('proof', error.message) : error;
  });
  if (gaps.sentences.size > 0) throw new Unverified(...gaps.sentences, 'Do not rely on this evidence until this page has verified it.');
  return outcome;
}
