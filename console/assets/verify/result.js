// Shows the outcome of a verification.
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

/** @type {(title: string, sentences: string[]) => unknown} */
const list = (title, sentences) => sentences.length > 0 && [h('h2', {}, title), h('ul', {}, sentences.map((sentence) => h('li', {}, foreign(sentence))))];

/** @param {Outcome} outcome */
export const outcomeView = ({ basis, claim, doubtful, open = [], facts: known, checked, limits, details }) => [
  h('p', { class: doubtful ? 'doubt' : 'good' }, `✓ Verified in this browser, using ${basis}. `, foreign(claim)),
  open.map((sentence) => h('p', { class: 'doubt' }, foreign(sentence))),
  facts(known), list('Also checked', checked), list('Not proven', limits), details,
];
