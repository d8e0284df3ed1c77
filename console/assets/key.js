import { authorView } from './lib/author.js';
import { breadcrumbs } from './lib/breadcrumbs.js';
import { statePath } from './lib/draw.js';
import { keptView } from './lib/kept.js';
import { action, button, growing, ifAllowed, proofFile, query, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, parseKey, recordLink, recordTime, size, time } from './lib/show.js';
import { slider } from './lib/slider.js';
import { differenceView, plainSize, valueView } from './lib/value.js';
import { openVault } from './lib/vault.js';

async function* historyRows(vault, key, newest, move) {
  for await (const version of vault.versions(key, newest)) {
    const { record } = await vault.record(version.seq);
    const compare = async () => {
      const before = await vault.key(key, version.seq - 1);
      fill($('difference'), h('h2', {}, `Changes in version ${version.n}`), await differenceView(vault, before.version, version)).focus();
    };
    yield [number(version.n), recordLink(version.seq), time(record.time), await authorView(vault, record), version.live ? size(plainSize(version)) : 'deleted',
      [button('Show', () => move(version.seq)), button('Show changes', compare)]];
  }
}

start(async () => {
  const key = parseKey(query.key ?? '');
  if (key.length === 0) throw new Error('No key is selected. Choose one on the Keys page.');
  fill($('subject'), foreign(key));
  const vault = await openVault();
  const now = await vault.key(key);
  fill($('tree'), statePath(now));

  const kept = now.version && (await ifAllowed(vault.hasRetention())) ? await ifAllowed(vault.saidKept(key)) : undefined;

  let shown; // the record of the version whose value is on the page
  let moves = 0; // after the first, `now` may be long ago
  const move = await slider(vault, 'input', async (at) => {
    const proven = moves++ > 0 || at ? await vault.key(key, at) : now;
    const { version } = proven;
    const absent = h('p', {}, version ? `No value. The proof shows that record ${number(version.seq)} deleted this key.` : `No value. The proof shows that this key ${at ? 'had not been written yet' : 'has never been written'}.`);
    const view = !version?.live ? absent : version.seq !== shown && ((await ifAllowed(valueView(vault, { ...version, key }))) ?? h('p', {}, 'Your access token does not allow reading values.'));
    return () => {
      shown = version?.seq;
      fill($('folders'), breadcrumbs(key, at));
      if (view) fill($('value'), view);
      fill($('version'), version && facts({
        Number: version.n <= now.version?.n ? `${number(version.n)} of ${number(now.version.n)}` : `${number(version.n)}, newer than the history below`,
        Record: recordLink(version.seq),
        ...(version.live && { Size: size(plainSize(version)), Type: version.type && foreign(version.type), Hash: code(version.value) }),
        Encrypted: version.enc && ['with data key ', code(version.enc.replace('ctr1.', '')), `. The hash is that of the ${size(version.size)} that are stored.`],
      }));
      fill($('kept'), keptView(kept?.find((said) => Number(said.seq) === version?.seq)));
      fill($('proof'), proofFile(proven));
    };
  });
  $('form').onsubmit = action(async () => {
    await vault.update();
    await move(await vault.seqAt(recordTime($('time').value)));
  });
  await growing($('history'), 'History', ['Version', 'Record', 'Time', 'Actor', 'Size', 'Value'], historyRows(vault, key, now.version, move));
});
