import { offerPackage } from './lib/auditpackage.js';
import { actorView, claimViews, markIf, reasonViews, writersOf } from './lib/author.js';
import { breadcrumbs } from './lib/breadcrumbs.js';
import { isLimited, offerChanges } from './lib/changelinks.js';
import { offerCSV } from './lib/csv.js';
import { baseName } from './lib/download.js';
import { statePath } from './lib/draw.js';
import { keptView } from './lib/kept.js';
import { slash } from './lib/keybytes.js';
import { rightsIn } from './lib/manage.js';
import { action, button, growing, ifAllowed, proofFile, query, queryNumber, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, link, number, parseKey, quiet, recordLink, recordTime, size, time, word } from './lib/show.js';
import { slider } from './lib/slider.js';
import { badge } from './lib/status.js';
import { showUnprovenDocument } from './lib/unproven.js';
import { differenceView, plainSize, valueView } from './lib/value.js';
import { openVault } from './lib/vault.js';
import { changeOf, provenVersion, saidPage, saidPages, versionListing } from './lib/versions.js';

async function versionAt(vault, key, at) {
  const proven = await provenVersion(vault, key, at);
  if (!proven) throw new Error(`Your access token gets no proof of this key as of record ${number(at)}. That requires a grant for the whole vault.`);
  return proven;
}

/** Who wrote a version, when and why. A role that may only prove keys with a prefix learns none of it. */
async function changeView(vault, version) {
  const [writer] = await writersOf(vault, [version]);
  if (!writer) return null;
  const reasons = await reasonViews(vault, writer);
  return h('div', { class: 'card' }, facts({
    [{ created: 'Created by', changed: 'Changed by', deleted: 'Deleted by' }[changeOf(version)]]: [h('strong', {}, actorView(writer)), markIf(writer.said), await claimViews(vault, writer)],
    When: [time(writer.time), markIf(writer.said)],
    Why: reasons.length > 0 ? reasons.map((reason) => h('div', {}, reason)) : quiet('No reason was given.'),
    'Request id': writer.id && foreign(writer.id),
    Signature: writer.sig && ['The record has a signature by ', foreign(writer.sig.key), ', which this page does not check.'],
  }));
}

/** The versions of a key, the newest first. A grant for a prefix gets the server's list. */
async function* history(vault, key, newest, said) {
  if (!newest) return;
  if (!said) yield* vault.versions(key, newest.seq);
  else for await (const page of saidPages({ key, history: true, seq: newest.seq, limit: 50 })) yield* page;
}

/** Returns a function that gives what the server says about the retention of a version. It asks for a page at a time. */
function retentionOf(vault, key) {
  const known = new Map();
  return async (version) => {
    if (version?.live && !known.has(version.seq)) {
      for (const said of (await ifAllowed(vault.saidKept(key, 50, version.seq + 1))) ?? []) known.set(Number(said.seq), said);
      if (!known.has(version.seq)) known.set(version.seq, undefined);
    }
    return known.get(version?.seq);
  };
}

async function* historyRows(vault, key, versions, move, kept) {
  for await (const version of versions) {
    const [writer] = version.record ? [version.record] : await writersOf(vault, [version]);
    const compare = async () => {
      const [before, after] = await Promise.all([versionAt(vault, key, version.seq - 1), writer.said ? versionAt(vault, key, version.seq) : { version }]);
      fill($('difference'), h('h2', {}, `Changes in version ${after.version?.n}`), await differenceView(vault, ...[before, after].map((it) => it.version && { ...it.version, key }))).focus();
    };
    const erased = Boolean((await kept?.(version))?.erased);
    const show = async () => {
      await move(version.seq);
      $('main').scrollIntoView();
    };
    yield [number(version.n), writer.said ? number(version.seq) : recordLink(version.seq), time(writer.time), [actorView(writer), await claimViews(vault, writer)], (await reasonViews(vault, writer)).map((reason) => h('div', {}, reason)),
      version.live ? [size(plainSize(version)), erased && [badge('erased', 'erased'), markIf(true)]] : 'deleted', [button('Show', show), button('Show changes', compare)]];
  }
}

function offerDownloads(vault, key, at) {
  const name = baseName(key) || 'key';
  offerCSV(() => versionListing(`${name}-history`, { key, history: true, seq: vault.size - 1 }));
  offerPackage({
    name,
    selection: { prefix: key, seq: at },
    // A package selects keys by a prefix.
    contents: async () => {
      const others = (await ifAllowed(saidPage({ prefix: key, deleted: true, seq: at, limit: 4 })))?.versions.filter((v) => v.key.length > key.length) ?? [];
      return ['every version of ', foreign(key), ' and of any key that begins with this name', others.length > 0 && [', such as ', others.map((v, i) => [i > 0 && ', ', h('strong', {}, foreign(v.key))])]];
    },
  });
}

start(async () => {
  const key = parseKey(query.key ?? '');
  if (key.length === 0) throw new Error('No document is selected. Choose one under Documents.');
  fill($('page-title'));
  fill($('subject'), foreign(key.subarray(key.lastIndexOf(slash, -2) + 1)));
  fill($('folders'), breadcrumbs(key, {}));
  const vault = await openVault();
  const now = await vault.key(key).catch((error) => showUnprovenDocument(vault, key, queryNumber('at'), error));
  if (!now) return;
  const rights = await ifAllowed(rightsIn(vault));
  fill($('tree'), statePath(now, isLimited(rights)));

  const kept = now.version && (await ifAllowed(vault.hasRetention())) ? retentionOf(vault, key) : undefined;

  const said = now.version && !(await ifAllowed(vault.record(now.version.seq)));

  let shown; // the record of the version whose value is on the page
  let moves = 0; // after the first, `now` may be long ago
  const move = await slider(vault, 'input', async (at) => {
    const proven = moves++ > 0 || at ? await versionAt(vault, key, at) : now;
    const { version } = proven;
    const absent = h('p', { class: 'empty' }, version ? `The proof shows that record ${number(version.seq)} deleted this document. Its earlier versions are listed below.` : `The proof shows that this document ${at ? 'had not been written yet' : 'has never been written'}.`);
    const view = !version?.live ? absent : version.seq !== shown && ((await ifAllowed(valueView(vault, { ...version, key }))) ?? h('p', {}, 'Your access token does not allow reading values.'));
    const change = version && version.seq !== shown && (await changeView(vault, version));
    const retention = await kept?.(version);
    return () => {
      if (!version || version.seq !== shown) fill($('change'), change);
      shown = version?.seq;
      fill($('folders'), breadcrumbs(key, { at }));
      fill($('outdated'), (version?.n ?? 0) < now.version?.n && h('p', { class: 'doubt' }, 'You are viewing the past. ', link('key', { key: query.key }, 'Show the current version'), '.'));
      if (view) fill($('value'), view);
      fill($('version'), version && facts({
        Number: version.n <= now.version?.n ? `${number(version.n)} of ${number(now.version.n)}` : `${number(version.n)}, newer than the history below`,
        Record: said ? number(version.seq) : recordLink(version.seq),
        ...(version.live && { Size: size(plainSize(version)), Type: version.type && foreign(version.type), Hash: code(version.value) }),
        Encrypted: version.enc && ['with data key ', code(version.enc.replace('ctr1.', '')), `. The hash is that of the ${size(version.size)} that are stored.`],
      }));
      fill($('kept'), keptView(retention));
      fill($('proof'), proofFile(proven, isLimited(rights)));
      if (now.version) offerDownloads(vault, key, at);
    };
  });
  $('form').onsubmit = action(async () => {
    await vault.update();
    await move(await vault.seqAt(recordTime($('time').value)));
  });
  offerChanges(rights, 'key', key);
  fill($('listed'), said && h('p', {}, 'Your access token gets no proofs of records, so this list is ', word(), '. A version is verified when you show it.'));
  await growing($('history'), 'History', ['Version', 'Record', 'Time', 'Author', 'Reason', 'Size', 'Content'], historyRows(vault, key, history(vault, key, now.version, said), move, kept));
});
