// Conditions on columns of dates and times, as a person means them. It uses nothing of a page.

const typedTime = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(:\d\d)?(\.\d{1,6})? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?)?$/;

/** @param {string} type */
export const isDated = (type) => /^(date|timestamp)\b[^[]*$/.test(type);

/** @param {string} value @param {string} type */
const refusal = (value, type) => new Error(`"${value}" is not a date that has only one meaning. Write the year, the month and the day, as in 2026-03-01${type === 'date' ? '' : ' or 2026-03-01 12:00'}.`);

/** Returns a text that a date may contain, and refuses a date that is written in another order than the stored ones. @param {string} value */
export function checkDateText(value) {
  if (/\/|\d\.\d+\.\d|^\d\d?[-.]\d\d?[-.]\d{4}/.test(value.trim())) throw refusal(value, 'date');
  return value.trim();
}

/**
 * SQL that compares a column with a typed value. A date stands for its whole day, in UTC like the table. For equality, a time stands for its minute or second.
 * @param {string} column as SQL @param {string} type @param {string} operator @param {string} typed
 */
export function dateCondition(column, type, operator, typed) {
  const value = typed.trim();
  if (/^-?infinity$/.test(value)) return `${column} ${operator} '${value}'`;
  const [, day, minute, second, fraction = '', zone] = typedTime.exec(value) ?? [];
  const clock = `${day}T${minute ?? '00:00'}${second ?? ':00'}`;
  const hasZone = type.includes('with time zone');
  if (!new Date(`${clock}Z`).toJSON()?.startsWith(clock) || (type === 'date' && minute)) throw refusal(typed, type);
  if (zone && !hasZone) throw new Error(`This column has no time zone. Leave out "${zone}".`);
  if (type === 'date') return `${column} ${operator} '${day}'`;

  /** @param {number} later in seconds */
  const literal = (later) => `'${new Date(Date.parse(`${clock}Z`) + later * 1000).toISOString().slice(0, -5).replace(/^\+0/, '').replace('T', ' ')}${fraction}${hasZone ? (zone ?? 'Z').replace(/Z|UTC/, '+00') : ''}'`;
  const isEquality = ['=', 'IS DISTINCT FROM'].includes(operator);
  if (fraction || (minute && !isEquality)) return `${column} ${operator} ${literal(0)}`;
  const [start, end] = [literal(0), literal(second ? 1 : minute ? 60 : 86_400)];
  const within = `${column} >= ${start} AND ${column} < ${end}`;
  if (isEquality) return operator === '=' ? within : `(${within}) IS NOT TRUE`;
  return `${column} ${operator.startsWith('>') ? '>=' : '<'} ${['>', '<='].includes(operator) ? end : start}`;
}
