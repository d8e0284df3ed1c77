// What the pages that change a vault share: the viewer's rights, the request, and the check of its receipt.
import { ApiError, asciiJSON, ask, change, takeWarnings } from './api.js';
import { resetForm, shownValues } from './forms.js';
import { action } from './page.js';
import { $, fill, foreign, h, recordLink, textOf, word } from './show.js';

/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */
/** @typedef {{ actor: string, roles?: string[], prefix?: string, expires?: string }} Grant */
/** @typedef {Grant & { root: boolean, write: boolean, manage: boolean, groups?: Grant[] }} Rights */

/** The input, list or text area with an id. @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ ($(id));

/** @param {string} id */
export const formOf = (id) => /** @type {HTMLFormElement} */ ($(id));

/**
 * @param {Vault} vault
 * @returns {Promise<Rights>}
 */
export const rightsIn = async (vault) => (await ask('Your rights', null, `/access/${vault.name}/self`)).json();

/**
 * Shows a form and lets it work, or says in its place what the viewer lacks. It does not take a second submission while
 * a write is in progress. Each new attempt removes the previous outcome, even if the browser itself refuses a field.
 * @param {string} id
 * @param {boolean} allowed
 * @param {string} lacking
 * @param {(shown: Record<string, string>) => Promise<unknown>} work Gets the fields as they were at the submission.
 * @param {(shown: Record<string, string>) => boolean} writes A submission that only reads may be overtaken by the next.
 */
export function offer(id, allowed, lacking, work, writes = () => true) {
  const form = formOf(id);
  if (!allowed) form.after(h('p', { class: 'quiet' }, lacking));
  form.hidden = !allowed;
  let [busy, edited] = [false, false];
  form.addEventListener('input', () => (edited = true));
  form.addEventListener('reset', () => (edited = false));
  form.addEventListener('invalid', () => edited && $('done')?.replaceChildren(), { capture: true }); // a second Enter is no new attempt
  form.onsubmit = action(async () => {
    if (busy || form.closest('[hidden]')) return;
    const shown = shownValues(form);
    const exclusive = (busy = writes(shown));
    $('done')?.replaceChildren();
    try {
      await work(shown);
    } catch (error) {
      requestAnimationFrame(() => $('problem')?.scrollIntoView({ block: 'nearest' }));
      throw error;
    } finally {
      if (exclusive) busy = false;
    }
  });
}

/**
 * Calls a method of the retention service that may change the vault.
 * @param {Vault} vault
 * @param {string} method
 * @param {object} message
 */
export const retain = (vault, method, message) => change('POST', `/graven.v1.RetentionService/${method}`, asciiJSON({ vault: vault.name, ...message }));

/**
 * Reports a change as done only if the record that the server names is proven to have an op on the expected fact.
 * @param {Vault} vault
 * @param {number | string} seq
 * @param {'put' | 'delete'} kind
 * @param {(key: string) => boolean} isExpected
 * @param {unknown} text
 */
export async function receipt(vault, seq, kind, isExpected, text) {
  /** @type {{ op: string, space?: string, key?: Uint8Array }[]} */
  const ops = await vault.record(Number(seq)).then((/** @type {{ record: object }} */ { record }) => vault.ops(record)).catch((/** @type {unknown} */ error) => (error instanceof ApiError ? [] : Promise.reject(error)));
  const proven = ops.some((op) => op.op === kind && op.space === '00' && isExpected(textOf(op.key) ?? ''));
  return proven
    ? h('p', { class: 'good' }, text, ' Record ', recordLink(Number(seq)), ' proves it.')
    : h('p', { class: 'doubt' }, text, ' ', word(), ' This browser could not confirm that in record ', recordLink(Number(seq)), '.');
}

/** The server's warnings about the last change, once. */
export const warningViews = () => takeWarnings().map((text) => h('p', { class: 'problem' }, 'Warning: ', foreign(text)));

/** Shows the outcome of a change with the server's warnings, and brings it into view. @param {unknown[]} content */
export function tell(...content) {
  fill($('done'), content, warningViews()).scrollIntoView({ block: 'nearest' });
}

/** Shows a success, and returns its form to the defaults, so that nothing of it goes into the next change. @param {string} id @param {unknown[]} content */
export function finish(id, ...content) {
  resetForm(formOf(id));
  tell(content);
  // The focus would be lost with a form that has gone.
  if (formOf(id).closest('[hidden]')) $('done')?.focus();
}

/** @param {string[]} names */
export const nameList = (names) => names.map((name, i) => [i > 0 && ', ', foreign(name)]);
