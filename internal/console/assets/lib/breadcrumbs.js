import { slash } from './keybytes.js';
import { foreign, formatKey, link } from './show.js';

/**
 * Links to the folders that contain a key or a prefix, from the top down.
 * @param {Uint8Array} key @param {object} kept The other parameters of the links.
 */
export function breadcrumbs(key, kept) {
  const links = [link('keys', kept, 'All documents')];
  for (let start = 0, end; (end = key.indexOf(slash, start) + 1) > 0; start = end) {
    links.push('›', link('keys', { prefix: formatKey(key.subarray(0, end)), ...kept }, foreign(key.subarray(start, end))));
  }
  return links;
}
