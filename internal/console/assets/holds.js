// The legal holds in force, and the forms that place and release one.
import { ApiError } from './lib/api.js';
import { withApproval } from './lib/approvers.js';
import { downloadPackage } from './lib/auditpackage.js';
import { readCatalog } from './lib/catalog.js';
import { authorCells, listed } from './lib/factlist.js';
import { cut, factPrefix, scopeText } from './lib/facts.js';
import { deriveFrom, resetForm, reveal } from './lib/forms.js';
import { field, finish, formOf, nameList, offer, receipt, retain, rightsIn } from './lib/manage.js';
import { checkName } from './lib/names.js';
import { commit, factChange } from './lib/outcome.js';
import { button, growing, ifAllowed, query, start } from './lib/page.js';
import { effectView } from './lib/requests.js';
import { $, fill, foreign, h, link, quiet, textOf } from './lib/show.js';
import { Snapshot } from './lib/snapshot.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/manage.js').Vault} Vault */
/** @typedef {{ name: string, seq: number }} Hold `name` is that of its fact, MATTER/SCOPE, and `seq` the record that placed it. */

const holdPrefix = `${factPrefix}hold/`;

/**
 * @param {Vault} vault
 * @param {((hold: Hold) => Promise<void>) | null} release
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
      const documents = link('search', { status: 'held', matter }, foreign(matter));
      yield [documents, foreign(scopeText(scope)), foreign(note.reason ?? ''), ...(await authorCells(vault, seq)), download, ...(release ? [button('Release', () => release({ name, seq }))] : [])];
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

/** The names of documents are exact, because odd ones may exist. */
const textKinds = new Map([['key', 'exact'], ['prefix', 'exact'], ['folder', 'folder']]);

function showScope() {
  const kind = field('kind').value;
  field('name').dataset.text = textKinds.get(kind) ?? '';
  reveal(field('name'), kind !== 'vault');
  reveal(field('future'), kind !== 'vault');
  reveal(field('one-vault'), kind === 'data-subject');
}

/** Makes the document, folder or table that the URL names the form's default. */
function takeHint() {
  const given = ['key', 'prefix', 'table'].find((kind) => query[kind]);
  if (!given) return;
  const kind = given === 'prefix' && query.prefix.endsWith('/') ? 'folder' : given;
  field('kind').querySelector(`[value=${kind}]`)?.setAttribute('selected', '');
  field('name').defaultValue = query[given];
}

/**
 * The record since `since` that placed a hold on a person. The ledger has only their pseudonym.
 * @param {Vault} vault @param {string} matter @param {number} since
 */
async function personHeld(vault, matter, since) {
  const prefix = `${holdPrefix}${matter}/pseudonym:`;
  /** @type {import('./lib/factlist.js').Page} */
  const { entries } = await vault.facts(prefix);
  const fact = entries.find(({ key, seq }) => seq >= since && textOf(key)?.startsWith(prefix));
  return fact && { seq: fact.seq, wasLost: true };
}

/** @param {Vault} vault @param {Record<string, string>} shown */
async function place(vault, { matter, kind, name, reason, future, 'one-vault': oneVault }) {
  if (future && textKinds.has(kind)) checkName(kind === 'prefix' ? name.trimEnd() : name, field('name').defaultValue);
  const scope = { kind: ['vault', 'folder'].includes(kind) ? 'prefix' : kind, value: kind === 'table' ? await tableName(vault, name) : name };
  const [ofPerson, fact] = [kind === 'data-subject', `${holdPrefix}${matter}/${scope.kind}:${scope.value}`];
  /** @type {{ seq: number, otherVaults?: string[], wasLost?: boolean }} */
  const { seq, otherVaults, wasLost } = await commit(vault, {
    what: ['hold', fact],
    send: () => retain(vault, 'PlaceHold', { matter, scope, reason, future: Boolean(future), ...(oneVault && { oneVault: true }) }),
    find: ofPerson ? ({ since }) => personHeld(vault, matter, since) : factChange(vault, fact, true),
  }).catch((error) => {
    throw Object.assign(error, { message: error.message.replace('add --future (in the API, future)', 'select “Nothing has this name yet”') });
  });
  const isHold = (/** @type {string} */ key) => (ofPerson ? key.startsWith(`${holdPrefix}${matter}/`) : key === fact);
  const covered = ofPerson ? `the person ${JSON.stringify(name)}` : scopeText(`${scope.kind}:${scope.value}`);
  finish('place', await receipt(vault, seq, 'put', isHold, ['The hold ', foreign(matter), ' is in force for ', foreign(covered), '.']),
    wasLost && !oneVault && h('p', { class: 'doubt' }, 'The answer of the server was lost. If other vaults have this person, check their holds too.'),
    otherVaults && h('p', {}, 'The server says that it also holds this person in these vaults: ', nameList(otherVaults), '. Each has its own record and its own release.'));
}

/** @param {Hold} hold */
const releaseOf = ({ name }) => ({ kind: 'release', target: `hold/${name}` });

/** @param {Hold} hold */
function describe({ name }) {
  const [matter, scope] = cut(name, '/');
  return [foreign(matter), ' on ', foreign(scopeText(scope))];
}

/** @param {Vault} vault @param {Hold} hold @param {string} reason */
async function release(vault, hold, reason) {
  const [matter, scope] = cut(hold.name, '/');
  const [kind, value] = cut(scope, ':');
  const key = holdPrefix + hold.name;
  const { seq } = await commit(vault, {
    what: ['release', hold.name],
    async check() {
      const fact = await vault.fact(key);
      if (fact?.seq === hold.seq) return;
      throw new Error(`Nothing was changed, because record ${fact?.seq} has ${fact?.live ? 'placed this hold again' : 'already released this hold'}. Reload the page to see the holds in force.`);
    },
    send: () => retain(vault, 'ReleaseHold', { matter, scope: { kind, value }, reason }),
    find: factChange(vault, key, false),
  });
  field('release').hidden = true;
  const proven = await receipt(vault, seq, 'delete', (name) => name === key, ['The hold ', describe(hold), ' is released.']);
  const others = await vault.facts(`${holdPrefix}${matter}/`).catch((/** @type {unknown} */ error) => (error instanceof ApiError ? null : Promise.reject(error)));
  finish('release', proven, others?.entries.length > 0 && h('p', { class: 'doubt' }, 'The matter ', foreign(matter), ' still has other holds.'));
}

start(async () => {
  const vault = await openVault();
  const rights = await rightsIn(vault);
  /** @type {Hold} */
  let chosen = { name: '', seq: 0 };
  const refresh = () => showHolds(vault, rights.manage ? async (hold) => {
    const preview = await effectView(vault, releaseOf(hold));
    if (hold.name !== chosen.name) resetForm(formOf('release'));
    chosen = hold;
    fill($('releasing'), h('p', {}, 'Release the hold ', describe(hold), '? Values that nothing else keeps can then be erased.'), preview);
    field('release').hidden = false;
    field('release-reason').focus();
  } : null);

  offer('release', true, '', async (shown) => {
    await withApproval(vault, rights.actor, releaseOf(chosen), () => release(vault, chosen, shown['release-reason']));
    await refresh();
  });
  field('release').hidden = true;
  field('cancel').onclick = () => {
    resetForm(formOf('release'));
    field('release').hidden = true;
    /** @type {HTMLElement | null | undefined} */ ($('holds')?.querySelector('.scroll'))?.focus();
  };

  takeHint();
  deriveFrom(formOf('place'), showScope);
  offer('place', rights.manage, 'Placing and releasing holds requires the admin role.', async (shown) => {
    await place(vault, shown);
    await refresh();
  });
  await refresh();
});
