import { $ } from './show.js';

/**
 * The element with an id, checked to be of a class.
 * @template {HTMLElement} T
 * @param {string} id @param {new () => T} kind
 */
export function element(id, kind) {
  const found = $(id);
  if (!(found instanceof kind)) throw new Error(`The page has no element "${id}" of the expected kind. Reload the page.`);
  return found;
}
