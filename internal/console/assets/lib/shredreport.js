// The server's report of what an erasure destroys, and what it cannot.
import { approveCommand } from './approvers.js';
import { placesView } from './places.js';
import { foreign, h, number, quiet, size, table, word } from './show.js';

/** @typedef {{ class: string, values?: string, bytes?: string, current?: string, keys?: string[], rules?: { text: string }[], seq?: string }} DataKey */
/** @typedef {{ pseudonym?: string, shredded?: DataKey[], blocked?: DataKey[], earlier?: DataKey[], pending?: string[], warnings?: string[], readable?: string, places?: import('./places.js').Place[] }} Report */

/** @param {DataKey[]} keys */
export function countValues(keys = []) {
  const count = keys.reduce((sum, key) => sum + Number(key.values ?? 0), 0);
  return `${number(count)} ${count === 1 ? 'value' : 'values'}`;
}

/** @param {string[]} texts */
const lines = (texts) => texts.map((text) => h('div', {}, foreign(text)));

/**
 * @param {string} title
 * @param {DataKey[] | undefined} keys
 * @param {boolean} kept
 */
function section(title, keys, kept = false) {
  const shown = 10;
  const row = (/** @type {DataKey} */ { keys: names = [], rules = [], ...key }) => [
    foreign(key.class), number(key.values), size(Number(key.bytes ?? 0)), [lines(names.slice(0, shown)), names.length > shown && 'and more', names.length === 0 && quiet('rows of tables, or other values without a name')], ...(kept ? [lines(rules.map((rule) => rule.text))] : []),
  ];
  return keys?.length && [h('h2', {}, `${title}: ${countValues(keys)} `, word()),
    h('div', { class: 'wrapped' }, table(title, ['Class', 'Values', 'Size', 'Newest documents', ...(kept ? ['Kept by'] : [])], keys.map(row)))];
}

/**
 * @param {Report} report
 * @param {string} title of what is, or would be, destroyed
 */
export const reportView = (report, title) => [
  section(title, report.shredded), report.places?.length && placesView(`${title}, by place`, report.places), section('Must be kept', report.blocked, true),
  report.earlier?.length && h('p', {}, 'Data of this person was already erased earlier.'),
  report.pending?.map((text) => h('p', { class: 'problem' }, 'Still to do: ', foreign(text))),
  report.warnings?.map((text) => h('p', { class: 'problem' }, text.includes(approveCommand) ? 'A second person must approve this erasure.' : ['Warning: ', foreign(text)])),
].filter(Boolean);
