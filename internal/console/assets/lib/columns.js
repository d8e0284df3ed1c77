// Shows how the columns of a row have changed.
import { codeLines, h } from './show.js';
import { literal } from './sqlkey.js';

/** @typedef {import('./sql.js').ColumnChange} ColumnChange */
/** @typedef {{ table: import('./catalog.js').Table, row: import('./catalog.js').Row }} Side */

/** @param {ColumnChange[]} columns */
export const changeLines = (columns) => columns.map(({ column, before, after }) => {
  /** @param {string} tag @param {string} sign @param {string | undefined} value */
  const line = (tag, sign, value) => value !== undefined && h(tag, {}, codeLines(`${sign}${column} = ${value}`));
  return before === after ? line('div', '', after) : [line('del', '- ', before), line('ins', '+ ', after)];
});

/**
 * The old and new values of a row. Columns are matched by number, so a renamed one is not a change.
 * @param {Side | null} before @param {Side | null} after
 */
export function rowChange(before, after) {
  /** @type {Map<number, ColumnChange>} */
  const columns = new Map();
  const notes = [];
  for (const [when, side] of /** @type {const} */ ([['before', before], ['after', after]])) {
    if (!side) continue;
    const { table, row } = side;
    if ('why' in row) notes.push(h('div', {}, before && after && (when === 'before' ? 'Before: ' : 'After: '), row.why));
    else table.columns.forEach((c, i) => columns.set(c.column, { ...columns.get(c.column), column: c.name, [when]: literal(c, row.values[i]) }));
  }
  return [notes, changeLines([...columns.values()])];
}
