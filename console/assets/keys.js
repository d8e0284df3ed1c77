import { proofFile, query, start } from './lib/page.js';
import { $, fill, foreign, formatKey, keyLink, link, number, parseKey, quiet, recordLink, short, size, table } from './lib/show.js';
import { slider } from './lib/slider.js';
import { openVault } from './lib/vault.js';

const shownRows = 50;

start(async () => {
  $('open').onclick = () => link('key', { key: $('form').elements.prefix.value }).click();
  const vault = await openVault();
  const [prefix, from] = [parseKey(query.prefix ?? ''), query.from ? parseKey(query.from) : undefined];
  // A state of the past may have to be built again, so only where the slider comes to rest.
  await slider(vault, 'change', async (at) => {
    const list = await vault.list({ prefix, from, limit: shownRows + 1, at });
    const { count } = await vault.count(prefix, at);
    const [entries, next] = [list.entries.slice(0, shownRows), list.entries[shownRows]];
    return () => {
      fill($('range'), `${number(entries.length)} of ${number(count)} keys, as of the commit in record ${number(list.commit.seq)}. The proof shows that no key is omitted`, from && [', starting at ', foreign(from)], '.');
      fill($('pager'), from && link('keys', { prefix: query.prefix, at }, 'First'), next && link('keys', { prefix: query.prefix, from: formatKey(next.key), at }, 'Next'));
      fill($('entries'), table('Keys', ['Key', 'Version', 'Record', 'Size', 'Type', 'Value hash'],
        entries.map((e) => [keyLink(e.key, at && list.commit.seq), number(e.n), recordLink(e.seq), [size(e.size), e.enc && quiet(' encrypted')], foreign(e.type ?? ''), short(e.value)])));
      fill($('proof'), proofFile(list));
    };
  });
});
