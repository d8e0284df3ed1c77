import { authorCells, listed } from './lib/factlist.js';
import { cut, factPrefix, periodText, scopeText } from './lib/facts.js';
import { growing, ifAllowed, proofFile, start } from './lib/page.js';
import { $, facts, fill, foreign, h, number, recordLink, time, word } from './lib/show.js';
import { slider } from './lib/slider.js';
import { openVault } from './lib/vault.js';

/** @typedef {Awaited<ReturnType<typeof openVault>>} Vault */
/** @typedef {import('./lib/factlist.js').Page} Page */

const shownRows = 25;

/** @param {Vault} vault @param {Page} page */
async function* classRows(vault, page) {
  for await (const { seq, name, note } of listed(vault, 'class', page)) {
    const { keep = '', mode = '', fromEvent, encrypt, closed, officers, pruneAfter, fromOwnDate, freeExpired, deleteAfter } = note.class ?? {};
    yield [foreign(name), [foreign(periodText(String(keep))), Boolean(deleteAfter) && foreign(`; upper limit ${periodText(String(deleteAfter))}`), Boolean(fromEvent) && ' after an event', Boolean(fromOwnDate) && " after a record's own date",
      Boolean(freeExpired) && !deleteAfter && '; expired clear text is freed', Boolean(pruneAfter) && foreign(`; old versions pruned after ${periodText(String(pruneAfter))}`)], foreign(mode), encrypt ? 'yes' : 'no',
      closed ? 'closed' : 'open', mode === 'governance' ? foreign(Array.isArray(officers) ? officers.join(', ') : 'any actor') : 'nobody', recordLink(seq)];
  }
}

/** @param {Vault} vault @param {Page} page */
async function* holdRows(vault, page) {
  for await (const { seq, name, note } of listed(vault, 'hold', page)) {
    const [matter, scope] = cut(name, '/');
    yield [foreign(matter), foreign(scopeText(scope)), foreign(note.reason ?? ''), ...(await authorCells(vault, seq))];
  }
}

/** @param {string} label @param {string[]} heads @param {AsyncGenerator<unknown[]>} rows */
async function tableOf(label, heads, rows) {
  const element = h('div', {});
  await growing(element, label, heads, rows, shownRows);
  return element;
}

/** @param {{ files?: string, unbacked?: string, master?: string, shredded?: string, rotated?: string, backups?: { name: string, time: string }[] } | undefined} keyring */
function keyringView(keyring) {
  if (!keyring) return h('p', {}, 'Viewing the keyring and its warnings requires the audit role.');
  if (!keyring.master) return h('p', {}, 'This server has no keyring for the vault.');
  const masters = new Map([['file', 'in a file'], ['passphrase', 'protected by a passphrase'], ['external', 'kept outside the store']]);
  return facts({
    'Master key': masters.get(keyring.master) ?? foreign(keyring.master),
    'Files of data keys': `${number(keyring.files)}, of which ${number(keyring.unbacked)} without a backup`,
    Backups: keyring.backups?.map((backup) => h('div', {}, foreign(backup.name), ', ', time(backup.time))) ?? 'none',
    'Last shred carried out': keyring.shredded && ['record ', recordLink(Number(keyring.shredded)),
      Number(keyring.rotated ?? 0) < Number(keyring.shredded) && '; the master key has not been replaced since'],
  });
}

start(async () => {
  const vault = await openVault();
  const said = await ifAllowed(vault.saidRetention());
  if (!said) throw new Error('Viewing retention requires the read role for the whole vault.');
  fill($('warnings'), said.warnings?.map((/** @type {string} */ text) => h('p', { class: 'problem' }, 'Warning ', word(), ' ', foreign(text))));
  fill($('keyring'), keyringView(said.keyring));
  fill($('clock'), facts({ Source: said.clock === 'host' ? "the clock of the server's machine" : foreign(said.clock), 'Periods are compared with': time(said.now) }));
  await slider(vault, 'change', async (/** @type {number | undefined} */ at) => {
    const holds = await vault.facts(`${factPrefix}hold/`, at);
    const { seq } = holds.commit;
    const tables = await Promise.all([
      tableOf('Classes', ['Class', 'Kept for', 'Mode', 'Encrypted', 'New values', 'Can override', 'Record'], classRows(vault, await vault.facts(`${factPrefix}class/`, seq))),
      tableOf('Legal holds', ['Matter', 'Covers', 'Reason', 'Placed by', 'Time', 'Record'], holdRows(vault, holds)),
    ]);
    return () => {
      fill($('range'), `The list is as of the commit in record ${number(seq)}. The proof shows that no hold is omitted.`);
      fill($('classes'), tables[0]);
      fill($('holds'), tables[1], proofFile(holds));
    };
  });
});
