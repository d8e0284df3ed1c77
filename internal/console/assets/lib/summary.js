// The top of a vault's card on the overview: what it holds, and what has happened lately. All of it is proven.
import { Activity } from './activity.js';
import { ApiError } from './api.js';
import { Tally, othersIn } from './counts.js';
import { factPrefix } from './facts.js';
import { rightsIn } from './manage.js';
import { ownPrefix } from './refusal.js';
import { fill, foreign, formatKey, h, link, number, time, utc, utf8 } from './show.js';
import { Snapshot } from './snapshot.js';

/** @typedef {import('./snapshot.js').Vault} Vault */

const searchedRecords = 40;
const shownChanges = 5;

/** Leaves out what the server refuses, as it does for a narrow role. @template T @param {Promise<T>} promise */
const optional = (promise) => promise.catch((error) => (error instanceof ApiError ? null : Promise.reject(error)));

/** @param {Vault} vault */
async function lastErasure(vault) {
  const facts = await Promise.all(['erasure', 'disposal'].map((name) => vault.fact(factPrefix + name)));
  const seq = Math.max(...facts.map((fact) => fact?.seq ?? 0));
  return seq > 0 ? utc((await vault.record(seq)).record.time).slice(0, 10) : 'None';
}

/** @param {Vault} vault @param {string} page @param {string} label @param {string | null} figure */
const tile = (vault, page, label, figure, query = {}) => figure && link(page, { vault: vault.name, ...query }, h('span', {}, label), ' ', h('strong', {}, figure));

/** Counts as the page of a folder does: the whole vault, or the viewer's own folder. @param {Vault} vault @param {boolean} mayReadLog */
async function documentsTile(vault, mayReadLog) {
  const prefix = utf8(mayReadLog ? '' : ownPrefix(await rightsIn(vault)));
  const snapshot = await Snapshot.open(vault, undefined, prefix);
  const [total, others] = await Promise.all([snapshot.count({ prefix }), othersIn(snapshot, prefix)]);
  const { label, count } = new Tally(others ?? []).addFolder(prefix, total ?? 0).headline;
  return tile(vault, 'keys', prefix.length > 0 ? `${label} that you may see` : label, number(count), { prefix: formatKey(prefix) });
}

/** @param {Vault} vault @param {boolean} mayReadLog */
async function tiles(vault, mayReadLog) {
  const all = await Promise.all([
    documentsTile(vault, mayReadLog),
    vault.countFacts(`${factPrefix}hold/`).then((count) => tile(vault, 'holds', 'Legal holds', number(count))),
    lastErasure(vault).then((day) => tile(vault, 'erase', 'Last erasure', day, { days: 'all' })),
  ].map(optional));
  return all.some(Boolean) ? h('div', { class: 'tiles' }, all) : h('p', { class: 'quiet' }, 'Your access includes no proofs of these figures, so there is no summary.');
}

/** @param {Vault} vault */
async function recent(vault) {
  const activity = new Activity(vault);
  const items = [];
  for (const record of (await vault.records(Math.max(0, vault.size - searchedRecords), vault.size)).reverse()) {
    const { routine, text } = await activity.describe(record);
    if (routine) continue;
    const sentence = link('record', { vault: vault.name, seq: record.seq }, foreign(text));
    activity.readOnSight(record, sentence, async (thorough) => fill(sentence, foreign((await thorough.describe(record)).text)));
    items.push(h('li', {}, sentence, ' ', time(record.time)));
    if (items.length === shownChanges) break;
  }
  return h('div', { class: 'recent' },
    h('div', { class: 'between' }, h('h3', {}, 'Recent activity'), link('log', { vault: vault.name }, 'All activity')),
    items.length > 0 ? h('ul', {}, items) : h('p', { class: 'quiet' }, 'The newest records are only the server\'s bookkeeping.'));
}

/** A read ledger has no documents, and reading it would add to it. @param {Vault} vault @param {boolean} mayReadLog */
export const summaryOf = (vault, mayReadLog) => Promise.all(vault.name.endsWith('.reads') ? [] : [tiles(vault, mayReadLog), mayReadLog && optional(recent(vault))]);
