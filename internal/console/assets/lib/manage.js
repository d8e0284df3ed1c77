// What the pages that change a vault share: the viewer's rights, the request, and the check of its receipt.
import { ApiError, asciiJSON, ask, change, takeWarnings } from './api.js';
import { action } from './page.js';
import { $, fill, foreign, h, recordLink, textOf, word } from './show.js';

/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */
/** @typedef {{ actor: string, roles?: string[], prefix?: string, expires?: string }} Grant */
/** @typedef {Grant & { root: boolean, write: boolean, manage: boolean, groups?: Grant[] }} Rights */

/** The input, list or text area with an id. @param {string} id */
export const field = (id) => /** @type {HTMLInputElement} */ ($(id));

/**
 * @param {Vault} vault
 * @returns {Promise<Rights>}
 */
export const rightsIn = async (vault) => (await ask('Your rights', null, `/access/${vault.name}/self`)).json();

/**
 * Shows a form and lets it work, or says in its place what the viewer lacks. It does not take a second submission while
 * one is in progress. Each attempt removes the previous outcome, even if the browser itself refuses a field.
 * @param {string} id
 * @param {boolean} allowed
 * @param {string} lacking
 * @param {() => Promise<void>} work
 */
export function offer(id, allowed, lacking, work) {
  const form = /** @type {HTMLFormElement} */ ($(id));
  if (!allowed) form.after(h('p', { class: 'quiet' }, lacking));
  form.hidden = !allowed;
  form.addEventListener('invalid', () => fill($('done')), { capture: true });
  let busy = false;
  form.onsubmit = action(async () => {
    if (busy) return;
    busy = true;
    fill($('done'));
    try {
      await work();
    } catch (error) {
      requestAnimationFrame(() => $('problem')?.scrollIntoView({ block: 'nearest' }));
      throw error;
    } finally {
      busy = false;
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
  const ops = await vault.ops((await vault.record(Number(seq))).record).catch((/** @type {unknown} */ error) => (error instanceof ApiError ? [] : Promise.reject(error)));
  const proven = ops.some((op) => op.op === kind && op.space === '00' && isExpected(textOf(op.key) ?? ''));
  return proven
    ? h('p', { class: 'good' }, text, ' Record ', recordLink(Number(seq)), ' proves it.')
    : h('p', { class: 'doubt' }, text, ' ', word(), ' This browser could not confirm that in record ', recordLink(Number(seq)), '.');
}

/** Shows the outcome of a change with the server's warnings, and brings it into view. @param {unknown[]} content */
export function tell(...content) {
  const warnings = takeWarnings().map((text) => h('p', { class: 'problem' }, 'Warning: ', foreign(text)));
  fill($('done'), content, warnings).scrollIntoView({ block: 'nearest' });
}

/** @param {string[]} names */
export const nameList = (names) => names.map((name, i) => [i > 0 && ', ', foreign(name)]);
