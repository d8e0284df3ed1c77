// Pages of a sorted list. A page starts at the key in the URL parameter "from", or ends before the one in "before".
import { query } from './page.js';
import { formatKey, link, parseKey } from './show.js';

/** @returns {{ from?: Uint8Array, to?: Uint8Array, reverse?: boolean }} */
export function pageBounds() {
  if (query.before) return { to: parseKey(query.before), reverse: true };
  return query.from ? { from: parseKey(query.from) } : {};
}

/**
 * The links to the pages around this one.
 * @param {string} page
 * @param {object} kept The other parameters of the links.
 * @param {Uint8Array | undefined} rest Where the list continues in the direction in which it was read.
 */
export function pageLinks(page, kept, rest) {
  const { from, to } = pageBounds();
  const [previous, next] = to ? [rest, to] : [from, rest];
  return [
    previous && [link(page, kept, 'First'), link(page, { ...kept, before: formatKey(previous) }, 'Previous')],
    next && link(page, { ...kept, from: formatKey(next) }, 'Next'),
  ];
}
