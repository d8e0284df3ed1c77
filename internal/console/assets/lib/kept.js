// The part of the Key page that says how long a value is kept, and why.
import { facts, foreign, h, link, recordLink, roundUp, time, word } from './show.js';

/** @typedef {{ kind: string, seq: string, text: string }} Rule */
/** @typedef {{ seq: string, class: string, pseudonym?: string, kept?: boolean, until?: string, expires?: string, erased?: object, lost?: { seq: string }, rules?: Rule[], state?: string, cause?: string }} Kept */

/** @param {Rule[]} rules */
const ruleList = (rules) => rules.length > 0 && rules.map((rule) => h('div', {}, foreign(rule.text.replace(/ \(record \d+\)$/, '')), ' (record ', recordLink(Number(rule.seq)), ')'));

/** @param {Kept} said @param {Rule[]} holds @param {Rule[]} periods */
function status(said, holds, periods) {
  if (said.erased) return 'Erased';
  if (said.state === 'missing') return 'Missing: the value is gone, and no record accounts for that';
  if (said.lost) return 'Lost: the value cannot be read';
  if (!said.kept) return 'No rule forbids erasing it';
  if (periods.length > 0 && !said.until) return 'Kept, with no end date yet';
  const until = said.until && Date.parse(said.until) > Date.now() && time(roundUp(said.until));
  if (holds.length > 0) return ['Kept until its holds are released', until && [', and at least until ', until]];
  return ['Kept until ', time(roundUp(said.until))];
}

/**
 * Shows what the server says about one version today.
 * @param {Kept | undefined} said
 */
export function keptView(said) {
  if (!said) return null;
  const [holds, periods] = [true, false].map((held) => (said.rules ?? []).filter((rule) => (rule.kind === 'hold') === held));
  return [
    h('h2', {}, 'Retention ', word()),
    facts({
      Status: status(said, holds, periods),
      [said.state === 'missing' ? 'Cause' : 'Not checked']: said.cause && foreign(said.cause),
      Stored: said.state === 'evicted' && 'only in the archive',
      'Data key': said.lost && ['written off by record ', recordLink(Number(said.lost.seq))],
      'Upper limit': !said.erased && said.expires && ['due for destruction from ', time(roundUp(said.expires))],
      Class: foreign(said.class),
      'Legal holds': !said.erased && (ruleList(holds) || 'none'),
    }),
    h('details', {}, h('summary', {}, 'Rules in detail'),
      facts({ Periods: ruleList(periods), 'Data subject': said.pseudonym && ['pseudonym ', foreign(said.pseudonym)] }),
      h('p', { class: 'quiet' }, 'The ', link('retention', {}, 'Retention'), ' page has the classes and holds with proofs.')),
  ];
}
