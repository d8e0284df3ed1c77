// The state of all forms, so that each sends what it shows.
//
// A form that asks a question has fields with names, and takes them from the URL. A form that writes has fields with ids.
// It starts with their defaults, and returns to those after a success.
//
// Typed text is trimmed, unless its field has data-text="exact". With data-text="folder" it also gets its final slash.
import { asFolder } from './names.js';

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Field */

/** @param {HTMLFormElement} form */
const fieldsOf = (form) => /** @type {Field[]} */ ([...form.elements].filter((it) => it.matches('input:not([type=hidden]), select, textarea')));

/** @param {Field} field @returns {field is HTMLInputElement} */
const isBox = (field) => field.type === 'checkbox';

/** @param {Field} field */
function tidy(field) {
  if (field instanceof HTMLSelectElement || !['text', 'search', 'textarea'].includes(field.type) || field.value === field.defaultValue) return;
  const [kind, trimmed] = [field.dataset.text, field.value.trim()];
  if (kind === 'exact' && (trimmed || !field.required)) return;
  field.value = kind === 'folder' ? asFolder(trimmed) : trimmed;
}

/** Sets the rules for all forms and buttons of the page. Call it once. */
export function guardForms() {
  for (const form of document.forms) form.setAttribute('autocomplete', 'off'); // or Back would restore fields, but not what depends on them
  document.addEventListener('submit', (event) => {
    const form = /** @type {HTMLFormElement} */ (event.target);
    fieldsOf(form).forEach(tidy);
    if (form.reportValidity()) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
  // The first click may have finished its work, and put another button under the pointer.
  document.addEventListener('click', (event) => {
    if (event.detail < 2 || !(event.target instanceof Element) || !event.target.closest('button')) return;
    event.preventDefault();
    event.stopPropagation();
  }, { capture: true });
}

/**
 * Shows the URL's question in the form. It fails if a field cannot show its parameter, because the result would answer another question.
 * @param {Record<string, string>} query A folder in it gets its final slash.
 */
export function showQuestion(query) {
  for (const field of [...document.querySelectorAll('main form')].flatMap((form) => fieldsOf(/** @type {HTMLFormElement} */ (form))).filter(({ name }) => name)) {
    const { name } = field;
    if (field.dataset.text === 'folder' && query[name]) query[name] = asFolder(query[name]);
    if (isBox(field)) Object.assign(field, { value: '1', checked: query[name] === '1' });
    else field.value = query[name] ?? '';
    if (field.dataset.text === 'folder') field.setAttribute('value', field.value); // an odd folder from a link stays as it is
    if (query[name]?.trim() && field.value === '') throw new Error(`The URL parameter "${name}" is ${query[name]}, which this form does not take. Fill in the form instead.`);
  }
}

/** Runs the function that derives what a form shows from its fields: now, and after each change or reset. @param {HTMLFormElement} form @param {() => void} derive */
export function deriveFrom(form, derive) {
  for (const type of ['input', 'change']) form.addEventListener(type, derive);
  derive();
}

/** Shows or hides a field with its label. A hidden one is neither required nor sent. @param {Field} field @param {boolean} shown */
export function reveal(field, shown) {
  field.disabled = !shown;
  field.closest('label')?.toggleAttribute('hidden', !shown);
}

/** Returns a form to its defaults. @param {HTMLFormElement} form */
export function resetForm(form) {
  form.reset();
  form.dispatchEvent(new Event('change'));
}

/**
 * What a form shows now, by the ids of its fields. A ticked box is "on". An unticked box and a hidden field are empty.
 * @param {HTMLFormElement} form
 * @returns {Record<string, string>}
 */
export const shownValues = (form) => Object.fromEntries(fieldsOf(form).map((field) => [field.id, field.disabled || (isBox(field) && !field.checked) ? '' : field.value]));
