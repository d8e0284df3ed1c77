import { breadcrumbs } from './lib/breadcrumbs.js';
import { listFolder } from './lib/folders.js';
import { slash } from './lib/keybytes.js';
import { proofFile, query, start } from './lib/page.js';
import { pageBounds, pageLinks } from './lib/paging.js';
import { $, fill, foreign, formatKey, h, link, number, parseKey, quiet, recordLink, short, size, table } from './lib/show.js';
import { slider } from './lib/slider.js';
import { Snapshot } from './lib/snapshot.js';
import { openVault } from './lib/vault.js';

const shownRows = 50;

start(async () => {
  $('open').onclick = () => link('key', { key: $('form').elements.prefix.value }).click();
  const vault = await openVault();
  const [prefix, bounds, flat] = [parseKey(query.prefix ?? ''), pageBounds(), query.view === 'flat'];
  const name = (key) => foreign(!flat && prefix.at(-1) === slash && key.length > prefix.length ? key.subarray(prefix.length) : key);
  // A state of the past may have to be built again, so only where the slider comes to rest.
  await slider(vault, 'change', async (at) => {
    const snapshot = await Snapshot.open(vault, at, prefix);
    const [{ items, rest, files }, count] = await Promise.all([listFolder(snapshot, { prefix, ...bounds, limit: shownRows }, flat), snapshot.count({ prefix })]);
    if (bounds.reverse) items.reverse();
    const cells = ({ folder, first: e, count: inside }) => (inside === 1 // a folder with one key would only cost a click
      ? [link('key', { key: formatKey(e.key), at: at && snapshot.at }, name(e.key)), number(e.n), recordLink(e.seq), [size(e.size), e.enc && quiet(' encrypted')], foreign(e.type ?? ''), short(e.value)]
      : [h('span', { class: 'folder' }, link('keys', { prefix: formatKey(folder), at }, name(folder))), '', '', inside && `${number(inside)} keys`, quiet('folder'), '']);
    const counted = count !== null && items.every((item) => item.count !== null);
    return () => {
      $('form').onformdata = ({ formData }) => at && formData.set('at', at);
      fill($('folders'), breadcrumbs(prefix, at, query.view));
      fill($('range'), counted ? `${number(items.reduce((sum, item) => sum + item.count, 0))} of ${number(count)} keys` : 'Keys', `, as of record ${number(snapshot.at)}. The proof shows that no key is omitted`,
        bounds.from && [', starting at ', foreign(bounds.from)], bounds.to && [', ending before ', foreign(bounds.to)], '.');
      fill($('pager'), pageLinks('keys', { prefix: query.prefix, view: query.view, at }, rest));
      fill($('entries'), table('Keys', ['Key', 'Version', 'Record', 'Size', 'Type', 'Value hash'], items.map(cells)));
      fill($('proof'), files.length === 1 && snapshot.signed ? proofFile({ file: files[0] })
        : h('p', { class: 'quiet' }, 'This page combines several proofs. For a single proof file, ', link('keys', { prefix: query.prefix, view: 'flat', at }, 'show every key'), ' as of a commit record.'));
    };
  });
});
