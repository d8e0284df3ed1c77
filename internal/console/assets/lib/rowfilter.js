// Filters and sorts a table. The URL has the choice, this module writes the SQL, and the server runs it without a proof.
import { formatName, parseName, quoted, sqlName } from './catalog.js';
import { checkDateText, dateCondition, isDated } from './datefilter.js';
import { element } from './element.js';
import { action, query } from './page.js';
import { $, fill, foreign, h, link } from './show.js';
import { readOnly } from './sqlbox.js';

/** @typedef {import('./catalog.js').Table} Table */
/** @typedef {import('./catalog.js').Column} Column */
/** @typedef {[column: string, test: string, value: string]} Condition */
/** @typedef {{ conditions: Condition[], sort?: string, descending: boolean }} Choice */

/** @param {string} text */
const literal = (text) => `'${text.replaceAll("'", "''")}'`;

/** A column's text as it is stored. A cast would spell some types differently. @param {Column} column */
const textOfColumn = ({ name }) => `concat(t.${quoted(name)})`;

/** What a column is compared and sorted by. Some types have no order. @param {Column} column */
const comparable = (column) => (/^(json|xml)\b/.test(column.type) ? textOfColumn(column) : `t.${quoted(column.name)}`);

/** A regular expression for a text in any case. SQL folds only ASCII letters. @param {string} text */
const anyCase = (text) => Array.from(text, (c) => {
  const cases = new Set([c, c.toLowerCase(), c.toUpperCase()].filter((other) => Array.from(other).length === 1));
  return cases.size > 1 ? `[${[...cases].join('')}]` : c.replace(/[\\^$.*+?()[\]{}|]/, '\\$&');
}).join('');

/** @param {string} operator @returns {(column: Column, value: string) => string} */
const compared = (operator) => (column, value) => (isDated(column.type) ? dateCondition(comparable(column), column.type, operator, value) : `${comparable(column)} ${operator} ${literal(value)}`);

/** The text of a boolean is "t" or "f", which "true" and "yes" would miss. @param {Column} column @param {string} value */
const contains = (column, value) => (/^bool(ean)?$/.test(column.type) ? compared('=')(column, value) : `${textOfColumn(column)} ~ ${literal(anyCase(isDated(column.type) ? checkDateText(value) : value))}`);

/** @type {Map<string, (column: Column, value: string) => string>} */
const tests = new Map([
  ['contains', contains],
  ['is', compared('=')],
  ['is not', compared('IS DISTINCT FROM')],
  ['is at least', compared('>=')],
  ['is at most', compared('<=')],
  ['is more than', compared('>')],
  ['is less than', compared('<')],
  ['is empty', (column) => `${textOfColumn(column)} = ''`],
  ['is not empty', (column) => `${textOfColumn(column)} <> ''`],
]);

/** @param {string} test */
const takesValue = (test) => !test.endsWith('empty');

/** The choice in the URL. @returns {Choice} */
export function readChoice() {
  /** @param {unknown} c */
  const isCondition = (c) => Array.isArray(c) && c.length === 3 && c.every((part) => typeof part === 'string') && tests.has(c[1]);
  let conditions;
  try {
    conditions = JSON.parse(query.filter || '[]');
  } catch {
    // It is refused below.
  }
  if (!Array.isArray(conditions) || !conditions.every(isCondition)) throw new Error('The filter in the URL is malformed. Choose the table again on the Tables page.');
  return { conditions, sort: parseName(query.sort), descending: query.order === 'desc' };
}

/** @param {Choice} choice */
export const isChosen = ({ conditions, sort }) => conditions.length > 0 || sort !== undefined;

/** The URL parameters of a choice. @param {Table} table @param {Choice} choice @param {number | undefined} at */
export const choiceParameters = (table, { conditions, sort, descending }, at) => ({
  table: formatName(table.name), filter: conditions.length > 0 ? JSON.stringify(conditions) : '', sort: sort && formatName(sort), order: sort && descending ? 'desc' : '', at,
});

/** The rows of a table that a choice selects, as of one record. */
export class Selection {
  #vault;
  #columns;
  #from;
  #order;

  /** @param {import('./snapshot.js').Snapshot} snapshot @param {import('./catalog.js').Catalog} catalog @param {Table} table @param {Choice} choice */
  constructor({ vault, at }, catalog, table, { conditions, sort, descending }) {
    /** @param {string} name */
    const column = (name) => {
      const found = table.columns.find((c) => c.name === name);
      if (!found) throw new Error(`The table has no column "${name}" as of record ${at}.`);
      return found;
    };
    const where = conditions.map(([name, test, value]) => tests.get(test)?.(column(name), value)).join(' AND ');
    // Pages fit together only if the order is total.
    const ingested = table.columns.some((c) => c.comment?.startsWith('graven:differs=')); // SQL refuses to sort by such a column
    const ties = ingested ? ['t.graven_key'] : table.places.length > 0 ? table.places.map((i) => comparable(table.columns[i])) : table.columns.flatMap((c) => [textOfColumn(c), `t.${quoted(c.name)} IS NULL`]);
    this.#vault = vault;
    this.#columns = table.columns.map((c) => `CASE WHEN t.${quoted(c.name)} IS NOT NULL THEN ${textOfColumn(c)} END`).join(', ');
    this.#from = `FROM ${sqlName(catalog, table.name, 'public')} AS t AS OF SYSTEM TIME ${at}${where && ` WHERE ${where}`}`;
    this.#order = [sort === undefined ? [] : `${comparable(column(sort))} ${descending ? 'DESC' : 'ASC'} NULLS LAST`, ties].flat().join(', ');
  }

  async count() { return Number(JSON.stringify((await readOnly(this.#vault, `SELECT count(*) ${this.#from}`)).rows[0][0])); }

  /** Some rows, and the server's notices about erased ones. @param {number} offset @param {number} limit */
  async rows(offset, limit) {
    const { rows, erased = [] } = await readOnly(this.#vault, `SELECT ${this.#columns} ${this.#from} ORDER BY ${this.#order} LIMIT ${limit} OFFSET ${offset}`);
    return { rows: rows.map((row) => row.map((value) => (value === null ? null : String(value)))), erased };
  }
}

/** A column's name, as a link that sorts by it, or reverses the order. @param {Table} table @param {Column} column @param {Choice} choice @param {number | undefined} at */
export function sortLink(table, { name }, choice, at) {
  const sorted = choice.sort === name;
  const to = link('tables', choiceParameters(table, { ...choice, sort: name, descending: sorted && !choice.descending }, at), foreign(name));
  to.title = 'Sort by this column';
  return [to, sorted && h('span', { role: 'img', 'aria-label': choice.descending ? 'sorted descending' : 'sorted ascending' }, choice.descending ? ' ▼' : ' ▲')];
}

/** Shows the conditions in force, and the form that adds one. @param {Table | undefined} table @param {Choice} choice @param {number | undefined} at */
export function offerFilter(table, choice, at) {
  const [form, value] = [element('filter', HTMLFormElement), element('filter-value', HTMLInputElement)];
  const [column, test] = [element('filter-column', HTMLSelectElement), element('filter-test', HTMLSelectElement)];
  form.hidden = !table?.columns.length;
  fill($('conditions'));
  if (!table) return;
  /** @param {Condition[]} conditions @param {string} text */
  const withConditions = (conditions, text) => link('tables', choiceParameters(table, { ...choice, conditions }, at), text);
  fill(column, table.columns.map(({ name }) => h('option', {}, foreign(name).textContent)));
  fill(test, [...tests.keys()].map((name) => h('option', {}, name)));
  value.disabled = false;
  test.onchange = () => (value.disabled = !takesValue(test.value));
  form.onsubmit = action(() => withConditions([...choice.conditions, [table.columns[column.selectedIndex].name, test.value, value.disabled ? '' : value.value]], '').click());
  fill($('conditions'),
    choice.conditions.map(([name, how, what], i) => h('span', { class: 'chip' }, foreign(name), ` ${how} `, takesValue(how) && h('strong', {}, foreign(what)), ' ', withConditions(choice.conditions.toSpliced(i, 1), 'Remove'))),
    isChosen(choice) && link('tables', { table: formatName(table.name), at }, 'Show all rows, verified'));
}
