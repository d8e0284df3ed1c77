import { growing, ifAllowed, saveButton, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, recordLink, short, signatures, table, time } from './lib/show.js';
import { openVault } from './lib/vault.js';

function witnesses(said) {
  if (!said) return h('p', { class: 'quiet' }, 'Only who manages the vault is told how they are.');
  if (!said.witnesses) return h('p', { class: 'quiet' }, 'This vault asks none. See graven witnesses --help.');
  return h('div', { class: 'halves' },
    h('div', {}, table('Witnesses', ['Witness', 'Has cosigned', 'At', 'State'], said.witnesses.map((w) => [foreign(w.name), number(w.size), w.time && time(w.time), foreign(w.error ?? 'well')]))),
    table('The last checkpoints', ['Checkpoint', 'Cosigned by', 'Quorum'], (said.checkpoints ?? []).map((c) => [number(c.size), foreign(c.by.join(', ')), foreign(c.quorum ?? 'not reached')])));
}

async function* changes(vault) {
  for (const kind of ['witness', 'authority']) {
    for await (const r of vault.ofKind(kind)) yield [recordLink(r.seq), time(r.time), `${kind} ${r.number}`, short(r.doc)];
  }
}

start(async () => {
  const vault = await openVault();
  const published = await vault.published();
  fill($('published'), facts({ Records: number(published.size), Root: code(published.root) }), signatures(published), h('p', {}, saveButton('Save it', 'checkpoint', published.note)));
  fill($('witnesses'), witnesses(await ifAllowed(vault.saidWitnesses())));
  const rows = (await vault.spread(8)).reverse().map(async (r) => [number(r.seq + 1), time(r.time), code((await vault.rootAt(r.seq + 1)).root)]);
  fill($('earlier'), table('Earlier roots', ['Records', 'Time', 'Root'], await Promise.all(rows)));
  const shown = await ifAllowed(growing($('changes'), 'Changes', ['Record', 'Time', 'Document', 'Its hash'], changes(vault)).then(() => true));
  if (!shown) fill($('changes'), h('p', { class: 'quiet' }, 'These are shown to the role audit.'));
});
