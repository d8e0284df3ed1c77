import { growing, ifAllowed, saveButton, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, recordLink, short, signatures, table, time } from './lib/show.js';
import { openVault } from './lib/vault.js';

function witnesses(said) {
  if (!said) return h('p', { class: 'quiet' }, 'Viewing the status of witnesses requires the admin role.');
  if (!said.witnesses) return h('p', { class: 'quiet' }, 'This vault uses no witnesses. To add some, see graven witnesses --help.');
  return h('div', { class: 'halves' },
    h('div', {}, table('Witnesses', ['Witness', 'Records', 'Time', 'Status'], said.witnesses.map((w) => [foreign(w.name), number(w.size), w.time && time(w.time), foreign(w.error ?? 'OK')]))),
    table('Recent checkpoints', ['Checkpoint size', 'Cosigned by', 'Quorum'], (said.checkpoints ?? []).map((c) => [number(c.size), foreign(c.by.join(', ')), foreign(c.quorum ?? 'not reached')])));
}

async function* changes(vault) {
  for (const kind of ['witness', 'authority']) {
    for await (const r of vault.ofKind(kind)) yield [recordLink(r.seq), time(r.time), `${kind} ${r.number}`, short(r.doc)];
  }
}

start(async () => {
  const vault = await openVault();
  const published = await vault.published();
  fill($('published'), facts({ Records: number(published.size), 'Root hash': code(published.root) }), signatures(published), h('p', {}, saveButton('Save the checkpoint', 'checkpoint', published.note)));
  fill($('witnesses'), witnesses(await ifAllowed(vault.saidWitnesses())));
  const rows = (await vault.spread(8)).reverse().map(async (r) => [number(r.seq + 1), time(r.time), code((await vault.rootAt(r.seq + 1)).root)]);
  fill($('earlier'), table('Earlier root hashes', ['Records', 'Time', 'Root hash'], await Promise.all(rows)));
  const shown = await ifAllowed(growing($('changes'), 'Changes', ['Record', 'Time', 'Document', 'Document hash'], changes(vault)).then(() => true));
  if (!shown) fill($('changes'), h('p', { class: 'quiet' }, 'Viewing these changes requires the audit role.'));
});
