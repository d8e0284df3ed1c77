import { offerPackage } from './lib/auditpackage.js';
import { actorView, markIf, writersOf } from './lib/author.js';
import { breadcrumbs } from './lib/breadcrumbs.js';
import { isLimited, offerChanges } from './lib/changelinks.js';
import { Tally, othersIn } from './lib/counts.js';
import { offerCSV } from './lib/csv.js';
import { baseName } from './lib/download.js';
import { typeOf } from './lib/filetypes.js';
import { listFolder } from './lib/folders.js';
import { slash } from './lib/keybytes.js';
import { rightsIn } from './lib/manage.js';
import { ifAllowed, isRefusal, proofFile, query, start } from './lib/page.js';
import { pageBounds, pageLinks } from './lib/paging.js';
import { switchOf } from './lib/parameters.js';
import { $, fill, foreign, formatKey, h, link, number, parseKey, quiet, recordLink, size, table, time } from './lib/show.js';
import { slider } from './lib/slider.js';
import { Snapshot } from './lib/snapshot.js';
import { badge, folderMarks, legend } from './lib/status.js';
import { showUnprovenFolder } from './lib/unproven.js';
import { plainSize } from './lib/value.js';
import { openVault } from './lib/vault.js';
import { saidPage, versionListing } from './lib/versions.js';

const shownRows = 50;

/** Leads a grant for a prefix from a folder above that prefix down to its own keys. */
async function goToGranted(prefix, refusal) {
  const granted = isRefusal(refusal) && (await ifAllowed(saidPage({ prefix, limit: 1 })))?.prefix;
  if (!(granted?.length > prefix.length)) return;
  location.replace(link('keys', { ...query, prefix: formatKey(granted) }).href);
  await new Promise(() => {});
}

function offerDownloads(vault, prefix, deleted, snapshot, at) {
  const name = baseName(prefix) || vault.name;
  offerCSV(() => ({ ...versionListing(name, { prefix, deleted, seq: snapshot.at }), note: () => 'The file includes the documents in subfolders.' }));
  offerPackage({
    name,
    selection: { prefix, seq: at && snapshot.at },
    contents: () => (prefix.length > 0 ? ['every version of the documents whose names begin with ', foreign(prefix)] : 'every version of all documents and tables of this vault'),
  });
}

start(async () => {
  $('open').onclick = () => link('key', { key: $('form').elements.prefix.value }).click();
  const deleted = switchOf('deleted');
  const vault = await openVault();
  const rights = await ifAllowed(rightsIn(vault));
  const [prefix, bounds, flat] = [parseKey(query.prefix ?? ''), pageBounds(), query.view === 'flat'];
  const name = (key) => foreign(!flat && prefix.at(-1) === slash && key.length > prefix.length ? key.subarray(prefix.length) : key);
  $('past').open = flat || (prefix.at(-1) ?? slash) !== slash;
  // A state of the past may have to be built again, so only where the slider comes to rest.
  await slider(vault, 'change', async (at) => {
    const snapshot = await Snapshot.open(vault, at, prefix);
    const [{ items, rest, files }, count, others] = await Promise.all([listFolder(snapshot, { prefix, ...bounds, limit: shownRows, deleted }, flat), snapshot.count({ prefix }), othersIn(snapshot, prefix)]);
    if (bounds.reverse) items.reverse();
    const keys = items.filter((item) => item.single).map((item) => item.first); // a folder with one key would only cost a click
    const [writers, marksOf] = await Promise.all([writersOf(vault, keys), folderMarks(vault, items, prefix, snapshot.at)]);
    const kept = { view: query.view, deleted: deleted ? 1 : undefined, at };
    const keyCells = (e, writer) => [
      [link('key', { key: formatKey(e.key), at: at && snapshot.at }, name(e.key)), e.live ? marksOf(e) : badge('gone', 'deleted')], writer && time(writer.time), writer && actorView(writer),
      e.live && [size(plainSize(e)), e.enc && quiet(' encrypted')], e.live && typeOf(e), number(e.n), writer && !writer.said ? recordLink(e.seq) : number(e.seq)];
    const cells = ({ folder, first, single, count: inside }) => (single ? keyCells(first, writers[keys.indexOf(first)])
      : [h('span', { class: 'folder' }, link('keys', { prefix: formatKey(folder), ...kept }, name(folder))), '', '', others && inside !== null && new Tally(others).addFolder(folder, inside).text(), 'Folder', '', '']);
    const counted = others && count !== null && items.every((item) => item.count !== null);
    const shown = () => items.reduce((tally, it) => (it.folder && !it.single ? tally.addFolder(it.folder, it.count) : tally.addKeys(it.first.key, it.count)), new Tally(others));
    const said = writers.some((writer) => writer?.said);
    return () => {
      $('form').onformdata = ({ formData }) => at && formData.set('at', at);
      fill($('folders'), breadcrumbs(prefix, kept));
      fill($('earlier'), at > snapshot.at && h('p', { class: 'doubt' }, `Your access gets no proof of this folder as of record ${number(at)}. This is the nearest earlier state that it can prove.`));
      fill($('range'), counted ? new Tally(others).addFolder(prefix, count).text(shown()) : 'Documents', deleted && ', and the deleted ones', `, as of record ${number(snapshot.at)}. The proof shows that none is omitted`,
        bounds.from && [', starting at ', foreign(bounds.from)], bounds.to && [', ending before ', foreign(bounds.to)], '.');
      fill($('pager'), pageLinks('keys', { prefix: query.prefix, ...kept }, rest));
      fill($('legend'), keys.some((key) => marksOf(key).length > 0) && legend());
      $('entries').classList.toggle('folders-only', keys.length === 0);
      fill($('entries'), table('Documents', ['Name', ['Last change', markIf(said)], ['Author', markIf(said)], 'Size', 'Type', 'Version', 'Record'], items.map(cells)));
      fill($('proof'), files.length === 1 && snapshot.signed ? proofFile({ file: files[0] }, isLimited(rights))
        : h('details', {}, h('summary', {}, 'Proof file'), 'This page combines several proofs. For a single proof file, ', link('keys', { prefix: query.prefix, ...kept, view: 'flat' }, 'show every document'), ' as of a commit record.'));
      offerDownloads(vault, prefix, deleted, snapshot, at);
    };
  }).catch(async (error) => {
    await goToGranted(prefix, error);
    await showUnprovenFolder(vault, { prefix, deleted }, error);
  });
  offerChanges(rights, 'prefix', prefix);
});
