import { formatName, parseName, readCatalog, readValues, rowLink, rowName, rowsOf } from './lib/catalog.js';
import { rowChange } from './lib/columns.js';
import { isEventBatch } from './lib/counts.js';
import { hintedKeys, hintedRows, provenChanges } from './lib/differences.js';
import { element } from './lib/element.js';
import { join } from './lib/keybytes.js';
import { rightsIn } from './lib/manage.js';
import { button, growing, ifAllowed, latest, query, start } from './lib/page.js';
import { positionOf } from './lib/position.js';
import { ownPrefix } from './lib/refusal.js';
import { $, fill, foreign, formatKey, h, keyLink, link, number, parseKey, quiet, recordLink, short, table, time, utf8, word } from './lib/show.js';
import { Snapshot } from './lib/snapshot.js';
import { briefView, differenceView } from './lib/value.js';
import { openVault } from './lib/vault.js';
import { requireFolder } from './lib/versions.js';

/** @typedef {import('./lib/differences.js').Change} Change */
/** @typedef {import('./lib/differences.js').Page} Page */
/** @typedef {import('./lib/differences.js').Side} Side */
/** @typedef {import('./lib/catalog.js').Table} Table */
/** @typedef {{ name: string, dropped: boolean, tables: (Table | undefined)[], sides: (Side | null)[] }} Pair One table at both times. */

const shownChanges = 25;
const readInFull = 1000; // keys or rows
const recentRecords = 100;

/** @param {Change} change */
const kindOf = ({ before, after }) => (before ? (after ? 'changed' : 'deleted') : 'added');
/** @param {Change} change */
const badge = (change) => h('span', { class: kindOf(change) }, kindOf(change));

/** @param {Change[]} changes */
const tally = (changes) => ['added', 'changed', 'deleted'].flatMap((kind) => {
  const { length } = changes.filter((change) => kindOf(change) === kind);
  return length > 0 ? `${number(length)} ${kind}` : [];
}).join(', ') || 'no changes';

/** @param {(Side | null)[]} sides */
const countsOf = (sides) => Promise.all(sides.map((side) => (side ? side.snapshot.count(side) : 0)));
/** @param {(number | null)[]} counts */
const isLong = (counts) => counts.some((count) => count === null || count > readInFull);

/**
 * Shows a page of changes, and says whether it is proven to be complete.
 * @param {(Side | null)[]} sides
 * @param {object} kept The parameters of links to other pages.
 * @param {(after: Uint8Array | undefined) => Promise<Page | null> | null} hinted
 * @param {string[]} heads
 * @param {(change: Change) => Promise<unknown[]>} cells
 */
async function showChanges(sides, kept, hinted, heads, cells) {
  // The parameter has a leading mark, because the id of a key that equals the prefix is empty.
  const after = query.after ? parseKey(query.after).subarray(1) : undefined;
  const quick = !query.complete && isLong(await countsOf(sides)) ? await hinted(after) : null;
  const { changes, more } = quick ?? (await provenChanges(sides, after, shownChanges, (compared) => fill($('range'), `Comparing: ${number(compared)} read so far…`)));
  const rows = await Promise.all(changes.map(cells));
  const same = { ...kept, complete: query.complete };
  fill($('range'), `${more || after ? 'On this page' : 'In all'}: ${tally(changes)}. `, quick
    ? ['Each change is verified. That there are no others is ', word(), '. ', link('compare', { ...kept, after: query.after, complete: 1 }, 'Verify that too')]
    : '✓ Verified, and the proofs show that no change is omitted.');
  fill($('pager'), after && link('compare', same, 'First'), more && link('compare', { ...same, after: formatKey(join(Uint8Array.of(0x2e), changes[changes.length - 1].id)) }, 'Next'));
  fill($('changes'), rows.length > 0 && table('Changes', heads, rows));
}

/** @param {Snapshot[]} snapshots @param {Uint8Array} prefix @param {object} moments */
function compareKeys(snapshots, prefix, moments) {
  const [{ vault }, to] = snapshots;
  const sides = snapshots.map((snapshot) => ({ snapshot, prefix }));
  /** @param {Change['before']} version */
  const value = async (version) => version && ((await ifAllowed(briefView(vault, version))) ?? short(version.value));
  const details = latest(async (/** @type {Uint8Array} */ key, /** @type {Change} */ { before, after }) => {
    fill($('difference'), h('h2', {}, 'Changes in ', foreign(key)), await differenceView(vault, before, after)).focus();
  });
  return showChanges(sides, { ...moments, prefix: query.prefix }, (after) => hintedKeys(sides, after, shownChanges), ['Change', 'Key', 'Before', 'After', 'Details'], async (change) => {
    const key = join(prefix, change.id);
    const stream = !change.before && isEventBatch(change.after ?? {}) && new TextDecoder().decode(key).split('/')[1];
    if (stream) return [badge(change), ['events of the stream ', link('events', { stream, order: 'newest' }, foreign(stream))], '', '', ''];
    return [badge(change), keyLink(key, to.at), ...(await Promise.all([value(change.before), value(change.after)])), button('Show changes', () => details(key, change))];
  });
}

/** Matches tables by their identity, which a rename keeps. @param {Snapshot[]} snapshots */
async function pairTables(snapshots) {
  const catalogs = await Promise.all(snapshots.map(readCatalog));
  /** @type {Map<number, Pair>} */
  const pairs = new Map();
  for (const { name, numbers: [identity] } of [...catalogs[1].tables, ...catalogs[0].tables]) {
    const tables = catalogs.map((catalog) => catalog.tables.find((t) => t.numbers[0] === identity));
    if (!pairs.has(identity)) pairs.set(identity, { name, dropped: !tables[1], tables, sides: tables.map((t, i) => (t ? { snapshot: snapshots[i], ...rowsOf(t) } : null)) });
  }
  return { catalog: catalogs[1], pairs: [...pairs.values()], unreadable: [...new Set(catalogs.flatMap((catalog) => catalog.unreadable))] };
}

/** @param {Pair} pair */
function definitionChange({ tables: [was, now] }) {
  if (!was || !now) return was ? h('span', { class: 'deleted' }, 'dropped') : h('span', { class: 'added' }, 'created');
  if (was.name !== now.name) return ['renamed from ', foreign(was.name)];
  if (was.stem !== now.stem) return 'truncated or rewritten';
  return was.version.value === now.version.value ? quiet('unchanged') : 'altered';
}

/** @param {Snapshot[]} snapshots @param {object} moments */
async function summarizeTables(snapshots, moments) {
  const found = await ifAllowed(pairTables(snapshots));
  if (!found) return fill($('tables'), h('p', { class: 'quiet' }, 'Your access token does not allow reading tables.'));
  const { pairs, unreadable } = found;
  async function* lines() {
    for (const pair of pairs) {
      const counts = await countsOf(pair.sides);
      const rows = isLong(counts) ? 'compare the rows' : tally((await provenChanges(pair.sides, undefined, Infinity)).changes);
      const open = link('compare', { ...moments, table: formatName(pair.name), dropped: pair.dropped ? 1 : null }, rows);
      yield [foreign(pair.name), definitionChange(pair), ...counts.map((count, i) => pair.sides[i] && count !== null && number(count)), rows === 'no changes' ? quiet(rows) : open];
    }
  }
  const body = h('div', {});
  await growing(body, 'Tables', ['Table', 'Definition', 'Rows before', 'Rows after', 'Changes in rows'], lines());
  return fill($('tables'), h('h2', {}, 'Tables'), body, unreadable.map((/** @type {string} */ name) => h('p', { class: 'problem' }, 'The table ', foreign(name), ' is not compared, because its definition cannot be read here.')));
}

/** @param {Snapshot[]} snapshots @param {string} name @param {object} moments */
async function compareRows(snapshots, name, moments) {
  const { catalog, pairs } = await pairTables(snapshots);
  const named = pairs.filter((p) => p.name === name);
  const pair = named.find((p) => p.dropped === Boolean(query.dropped)) ?? named[0] ?? pairs.find((p) => p.tables[0]?.name === name);
  fill($('heading'), 'Rows of ', foreign(name));
  fill($('tables'), h('p', {}, pair && ['Definition of the table: ', definitionChange(pair), '. '], link('compare', moments, 'Compare all keys and tables')));
  if (!pair) return fill($('range'), 'The proofs show that there is no table of this name at either time.');
  const [was, now] = pair.tables;
  /** @param {Uint8Array | undefined} after */
  const hinted = (after) => (now && was?.version.seq === now.version.seq ? hintedRows(pair.sides.filter((side) => side !== null), catalog, now, after, shownChanges) : null);
  return showChanges(pair.sides, { ...moments, table: query.table, dropped: query.dropped }, hinted, ['Change', 'Row', 'Columns'], async (change) => {
    const [before, after] = await Promise.all([change.before, change.after].map(async (version, i) => {
      const definition = pair.tables[i];
      return version && definition ? { table: definition, row: await readValues(snapshots[i].vault, definition, version) } : null;
    }));
    // A deleted row's history, with the delete, is at the later time if the table still has the same keys.
    const side = after || was?.stem === now?.stem ? 1 : 0;
    const definition = /** @type {Table} */ (pair.tables[side]);
    return [badge(change), rowLink(definition, change.id, snapshots[side].at, foreign(rowName(definition, change.id))), rowChange(before, after)];
  });
}

/** A grant for a prefix can compare only its own keys. Returns that prefix if it is not a folder. @param {import('./lib/snapshot.js').Vault} vault */
async function goToOwnFolder(vault) {
  const prefix = ownPrefix((await ifAllowed(rightsIn(vault))) ?? {});
  if (!prefix.endsWith('/')) return utf8(prefix);
  location.replace(link('compare', { ...query, prefix: formatKey(utf8(prefix)) }).href);
  return /** @type {Promise<Uint8Array>} */ (new Promise(() => {}));
}

start(async () => {
  const [folder, name] = [parseKey(query.prefix ?? ''), parseName(query.table)];
  if (name !== undefined) {
    element('prefix', HTMLElement).replaceWith(h('input', { type: 'hidden', name: 'table', value: query.table }));
  }
  const vault = await openVault();
  const prefix = folder.length === 0 && name === undefined ? await goToOwnFolder(vault) : folder;
  if (folder.length > 0 && (await vault.count(prefix)).count === 0) await requireFolder(folder);
  const to = (await positionOf(vault, query.to ?? '')) ?? vault.size - 1;
  const from = query.from?.trim() ? ((await positionOf(vault, query.from)) ?? to) : Math.max(1, to - recentRecords);
  if (from > to) throw new Error(`"From" is record ${number(from)}, which is later than "To", record ${number(to)}. Exchange them.`);
  element('from', HTMLInputElement).value ||= String(from);
  const snapshots = await Promise.all([from, to].map((at) => Snapshot.open(vault, at, prefix)));
  const [first, second] = await Promise.all(snapshots.map(async ({ at }) => {
    const proven = await ifAllowed(vault.record(at));
    return ['record ', recordLink(at), proven && [' (', time(proven.record.time), ')']];
  }));
  fill($('moments'), 'From ', first, ' to ', second, '.');
  // Links name both records, so that all pages of a comparison are about the same two.
  const moments = { from: snapshots[0].at, to: snapshots[1].at };
  if (name !== undefined) return compareRows(snapshots, name, moments);
  return Promise.all([compareKeys(snapshots, prefix, moments), prefix.length === 0 && !query.after && summarizeTables(snapshots, moments)]);
});
