// What was erased in a period: the proven erasures, and the documents that the server reports for them.
import { factPrefix, readNote } from './facts.js';
import { growing, ifAllowed, query } from './page.js';
import { $, fill, foreign, h, link, recordLink, time, word } from './show.js';
import { listByStatus } from './statuslist.js';

/** @typedef {import('./snapshot.js').Vault} Vault */

const kinds = { erasure: 'Erasure', disposal: 'Disposal', 'write-off': 'Write-off of lost keys' };
const periods = new Map([['7', 'Last 7 days'], ['30', 'Last 30 days'], ['365', 'Last 12 months'], ['all', 'All time']]);

/**
 * Each erasure writes the fact of its kind, so the versions of those facts list them all. The newest comes first.
 * @param {Vault} vault @param {number} since in milliseconds
 */
async function* erasureRows(vault, since) {
  const next = await Promise.all(Object.entries(kinds).map(async ([name, text]) => ({ key: factPrefix + name, text, fact: await vault.fact(factPrefix + name) })));
  for (;;) {
    const [newest] = next.filter(({ fact }) => fact?.live).sort((a, b) => b.fact.seq - a.fact.seq);
    if (!newest) return;
    const { fact, key, text } = newest;
    const { record } = await vault.record(fact.seq);
    if (Date.parse(record.time) < since) return;
    yield [text, time(record.time), foreign(record.actor ?? ''), foreign(readNote(await vault.factValue(fact)).reason ?? ''), recordLink(fact.seq)];
    newest.fact = fact.n > 1 ? await vault.fact(key, fact.seq - 1) : null;
  }
}

/** Says where the keys of erased values may still be. Only an auditor learns that. @param {Vault} vault */
async function remainsView(vault) {
  /** @type {{ keyring?: { shredded?: string, rotated?: string, backups?: { name: string, time: string, shredded?: string }[] } }} */
  const { keyring: { shredded = '0', rotated = '0', backups = [] } = {} } = await vault.saidRetention();
  const stale = backups.filter((backup) => Number(backup.shredded ?? 0) < Number(shredded));
  return [
    ...stale.map((backup) => ['the key backup ', foreign(backup.name), ' of ', time(backup.time), ' may have the keys of erased values. Ask the operator to back up to it again, or to destroy it.']),
    ...(Number(rotated) < Number(shredded) ? ['freed disk sectors may have the keys of erased values. Ask the operator to run graven keyring rotate.'] : []),
  ].map((text) => h('p', { class: 'problem' }, 'Still to do: ', text, ' ', word()));
}

/** Shows the period that the URL names. @param {Vault} vault */
export async function showErasures(vault) {
  const days = periods.has(query.days) ? query.days : '30';
  const since = days === 'all' ? 0 : Date.now() - Number(days) * 86_400_000;
  fill($('periods'), [...periods].map(([value, text]) => Object.assign(link('erase', { days: value }, text), { ariaCurrent: value === days ? 'true' : null })));
  const lists = [$('erasures'), $('erased')];
  const retains = await ifAllowed(vault.hasRetention());
  if (!retains) {
    for (const list of lists) fill(list, h('p', { class: 'empty' }, retains === false ? 'None.' : 'Viewing erasures requires the read role for the whole vault.'));
    return;
  }
  fill($('remains'), await remainsView(vault));
  await growing($('erasures'), 'Erasures', ['What', 'When', 'Who', 'Why', 'Record'], erasureRows(vault, since));
  if (!$('erasures')?.querySelector('table')) {
    fill($('erased'), h('p', { class: 'empty' }, 'None.'));
    return;
  }
  await listByStatus($('erased'), {
    label: 'Erased documents',
    search: { status: 'erased', erasedFrom: since > 0 && new Date(since).toISOString(), seq: vault.size - 1 },
    heads: ['Erased', 'By record'],
    cells: ({ erased }) => (erased?.time ? [time(erased.time), recordLink(erased.seq)] : ['unknown', 'not in this log']),
  });
}
