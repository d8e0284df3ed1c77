// Shows the outcome of a verification.
import { ProofError } from '../../verifier/bytes.js';
import { Gaps } from '../../verifier/evidence/gaps.js';
import { Unverified } from '../lib/page.js';
import { facts, foreign, h } from '../lib/show.js';

/**
 * @typedef {object} Outcome
 * @property {string} basis what the verdict rests on, after "using"
 * @property {string} claim
 * @property {boolean} [doubtful] the verdict rests on something that the viewer did not supply
 * @property {string[]} [open] parts of the evidence that were not checked, and how to check them
 * @property {Record<string, unknown>} facts
 * @property {string[]} checked
 * @property {string[]} limits
 * @property {unknown[]} [details] elements
 */
/** @typedef {Required<Omit<Outcome, 'basis' | 'claim' | 'details'>> & { sentences: string[] }} PackageOutcome */

/** @type {(title: string, sentences: string[]) => unknown} */
const list = (title, sentences) => sentences.length > 0 && [h('h2', {}, title), h('ul', {}, sentences.map((sentence) => h('li', {}, foreign(sentence))))];

/** @param {Outcome} outcome */
const proofView = ({ basis, claim, doubtful, open = [], facts: known, checked, limits, details }) => [
  h('p', { class: doubtful ? 'doubt' : 'good' }, `✓ Verified in this browser, using ${basis}. `, foreign(claim)),
  open.map((sentence) => h('p', { class: 'doubt' }, foreign(sentence))),
  facts(known), list('Also checked', checked), list('Not proven', limits), details,
];

/** @param {PackageOutcome} outcome */
const packageView = ({ sentences, doubtful, open, facts: known, checked, limits }) => [
  h('p', { class: `sentences ${doubtful ? 'doubt' : 'good'}` },
    h('strong', {}, doubtful ? 'Verified, but with reservations' : '✓ Verified as genuine'), sentences.map((sentence) => [' ', foreign(sentence)])),
  list('Left out or not checked', open),
  h('details', {}, h('summary', {}, 'Details of the verification'), facts(known), list('Checked', checked), list('Not proven', limits)),
];

/** @param {Outcome | PackageOutcome} outcome */
export const outcomeView = (outcome) => ('sentences' in outcome ? packageView(outcome) : proofView(outcome));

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
