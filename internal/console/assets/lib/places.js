// The tables, streams and folders in the server's plan of a destruction.
import { foreign, h, number, table } from './show.js';

/** @typedef {number | string} Count */
/** @typedef {{ kind: string, name?: string, values?: Count, current?: Count, events?: Count, uncounted?: Count }} Place */

/** @param {Place} place */
function where({ kind, name }) {
  if (kind === 'prefix') return name ? foreign(name) : 'outside any folder';
  if (kind === 'companions') return 'reasons and metadata';
  return foreign(name ? `${kind} ${name}` : kind);
}

/** @param {Place} place */
function cells(place) {
  if (!['stream', 'other streams'].includes(place.kind)) return [where(place), number(place.current), '', number(place.values)];
  const events = place.uncounted && !place.events ? 'unknown' : `${place.uncounted ? 'at least ' : ''}${number(place.events)}`;
  return [where(place), '', events, number(place.values)];
}

/** @param {string} label @param {Place[]} places */
export const placesView = (label, places = []) => h('div', { class: 'wrapped stack' }, table(label, ['Where', 'Current rows or values', 'Events', 'All versions'], places.map(cells)));
