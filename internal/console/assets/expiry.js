// The values whose retention has ended, or ends soon.
import { ask } from './lib/api.js';
import { retain, rightsIn } from './lib/manage.js';
import { growing, ifAllowed, query, start } from './lib/page.js';
import { placesView } from './lib/places.js';
import { $, fill, foreign, h, link, number, parseKey, roundUp, size, table, utc } from './lib/show.js';
import { marks } from './lib/status.js';
import { listByStatus } from './lib/statuslist.js';
import { openVault } from './lib/vault.js';
import { requireFolder } from './lib/versions.js';

/** @typedef {{ kind: string, name: string, class: string, ended: boolean, values: number, held: number, first: string, last: string }} Group */

/** @param {Group} group */
function place({ kind, name }) {
  if (kind !== 'prefix') return [`${kind} `, foreign(name)];
  if (name === (query.prefix ?? '')) return link('keys', { prefix: name }, name ? ['directly in ', foreign(name)] : 'outside any folder');
  return link('expiry', { prefix: name, days: query.days }, foreign(name));
}

/** @param {Group} group */
const cells = (group) => [place(group), foreign(group.class), number(group.values), number(group.held), utc(roundUp(group.first)), utc(roundUp(group.last))];

/** @typedef {{ class: string, text?: string, because?: string, rules?: { text: string }[] }} Obstacle What keeps a data key or a block. */
/** @typedef {{ places?: import('./lib/places.js').Place[], deleted?: string, expired?: string, freed?: string, kept?: Obstacle[], shred?: { blocked?: Obstacle[] } }} Plan */

/** Why expired values stay. Values share keys and blocks, so the cause may be a hold on another document. @param {Plan} plan */
function obstaclesView({ kept = [], shred: { blocked = [] } = {} }) {
  const reasons = new Map([...blocked, ...kept].flatMap((it) => (it.rules?.map((rule) => rule.text) ?? [it.text ?? '']).map((text) => [`${it.class} ${text}`, [foreign(it.class), foreign(text)]])));
  return reasons.size > 0 && [
    h('p', { class: 'doubt' }, 'Some expired values cannot be destroyed yet. Values of one class are stored together, so a hold or a period on one document can also keep its neighbours.'),
    table('What keeps expired values', ['Class', 'Kept by'], [...reasons.values()])];
}

/** @param {Plan} plan */
function planView({ places, deleted, expired, freed }) {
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
    rank: (status) => Date.parse(status.until ?? ''),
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
  if (groups.length === 0) await requireFolder(parseKey(query.prefix ?? ''));
  fill($('range'), `Retention ends by ${utc(before).slice(0, 10)}`);
  const [soon, ended] = [groups.filter((group) => !group.ended), groups.filter((group) => group.ended)];
  const heads = ['Where', 'Class', 'Versions', 'With a hold of their own', 'First end', 'Last end'];
  await growing($('soon'), 'Ends soon', heads, soon.map(cells).values(), 100);
  await growing($('ended'), 'Has ended', heads, ended.map(cells).values(), 100);
  const seq = vault.size - 1;
  await listDocuments($('soon-documents'), 'Documents that expire soon', soon, { status: 'locked', endsBefore: before, seq });
  await listDocuments($('ended-documents'), 'Expired documents', ended, { status: 'expired', seq });
  /** @type {Plan | false} */
  const plan = (await rightsIn(vault)).manage && (await retain(vault, 'Dispose', { dryRun: true }));
  fill($('plan'), plan ? planView(plan) : h('p', { class: 'quiet' }, 'Viewing this plan requires the admin role.'));
  fill($('blocked'), ended.length > 0 && (plan ? obstaclesView(plan) : h('p', { class: 'quiet' }, 'A hold on one document can also keep the expired ones that are stored with it. An admin sees such holds here.')));
});
