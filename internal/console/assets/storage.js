import { damagedList } from './lib/damage.js';
import { growing, start } from './lib/page.js';
import { $, facts, fill, foreign, h, number, recordLink, short, size, time, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

const columns = {
  snapshot: { Number: (r) => r.number, 'Taken after record': (r) => recordLink(r.position), 'Manifest hash': (r) => short(r.manifest) },
  segment: { Level: (r) => r.level, Number: (r) => r.number, 'Root hash': (r) => short(r.root) },
  block: { Class: (r) => r.class, Number: (r) => r.number ?? 'none (chunk block)', Artifacts: (r) => number(r.count), Size: (r) => size(r.size), 'File hash': (r) => short(r.id) },
};

async function* rows(vault, kind) {
  for await (const r of vault.ofKind(kind)) yield [recordLink(r.seq), time(r.time), ...Object.values(columns[kind]).map((cell) => cell(r))];
}

start(async () => {
  const vault = await openVault();
  const said = await vault.saidStatus();
  const damaged = damagedList(vault.name, said.damage);
  fill($('damage'), damaged && h('section', { class: 'card' }, h('h2', {}, 'Damaged documents ', word()), damaged));
  fill($('disk'), facts({
    Log: `${size(said.logBytes)}, ${number(said.size)} records`,
    Blocks: `${size(said.blockBytes)}, ${number(said.artifacts)} artifacts`,
    Keys: `${number(said.keys)} with a value, ${number(said.versions)} versions (including internal keys, such as grants)`,
    'Last full integrity check': said.scrubFinished ? time(said.scrubFinished) : 'not yet',
    Damage: said.findings?.map(foreign) ?? 'none known',
  }));
  await Promise.all(Object.keys(columns).map((kind) => growing($(kind), `Records of kind ${kind}`, ['Record', 'Time', ...Object.keys(columns[kind])], rows(vault, kind), 5)));
});
