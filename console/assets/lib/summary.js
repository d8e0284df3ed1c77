// The top of a vault's card on the overview: what it holds, and what has happened lately. All of it is proven.
import { Activity } from './activity.js';
import { ApiError } from './api.js';
import { factPrefix } from './facts.js';
import { foreign, h, link, number, time, utc } from './show.js';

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

/** @param {Vault} vault */
async function tiles(vault) {
  /** @param {{ count: number }} proven */
  const counted = ({ count }) => number(count);
  /** @param {string} page @param {string} label @param {Promise<string>} pending */
  const tile = async (page, label, pending, query = {}) => {
    const figure = await optional(pending);
    return figure && link(page, { vault: vault.name, ...query }, h('span', {}, label), ' ', h('strong', {}, figure));
  };
  const [documents, ...others] = await Promise.all([
    tile('keys', 'Documents', vault.count(new Uint8Array()).then(counted)),
    tile('holds', 'Legal holds', vault.countFacts(`${factPrefix}hold/`).then(number)),
    tile('erase', 'Last erasure', lastErasure(vault), { days: 'all' }),
  ]);
  return h('div', {}, h('div', { class: 'tiles' }, documents, others),
    documents && h('p', { class: 'quiet' }, 'The number of documents includes any that were erased, and counts each batch of events as one.'));
}

/** @param {Vault} vault */
async function recent(vault) {
  const activity = new Activity(vault);
  const items = [];
  for (const record of (await vault.records(Math.max(0, vault.size - searchedRecords), vault.size)).reverse()) {
    const { routine, text } = await activity.describe(record);
    if (!routine) items.push(h('li', {}, link('record', { vault: vault.name, seq: record.seq }, foreign(text)), ' ', time(record.time)));
    if (items.length === shownChanges) break;
  }
  return h('div', { class: 'recent' },
    h('div', { class: 'between' }, h('h3', {}, 'Recent activity'), link('log', { vault: vault.name }, 'All activity')),
    items.length > 0 ? h('ul', {}, items) : h('p', { class: 'quiet' }, 'The newest records are only the server\'s bookkeeping.'));
}

/** A read ledger has no documents, and reading it would add to it. @param {Vault} vault @param {boolean} mayReadLog */
export const summaryOf = (vault, mayReadLog) => Promise.all(vault.name.endsWith('.reads') ? [] : [tiles(vault), mayReadLog && optional(recent(vault))]);
