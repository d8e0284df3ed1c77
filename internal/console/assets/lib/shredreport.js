// The server's report of what an erasure destroys, and what it cannot.
import { approveCommand } from './approvers.js';
import { saveButton } from './page.js';
import { placesView } from './places.js';
import { foreign, h, number, quiet, recordLink, size, table, word } from './show.js';

/** @typedef {{ dataKey?: string, class: string, values?: string, bytes?: string, current?: string, keys?: string[], rules?: { text: string }[], seq?: string }} DataKey */
/** @typedef {{ pseudonym?: string, shredded?: DataKey[], blocked?: DataKey[], earlier?: DataKey[], pending?: string[], warnings?: string[], readable?: string, places?: import('./places.js').Place[] }} Report */

/** @param {DataKey[]} keys */
export function countValues(keys = []) {
  const count = keys.reduce((sum, key) => sum + Number(key.values ?? 0), 0);
  return `${number(count)} ${count === 1 ? 'value' : 'values'}`;
}

/** @param {string[]} texts */
const lines = (texts) => texts.map((text) => h('div', {}, foreign(text)));

/** The names of documents, with each stream in place of its batches. @param {string[]} keys */
const namesOf = (keys = []) => [...new Set(keys.map((key) => key.replace(/^events\/([^/]+)\/\d{4}-\d\d-\d\dT\d\d\/.*/s, 'events of the stream $1')))];

/** @param {DataKey[]} keys */
const recordsOf = (keys = []) => [...new Set(keys.map(({ seq }) => Number(seq)))].filter(Boolean);

/**
 * @param {string} title
 * @param {DataKey[] | undefined} keys
 * @param {boolean} kept
 */
function section(title, keys, kept = false) {
  const shown = 10;
  const row = (/** @type {DataKey} */ { rules = [], ...key }) => {
    const names = namesOf(key.keys);
    return [foreign(key.class), number(key.values), size(Number(key.bytes ?? 0)), [lines(names.slice(0, shown)), names.length > shown && 'and more', names.length === 0 && quiet('rows of tables, or other values without a name')], ...(kept ? [lines(rules.map((rule) => rule.text))] : [])];
  };
  return keys?.length && [h('h2', {}, `${title}: ${countValues(keys)} `, word()),
    h('div', { class: 'wrapped stack' }, table(title, ['Class', 'Values', 'Size', 'Newest documents', ...(kept ? ['Kept by'] : [])], keys.map(row)))];
}

/**
 * @param {Report} report
 * @param {string} title of what is, or would be, destroyed
 */
export const reportView = (report, title) => [
  section(title, report.shredded), report.places?.length && placesView(`${title}, by place`, report.places), section('Must be kept', report.blocked, true),
  report.earlier?.length && h('p', {}, 'Data of this person was already erased earlier', recordsOf(report.earlier).map((seq) => [', by record ', recordLink(seq)]), '.'),
  report.pending?.map((text) => h('p', { class: 'problem' }, 'Still to do: ', foreign(text))),
  report.warnings?.map((text) => h('p', { class: 'problem' }, text.includes(approveCommand) ? 'A second person must approve this erasure.' : ['Warning: ', foreign(text)])),
].filter(Boolean);

/** Offers the report of a finished erasure as a text file. It names the person only by their pseudonym. @param {Report} report */
export function reportButton({ pseudonym, shredded = [], earlier = [], blocked = [], pending = [], warnings = [] }) {
  /** @param {string} title @param {DataKey} key */
  const entry = (title, key) => [`${title}: class ${key.class}${key.values ? `, ${countValues([key])}` : ''}`, ...[...namesOf(key.keys), ...(key.rules ?? []).map((rule) => rule.text)].map((text) => `  ${JSON.stringify(text)}`)];
  const text = [
    `Erasure report for the person with the pseudonym ${pseudonym}, in the vault ${document.body.dataset.vault}`,
    `This is the server's report of ${new Date().toISOString()}. The records that it names prove the erasure.`, '',
    ...[...earlier, ...shredded].flatMap((key) => entry(`Erased by record ${key.seq}`, key)), ...blocked.flatMap((key) => entry('Must be kept', key)),
    ...pending.map((it) => `Still to do: ${it}`), ...warnings.map((it) => `Warning: ${it}`), '',
  ];
  return h('p', {}, saveButton('Save the report', 'erasure-report.txt', text.join('\n')));
}
