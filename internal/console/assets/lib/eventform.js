// The form of the page of events, and the query that it stands for.
import { FullSearch } from '../../verifier/eventterms.js';
import { query } from './page.js';
import { $, h, recordTime } from './show.js';

/** @import { Query } from '../../verifier/events.js' */

const parameters = new URLSearchParams(location.search);

/**
 * Returns what a field of the form and its alternatives ask for.
 * @param {string} name
 */
const termsOf = (name) => [query[name], ...parameters.getAll(`${name}-or`)].filter(Boolean);

/**
 * Adds the field for an alternative before the button that offers one.
 * @param {HTMLElement} button
 * @param {string} value
 */
function addAlternative(button, value) {
  const input = h('input', { name: `${button.dataset.or}-or`, size: 16, value, ...(button.dataset.or === 'text' && { 'data-text': 'exact' }) });
  button.before(h('label', {}, button.dataset.label, input));
  return input;
}

/** Completes the form with what only a script can fill in. */
export function prepareForm() {
  const form = /** @type {HTMLFormElement} */ ($('form'));
  for (const button of /** @type {NodeListOf<HTMLElement>} */ (form.querySelectorAll('[data-or]'))) {
    for (const value of parameters.getAll(`${button.dataset.or}-or`).filter(Boolean)) addAlternative(button, value);
    button.onclick = () => addAlternative(button, '').focus();
  }
  form.order.value = query.stream && query.order !== 'newest' ? '' : 'newest'; // a link without an order means the oldest first
  for (const name of query.all ? ['from', 'before'] : []) form[name].value = '';
}

/** @returns {Query} */
export function queryOfForm() {
  const [conditions, texts] = [['where', 'and'].map(termsOf), [termsOf('text')]];
  const single = (/** @type {string[][]} */ groups) => groups.filter((group) => group.length === 1).flat();
  const several = (/** @type {string[][]} */ groups) => (groups.some((group) => group.length > 1) ? groups.filter((group) => group.length > 1) : undefined);
  const [from, before] = [query.from, query.before].map((text) => (text && !query.all ? recordTime(text) : undefined));
  const asked = { stream: query.stream, from, before, where: single(conditions), text: single(texts), any: several(conditions), anyText: several(texts) };
  try {
    new FullSearch({ ...asked, from: undefined, before: undefined });
    if (from && before && from >= before) throw new Error('it ends before it begins');
  } catch (error) { // a mistake in the form is no alarm
    throw new Error(`The search cannot be made: ${/** @type {Error} */ (error).message}.`, { cause: error });
  }
  return asked;
}

/**
 * Returns a link to this search with other parameters. An empty one is left out.
 * @param {Record<string, string>} changes
 * @param {string} text
 */
export function linkToSame(changes, text) {
  const changed = new URLSearchParams(parameters);
  for (const [name, value] of Object.entries(changes)) changed.set(name, value);
  return h('a', { href: `events?${new URLSearchParams([...changed].filter(([, value]) => value !== ''))}` }, text);
}
