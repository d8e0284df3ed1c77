// Who may do what in a vault.
import { ask } from './lib/api.js';
import { cut } from './lib/facts.js';
import { rightsIn } from './lib/manage.js';
import { growing, ifAllowed, start } from './lib/page.js';
import { $, facts, fill, foreign, h, quiet, recordLink, roundUp, time } from './lib/show.js';
import { openVault } from './lib/vault.js';

/** @typedef {{ actor: string, roles?: string[], prefix?: string, expires?: string, tables?: { table: string, actions: string[] }[] }} Rights */
/** @typedef {Rights & { credential: string, seq: number }} Grant */

const soon = 30 * 86_400_000; // in milliseconds
const credentials = new Map([['token', 'access token'], ['cert', 'certificate'], ['oidc', 'account'], ['oidc-email', 'verified e-mail address'], ['oidc-claim', 'any account with the claim'], ['s3', 'S3 key']]);

/** @param {Rights} grant */
function expiry({ expires }) {
  if (!expires) return 'never';
  const left = Date.parse(expires) - Date.now();
  return [time(roundUp(expires)), left < soon && [' ', h('mark', {}, left <= 0 ? 'expired' : 'soon')]];
}

/** @param {Rights} grant */
const reach = ({ roles, prefix, tables = [] }) => [
  roles?.length ? h('div', {}, prefix ? ['names that begin with ', foreign(prefix)] : 'the whole vault') : null,
  tables.map(({ table, actions }) => h('div', {}, 'table ', foreign(table), ': ', foreign(actions.join(', ')))),
];

/** @param {Grant} grant */
function cells(grant) {
  const [kind, name] = cut(grant.credential, ':');
  return [grant.actor ? foreign(grant.actor) : h('mark', {}, 'unreadable grant'), foreign(grant.roles?.join(', ') ?? ''), reach(grant), expiry(grant),
    [credentials.get(kind) ?? foreign(kind), name !== '' && [' ', foreign(name)]], recordLink(grant.seq)];
}

/** @param {Rights} grant */
const throughGroup = (grant) => h('div', {}, h('strong', {}, foreign(grant.roles?.join(', ') ?? '')), reach(grant), grant.expires ? ['until ', expiry(grant)] : null);

start(async () => {
  const vault = await openVault();
  const [you, answer] = await Promise.all([rightsIn(vault), ifAllowed(ask('Who has access', null, `/access/${vault.name}`))]);
  fill($('you'), you.groups ? facts({ Name: foreign(you.actor), 'Through groups': you.groups.map(throughGroup) }) : facts({
    Name: you.actor && foreign(you.actor),
    Roles: you.root ? "all, through the server's own token" : foreign(you.roles?.join(', ') ?? 'none'),
    Covers: !you.root && you.roles?.length && reach(you),
    Expires: !you.root && expiry(you),
  }));
  if (!answer) {
    fill($('grants'), quiet('Seeing who has access requires the audit or admin role for the whole vault.'));
    return;
  }
  /** @type {Grant[]} */
  const grants = (await answer.json()).grants;
  await growing($('grants'), 'Grants', ['Name', 'Roles', 'Covers', 'Expires', 'Signs in with', 'Record'], grants.sort((a, b) => a.actor.localeCompare(b.actor)).map(cells).values(), 200);
});
