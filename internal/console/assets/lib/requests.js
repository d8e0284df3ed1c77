// Reads a request for an approval, and says what it would allow.
import { ask } from './api.js';
import { approveCommand } from './approvers.js';
import { listed } from './factlist.js';
import { cut, factPrefix, scopeText } from './facts.js';
import { placesView } from './places.js';
import { foreign, h, pre, table, textOf, word } from './show.js';

/** @typedef {import('./approvers.js').Action} Action */

/**
 * The action in the command with which a refusal ends. Its words are quoted as for a POSIX shell.
 * @param {string} message
 * @returns {Action}
 */
export function actionIn(message) {
  const words = (message.split(approveCommand)[1] ?? '').match(/(?:'[^']*'|\\'|[^\s'])+/g) ?? [];
  const [kind, target, to] = words.map((word) => word.replace(/'([^']*)'|\\(')/g, '$1$2'));
  if (!['release', 'override', 'shred'].includes(kind) || !target) throw new Error('This text has no request. Paste the whole message, including the part that begins with "graven retention approve".');
  return { kind, target, ...(kind === 'override' && to?.startsWith('{') && { to }) };
}

/** It begins the target of a weaker default retention, which ends with MODE/PERIOD or "none". */
const defaultTarget = 'lock/default:';

/** An action in a few words. @param {Action} action */
export function summary({ kind, target }) {
  const [fact, rest] = cut(target, '/');
  if (kind === 'shred' && fact === 'destroy') return `Destroy ${scopeText(cut(rest, '/')[1])}, even within a period in governance mode`;
  if (kind === 'shred') return { vault: 'Remove the entire vault, once it is closed', 'lost-keys': 'Write off the data keys that are lost' }[target] ?? `Erase the person with pseudonym ${rest}`;
  if (target.startsWith(defaultTarget)) return `Weaken the default retention of new objects to: ${target.slice(defaultTarget.length).replace('/', ' mode for ')}`;
  if (fact === 'event') return `Start the periods of ${scopeText(rest)}`;
  if (kind !== 'release' || fact !== 'hold') return `Weaken the rule ${target}`;
  const [matter, scope] = cut(rest, '/');
  return scope ? `Release hold ${matter} on ${scopeText(scope)}` : `Release all holds of matter ${matter}`;
}

/** @param {string} text JSON, or anything else */
function readable(text) {
  try {
    return pre(JSON.stringify(JSON.parse(text), null, 2));
  } catch {
    return pre(text);
  }
}

/**
 * What an action would change, from proven facts. The data of a person is not among those.
 * @param {import('./manage.js').Vault} vault
 * @param {Action} action
 */
export async function explain(vault, action) {
  const title = h('p', {}, h('strong', {}, foreign(summary(action))));
  if (action.kind === 'shred' || action.target.startsWith(defaultTarget) || action.target.startsWith('event/')) return [title];
  if (action.kind === 'override') {
    const fact = await vault.fact(factPrefix + action.target);
    return [title, h('div', { class: 'halves' },
      h('div', {}, 'Now', fact?.live ? readable(textOf(await vault.factValue(fact)) ?? '') : pre('There is no such rule.')),
      h('div', {}, 'After the change', action.to ? readable(action.to) : pre('The rule is removed.')))];
  }
  const rows = [];
  for await (const { name, note } of listed(vault, 'hold', await vault.facts(`${factPrefix}hold/`))) {
    const [matter, scope] = cut(name, '/');
    if ([name, matter].some((held) => action.target === `hold/${held}`)) rows.push([foreign(matter), foreign(scopeText(scope)), foreign(note.reason ?? '')]);
  }
  if (rows.length === 0) throw new Error('The hold in this request is not in force.');
  return [title, table('Holds that would end', ['Matter', 'Covers', 'Reason for the hold'], rows)];
}

const outcomes = {
  due: 'Due for destruction at once',
  later: 'Due sooner than before, but not at once',
  unkept: 'Past its period, but not due because it is in clear text',
  deleted: 'Deleted by the next disposal',
};

/**
 * The existing data that an override or a release would make due, as the server counts it.
 * @param {import('./manage.js').Vault} vault
 * @param {Action} action
 */
export async function effectView(vault, action) {
  if (action.kind === 'shred') return null;
  try {
    const query = new URLSearchParams({ kind: action.kind, target: action.target, ...(action.to ? { value: action.to } : {}) });
    const answer = await ask('What the change makes due', null, `/retention/${vault.name}/effect?${query}`);
    const effect = await answer.json();
    const parts = Object.entries(outcomes).filter(([name]) => effect[name]).flatMap(([name, title]) => [h('h2', {}, `${title} `, word()), placesView(title, effect[name])]);
    return parts.length > 0 ? parts : h('p', {}, 'This change makes no existing data due. ', word());
  } catch (error) {
    return h('p', { class: 'problem' }, 'The data that this change makes due was not counted. ', foreign(/** @type {Error} */ (error).message));
  }
}
