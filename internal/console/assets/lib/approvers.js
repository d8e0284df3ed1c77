// Changes that require a second person's approval (docs/format.md §44.3).
import { refusedFor } from './api.js';
import { factPrefix, readNote } from './facts.js';
import { nameList, tell } from './manage.js';
import { h, link } from './show.js';

/** @typedef {import('./manage.js').Vault} Vault */
/** @typedef {{ kind: string, target: string, to?: string }} Action */

/** It begins the command with which the server's refusal for lack of an approval ends. */
export const approveCommand = 'graven retention approve ';

/**
 * The proven setting.
 * @param {Vault} vault
 * @returns {Promise<{ actions: string[], actors: string[] }>}
 */
export async function approversOf(vault) {
  const fact = await vault.fact(`${factPrefix}approvers`);
  const note = /** @type {{ approvers?: { actions: string[], actors: string[] } }} */ (fact?.live ? readNote(await vault.factValue(fact)) : {});
  return note.approvers ?? { actions: [], actors: [] };
}

/**
 * Makes a change. If it is refused, and its kind requires an approval, the page offers a link for an approver.
 * @param {Vault} vault
 * @param {string} actor the viewer
 * @param {Action} action
 * @param {() => Promise<void>} make
 */
export async function withApproval(vault, actor, action, make) {
  try {
    await make();
  } catch (error) {
    if (!refusedFor(error, 'needs-approval')) throw error;
    const others = (await approversOf(vault)).actors.filter((name) => name !== actor);
    if (others.length === 0) throw new Error('Nothing was changed. You are the only approver, so another administrator must make this change after you have approved it.', { cause: error });
    const request = /** @type {HTMLAnchorElement} */ (link('approvals', action));
    request.append(request.href);
    tell(h('div', { class: 'doubt' },
      h('p', {}, 'Nothing was changed, because a second person must approve this first. Send this link to ', others.length > 1 && 'one of ', nameList(others), ', and repeat the change afterwards.'),
      h('p', {}, request)));
  }
}
