import { growing, start } from './lib/page.js';
import { $, facts, fill, foreign, fromBase64, h, hex, number, opKey, recordLink, short, size, time } from './lib/show.js';
import { openVault } from './lib/vault.js';

const columns = {
  snapshot: { Number: (r) => r.number, 'Taken after record': (r) => recordLink(r.position), 'Manifest hash': (r) => short(r.manifest) },
  segment: { Level: (r) => r.level, Number: (r) => r.number, 'Root hash': (r) => short(r.root) },
  block: { Class: (r) => r.class, Number: (r) => r.number ?? 'none (chunk block)', Artifacts: (r) => number(r.count), Size: (r) => size(r.size), 'File hash': (r) => short(r.id) },
};

async function* rows(vault, kind) {
  for await (const r of vault.ofKind(kind)) yield [recordLink(r.seq), time(r.time), ...Object.values(columns[kind]).map((cell) => cell(r))];
}

const userSpace = 0x6b;

function affected({ keys = [], moreKeys }) {
  const name = ({ space = 0, key }) => (key ? opKey({ space: space === userSpace ? '' : hex(space), key: fromBase64(key) }) : 'an appended value');
  return [keys.map((k) => h('div', {}, name(k), ' in record ', recordLink(k.seq))), moreKeys && h('div', {}, `Versions not listed here: ${number(moreKeys)}`)];
}

start(async () => {
  const vault = await openVault();
  const said = await vault.saidStatus();
  fill($('disk'), facts({
    Log: `${size(said.logBytes)}, ${number(said.size)} records`,
    Blocks: `${size(said.blockBytes)}, ${number(said.artifacts)} artifacts`,
    Keys: `${number(said.keys)} with a value, ${number(said.versions)} versions (including internal keys, such as grants)`,
    'Last full integrity check': said.scrubFinished ? time(said.scrubFinished) : 'not yet',
    Damage: said.findings?.map(foreign) ?? 'none known',
    'Affected keys': said.damage?.some((d) => d.keys || d.moreKeys) && said.damage.map(affected),
  }));
  await Promise.all(Object.keys(columns).map((kind) => growing($(kind), `Records of kind ${kind}`, ['Record', 'Time', ...Object.keys(columns[kind])], rows(vault, kind), 5)));
});
