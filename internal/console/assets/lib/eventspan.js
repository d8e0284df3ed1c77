// Which part of a stream a search covers, and links to the rest.
import { rawOf } from '../../verifier/bytes.js';
import { hourKeys, nanosOf, spellTime } from '../../verifier/eventbatch.js';
import { ALL_TIMES } from '../../verifier/eventspans.js';
import { linkToSame } from './eventform.js';
import { query } from './page.js';
import { foreign, h, link, utc } from './show.js';

/** @import { Query, Search } from '../../verifier/events.js' */
/** @typedef {{ first: string, last: string }} Span the keys of a stream's oldest and newest batches, raw */

/**
 * Returns the start of a batch's hour in milliseconds, or 0 if its key names none. A search reports such a key.
 * @param {string} key
 */
const hourOf = (key) => Math.max(0, Date.parse(`${key.split('/')[2]}:00:00Z`) || 0);

/** @param {number} ms */
const formTime = (ms) => new Date(ms).toISOString().slice(0, 19);

/**
 * Returns the proven ends of a stream, or null if it has no batch.
 * @param {import('./snapshot.js').Vault} vault
 * @param {string} stream
 * @param {number} at
 * @returns {Promise<Span | null>}
 */
export async function spanOf(vault, stream, at) {
  const prefix = `events/${stream}/`;
  const keys = { prefix, ...hourKeys(prefix, ALL_TIMES) };
  const [first, last] = await Promise.all([false, true].map(async (reverse) => (await vault.list({ ...keys, limit: 1, reverse, at })).entries[0]));
  return first && last ? { first: rawOf(first.key), last: rawOf(last.key) } : null;
}

/**
 * Returns a query whose matches include those that a search for the newest has found down to an hour.
 * @param {Query} asked
 * @param {string} hour such as 2027-03-01T14
 * @returns {Query}
 */
export function downTo(asked, hour) {
  const from = spellTime(nanosOf(`${hour}:00:00`));
  return from > (asked.from ?? '') && !(asked.before && from >= asked.before) ? { ...asked, from } : asked;
}

/** @param {Query} asked */
export function describeDates({ from, before }) {
  if (!from && !before) return 'The whole stream was searched.';
  return `The search covers the events ${[from && `from ${utc(from)} on`, before && `before ${utc(before)}`].filter(Boolean).join(' and ')}.`;
}

/**
 * Says that the stream has events outside the hours of a search, and offers them. Returns false if it has none.
 * @param {Search} search
 * @param {Span} span
 */
export function unsearchedView({ keys }, span) {
  const [earlier, later] = [span.first < keys.from, span.last >= keys.to];
  const start = formTime(hourOf(span.first));
  /** A search without dates is the faster one. */
  const widened = (/** @type {string | undefined} */ otherBound, /** @type {Record<string, string>} */ dates) => (otherBound ? dates : { from: '', before: '', all: '1' });
  return (earlier || later) && h('p', { class: 'doubt', id: 'unsearched' },
    earlier && [`Earlier events exist. The first is filed under ${utc(hourOf(span.first))}. `, linkToSame(widened(query.before, { from: start }), 'Search the earlier events too'), '. '],
    later && [`Later events exist. The last is filed under ${utc(hourOf(span.last))}. `, linkToSame(widened(query.from, { before: '' }), 'Search the later events too'), '.']);
}

/**
 * @param {string} stream
 * @param {boolean} listed the server names it among the streams
 */
export const absentStream = (stream, listed) => h('p', { class: 'doubt', id: 'absent', role: 'status' },
  'The stream ', foreign(stream), listed ? ' has no events yet' : ' does not exist, or has no events yet', ', so nothing was searched. ', link('events', {}, 'List the streams'), '.');
