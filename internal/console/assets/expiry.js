// The values whose retention has ended, or ends soon.
import { ask } from './lib/api.js';
import { retain, rightsIn } from './lib/manage.js';
import { growing, ifAllowed, query, start } from './lib/page.js';
import { placesView } from './lib/places.js';
import { $, fill, foreign, h, link, number, roundUp, size, utc } from './lib/show.js';
import { marks } from './lib/status.js';
import { listByStatus } from './lib/statuslist.js';
import { openVault } from './lib/vault.js';

/** @typedef {{ kind: string, name: string, class: string, ended: boolean, values: number, held: number, first: string, last: string }} Group */

/** @param {Group} group */
function place({ kind, name }) {
  if (kind !== 'prefix') return [`${kind} `, foreign(name)];
  if (name === (query.prefix ?? '')) return link('keys', { prefix: name }, name ? ['directly in ', foreign(name)] : 'outside any folder');
  return link('expiry', { prefix: name, days: query.days }, foreign(name));
}

/** @param {Group} group */
const cells = (group) => [place(group), foreign(group.class), number(group.values), number(group.held), utc(roundUp(group.first)), utc(roundUp(group.last))];

/** The dry run of a disposal. @param {import('./lib/manage.js').Vault} vault */
async function planView(vault) {
  if (!(await rightsIn(vault)).manage) return h('p', { class: 'quiet' }, 'Viewing this plan requires the admin role.');
  const { places, deleted, expired, freed } = await retain(vault, 'Dispose', { dryRun: true });
  return [
    placesView('Would be destroyed', places),
    freed && h('p', {}, `Disk space that would come back: ${size(Number(freed))}.`),
    deleted && h('p', {}, `Current objects that a lifecycle rule would delete: ${number(deleted)}.`),
    expired && h('p', {}, `Old versions and delete markers that S3 would no longer list: ${number(expired)}.`),
  ];
}

/**
 * Lists the documents that some groups count.
 * @param {HTMLElement | null} element @param {string} label @param {Group[]} groups @param {import('./lib/parameters.js').Query} search
 */
async function listDocuments(element, label, groups, search) {
  if (!groups.some(({ kind }) => kind.includes('prefix'))) return;
  await listByStatus(element, {
    label,
    search: { ...search, prefix: query.prefix },
    heads: ['Class', 'End of retention'],
    cells: (status) => [foreign(status.class), [utc(roundUp(status.until)), marks({ ...status, locked: false })]],
  });
}

start(async () => {
  const vault = await openVault();
  const asked = new URLSearchParams(['days', 'prefix'].filter((name) => query[name]).map((name) => [name, query[name]]));
  const answer = await ifAllowed(ask('Values that expire', null, `/retention/${vault.name}/expiry?${asked}`));
  if (!answer) throw new Error('Viewing what expires requires the read role for the whole vault.');
  /** @type {{ before: string, groups: Group[] }} */
  const { before, groups } = await answer.json();
  fill($('range'), `Retention ends by ${utc(before).slice(0, 10)}`);
  const [soon, ended] = [groups.filter((group) => !group.ended), groups.filter((group) => group.ended)];
  const heads = ['Where', 'Class', 'Versions', 'Under a hold', 'First end', 'Last end'];
  await growing($('soon'), 'Ends soon', heads, soon.map(cells).values(), 100);
  await growing($('ended'), 'Has ended', heads, ended.map(cells).values(), 100);
  const seq = vault.size - 1;
  await listDocuments($('soon-documents'), 'Documents that expire soon', soon, { status: 'locked', endsBefore: before, seq });
  await listDocuments($('ended-documents'), 'Expired documents', ended, { status: 'expired', seq });
  fill($('plan'), await planView(vault));
});
