// The outcome of a proof of SQL rows.
import { checkRows } from '../../verifier/evidence/rows.js';
import { growing } from '../lib/page.js';
import { foreign, h, quiet } from '../lib/show.js';
import { describe } from './proof.js';

/** @import { Trust } from '../../verifier/evidence/trust.js' */
/** @import { Outcome } from './result.js' */

/** @type {(raw: string, trust: Trust) => () => Promise<Outcome>} */
export function openRows(raw, trust) {
  const finish = checkRows(raw, trust);
  return async () => {
    const { result, ordered } = await finish();
    const [outcome, view] = [await describe(result, trust), h('div', {})];
    await growing(view, 'Rows', result.columns.map(foreign), result.rows.map((cells) => cells.map((cell) => (cell === null ? quiet('NULL') : foreign(cell)))).values(), 100);
    if (ordered) outcome.limits.push('The order of versions, which is the log\'s own claim.');
    return { ...outcome, facts: { ...outcome.facts, Subject: null }, details: [h('h2', {}, 'Rows'), view, outcome.details] };
  };
}
