// The legal holds in force, and the forms that place and release one.
import { withApproval } from './lib/approvers.js';
import { downloadPackage } from './lib/auditpackage.js';
import { readCatalog } from './lib/catalog.js';
import { authorCells, listed } from './lib/factlist.js';
import { cut, factPrefix, scopeText } from './lib/facts.js';
import { field, nameList, offer, receipt, retain, rightsIn, tell } from './lib/manage.js';
import { button, growing, ifAllowed, query, start } from './lib/page.js';
import { $, fill, foreign, h, quiet } from './lib/show.js';
import { Snapshot } from './lib/snapshot.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/manage.js').Vault} Vault */

const holdPrefix = `${factPrefix}hold/`;

/**
 * @param {Vault} vault
 * @param {((name: string) => void) | null} release takes the name of a hold's fact: MATTER/SCOPE
 */
async function showHolds(vault, release) {
  const page = await ifAllowed(vault.facts(holdPrefix));
  if (!page) {
    fill($('holds'), quiet('Viewing holds requires the read role for the whole vault.'));
    return;
  }
  async function* rows() {
    for await (const { seq, name, note } of listed(vault, 'hold', page)) {
      const [matter, scope] = cut(name, '/');
      const download = button('Download zip', () => downloadPackage(matter, { hold: matter }));
      yield [foreign(matter), foreign(scopeText(scope)), foreign(note.reason ?? ''), ...(await authorCells(vault, seq)), download, ...(release ? [button('Release', () => release(name))] : [])];
    }
  }
  await growing($('holds'), 'Legal holds', ['Matter', 'Covers', 'Reason', 'Placed by', 'Time', 'Record', 'Audit package', ...(release ? ['Action'] : [])], rows(), 25);
}

/** @param {Vault} vault */
async function tableNames(vault) {
  const { tables, unreadable } = await readCatalog(await Snapshot.open(vault, undefined));
  return [...tables.map(({ name }) => name), ...unreadable];
}

/**
 * The name that the ledger has for a table: the typed one if that exists, and otherwise what SQL makes of it.
 * @param {Vault} vault
 * @param {string} typed
 */
async function tableName(vault, typed) {
  if ((await tableNames(vault)).includes(typed)) return typed;
  const parts = (typed.match(/"(?:[^"]|"")*"|[^".]+/g) ?? []).map((part) => (part.startsWith('"') ? part.slice(1, -1).replaceAll('""', '"') : part.trim().replace(/[A-Z]/g, (c) => c.toLowerCase())));
  return parts.slice(parts.length > 1 && parts[0] === 'public' ? 1 : 0).join('.');
}

function showScope() {
  const whole = field('kind').value === 'vault';
  field('named').hidden = field('name').disabled = whole;
  field('vaults').hidden = field('kind').value !== 'data-subject';
}

start(async () => {
  const vault = await openVault();
  const rights = await rightsIn(vault);
  let chosen = '';
  const refresh = () => showHolds(vault, rights.manage ? (name) => {
    const [matter, scope] = cut((chosen = name), '/');
    fill($('releasing'), 'Release the hold ', foreign(matter), ' on ', foreign(scopeText(scope)), '? Values that nothing else keeps can then be erased.');
    field('release').hidden = false;
    field('release-reason').focus();
  } : null);

  offer('release', true, '', () => withApproval(vault, rights.actor, { kind: 'release', target: `hold/${chosen}` }, async () => {
    const [matter, scope] = cut(chosen, '/');
    const [kind, value] = cut(scope, ':');
    const { seq } = await retain(vault, 'ReleaseHold', { matter, scope: { kind, value }, reason: field('release-reason').value });
    field('release').hidden = true;
    tell(await receipt(vault, seq, 'delete', (key) => key === holdPrefix + chosen, ['The hold ', foreign(matter), ' is released.']));
    await refresh();
  }));
  field('release').hidden = true;
  field('cancel').onclick = () => (field('release').hidden = true);

  const given = ['key', 'prefix', 'table'].find((kind) => query[kind]);
  if (given) [field('kind').value, field('name').value] = [given, query[given]];
  field('kind').onchange = showScope;
  offer('place', rights.manage, 'Placing and releasing holds requires the admin role.', async () => {
    const [matter, kind] = [field('matter').value.trim(), field('kind').value];
    const scope = kind === 'vault' ? { kind: 'prefix', value: '' } : { kind, value: field('name').value };
    if (kind === 'table') scope.value = await tableName(vault, scope.value);
    const oneVault = kind === 'data-subject' && field('one-vault').checked;
    const { seq, otherVaults } = await retain(vault, 'PlaceHold', { matter, scope, reason: field('reason').value, future: field('future').checked, ...(oneVault && { oneVault }) });
    const exact = kind !== 'data-subject'; // the ledger has a person's pseudonym
    const isHold = (/** @type {string} */ key) => (exact ? key === `${holdPrefix}${matter}/${scope.kind}:${scope.value}` : key.startsWith(`${holdPrefix}${matter}/`));
    tell(await receipt(vault, seq, 'put', isHold, ['The hold ', foreign(matter), ' is in force.']),
      otherVaults && h('p', {}, 'The server says that it also holds this person in these vaults: ', nameList(otherVaults), '. Each has its own record and its own release.'));
    await refresh();
  });
  await refresh();
});
