// Reads the keys of SQL (docs/format.md §19.1 and §19.2). The verifier only writes them.
import { spell } from '../../verifier/table.js';
import { rawOf } from '../../verifier/bytes.js';

/** @typedef {{ name: string, type: string }} Column */

/** @param {string} digits */
const nines = (digits) => digits.replace(/\d/g, (d) => String(9 - Number(d)));

/** @param {string} part */
const integer = (part) => (/^[A-Z]/.test(part) ? `-${nines(part.slice(1))}` : part.slice(1));

/** @param {string} part */
export const keyText = (part) => part.slice(1).replace(/!(.)/gs, (_, c) => String.fromCharCode(c.charCodeAt(0) - 0x40));

/** @param {string} part */
function decimal(part) {
  const [, sign, exponent, stored] = /^([pn])([a-dW-Z]\d+)\.(\d+)~?$/.exec(part) ?? [];
  if (!sign) return ['-Infinity', 'Infinity', 'NaN'][['m', 'q', 'r'].indexOf(part)] ?? '0';
  const [digits, point] = sign === 'n' ? [nines(stored), -Number(integer(exponent))] : [stored, Number(integer(exponent))];
  const whole = point > 0 ? digits.slice(0, point).padEnd(point, '0') : '0';
  const fraction = point > 0 ? digits.slice(point) : '0'.repeat(-point) + digits;
  return `${sign === 'n' ? '-' : ''}${whole}${fraction && `.${fraction}`}`;
}

/** @param {string} part @param {boolean} single */
function float(part, single) {
  if (!/^[0-9a-f]{16}$/.test(part)) return '';
  const bits = BigInt(`0x${part}`);
  const [n] = new Float64Array(BigUint64Array.of(bits >> 63n ? bits ^ (1n << 63n) : ~bits).buffer);
  const shortest = [1, 2, 3, 4, 5, 6, 7, 8, 9].map((digits) => Number(n.toPrecision(digits))).find((x) => Math.fround(x) === n);
  return String(single ? (shortest ?? n) : n);
}

/** @param {string} type @param {string} part */
function time(type, part) {
  if (part.endsWith('infinity')) return part;
  const text = part.replace('T', ' ') + (type.includes('with time zone') ? '+00' : '');
  return text.startsWith('.') ? `${nines(text.slice(1, 5))}${text.slice(5)} BC` : text.replace(/^[e-g]/, '');
}

/** @param {string} type @param {string} part */
function unspell(type, part) {
  if (/^(smallint|integer|bigint)$/.test(type)) return integer(part);
  if (type === 'numeric') return decimal(part);
  if (type === 'real' || type === 'double precision') return float(part, type === 'real');
  if (type === 'bytea') return `\\x${part}`;
  if (type === 'date' || type.startsWith('timestamp')) return time(type, part);
  return part.startsWith("'") ? keyText(part) : part;
}

/**
 * A name as SQL writes it.
 * @param {string} name
 */
export const quoteName = (name) => (/^[a-z_][a-z0-9_]*$/.test(name) ? name : `"${name.replaceAll('"', '""')}"`);

/**
 * A value as SQL writes it.
 * @param {Column} column
 * @param {string | null} value
 */
export function literal({ type }, value) {
  if (value === null) return 'NULL';
  return /^(smallint|integer|bigint|numeric(\(.*\))?|real|double precision)$/.test(type) ? value : `'${value.replaceAll("'", "''")}'`;
}

/**
 * The primary key of a row as text, such as id=7, or null if the key does not fit the table.
 * @param {{ columns: Column[], places: number[], stem: string }} table
 * @param {string} key
 */
export function primaryKey({ columns, places, stem }, key) {
  const parts = key.slice(stem.length + 1).split(' ');
  if (!key.startsWith(`${stem} `) || parts.pop() !== '' || parts.length !== Math.max(places.length, 1)) return null;
  if (places.length === 0) return `row ${parts[0]}`;
  const fields = places.map((place, i) => {
    const column = columns[place];
    const type = column.type.replace(/\([^()]*\)/, '');
    const value = unspell(type, parts[i]);
    // The verifier's spelling of the value must give the key again.
    return spell(type, value) === rawOf(parts[i]) ? `${quoteName(column.name)}=${literal(column, value)}` : null;
  });
  return fields.includes(null) ? null : fields.join(', ');
}
