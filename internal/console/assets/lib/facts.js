// Reads the keys and values of retention facts (docs/format.md §26), and says what they mean.
import { textOf } from './show.js';

export const factPrefix = 'retention/';

/**
 * Splits a text at the first separator.
 * @param {string} text
 * @param {string} separator
 */
export function cut(text, separator) {
  const at = text.indexOf(separator);
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

/**
 * @param {string} scope as the key of a fact has it
 * @returns {string}
 */
export function scopeText(scope) {
  const [kind, value] = cut(scope, ':');
  if (kind === 'dates') {
    const [from, rest] = cut(value, '/');
    const [before, inner] = cut(rest, '/');
    return `${scopeText(inner)}, written ${[from && `from ${from}`, before && `before ${before}`].filter(Boolean).join(' and ')}`;
  }
  if (kind === 'pseudonym') return `the data subject with pseudonym ${value}`;
  return scope === 'prefix:' ? 'the whole vault' : `${kind} ${JSON.stringify(value)}`;
}

const units = new Map([['y', 'year'], ['mo', 'month'], ['d', 'day'], ['h', 'hour'], ['m', 'minute'], ['s', 'second']]);

/** @param {string} period such as 1y6mo */
export const periodText = (period) => period.replace(/(\d+)(mo|[ydhms])/g, (_, n, unit) => `${n} ${units.get(unit)}${n === '1' ? '' : 's'} `).trim();

/**
 * The value of a fact. One that the log has signed but that is malformed is no lie of the server, and is read as empty.
 * @param {Uint8Array} bytes
 * @returns {{ reason?: string, class?: { keep?: string, mode?: string, fromEvent?: boolean, fromOwnDate?: boolean, freeExpired?: boolean, encrypt?: boolean, closed?: boolean, officers?: string[], pruneAfter?: string, deleteAfter?: string } }}
 */
export function readNote(bytes) {
  try {
    return JSON.parse(textOf(bytes) ?? '') ?? {};
  } catch {
    return {};
  }
}
