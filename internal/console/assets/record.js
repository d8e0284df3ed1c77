import { Activity, largeOps, sentence } from './lib/activity.js';
import { changeLines } from './lib/columns.js';
import { merklePath } from './lib/draw.js';
import { button, growing, proofFile, queryNumber, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, link, number, opKey, quiet, recordLink, size, time, visible } from './lib/show.js';
import { inSQL, isBookkeeping, significant } from './lib/sql.js';
import { valueView } from './lib/value.js';
import { openVault } from './lib/vault.js';

const plain = (it) => (typeof it === 'object' ? JSON.stringify(it, (_, v) => (v instanceof Uint8Array ? new TextDecoder().decode(v) : v)) : it);

function* opRows(vault, seq, ops) {
  for (const [i, op] of ops.entries()) {
    const { op: kind, key, space, ...rest } = op;
    const show = async () => fill($('value'), h('h2', {}, `Value of operation ${i}`), await valueView(vault, { ...op, seq, op: i })).scrollIntoView({ block: 'nearest' });
    const condition = kind === 'if' ? rest : op.if;
    yield [i, kind, key && opKey(op), op.n, op.prev > 0 && recordLink(op.prev), kind !== 'if' && op.value && [button('Show', show), size(op.size), ' ', foreign(op.type ?? ''), op.enc && quiet(' encrypted')], condition && code(plain(condition))];
  }
}

function columnLines(columns) {
  if (!columns) return quiet('This row cannot be shown here: it is too large, malformed, erased or lost, or it is encrypted and this page has no WebCrypto. Use the command graven show.');
  return changeLines(columns);
}

async function* sqlRows(changes, seq, ops) {
  let last;
  for (const [i, op] of significant(ops).filter(([, op]) => inSQL(op))) {
    const change = await changes.describe(seq, op);
    if (change && change.text === last) continue; // the second operation of a rename
    last = change?.text;
    yield [i, change ? code(change.text) : [`${op.op} `, opKey(op)], change?.columns && columnLines(await change.columns())];
  }
}

async function showSummary(activity, record) {
  fill($('sentence'), sentence(await activity.describe(record)));
  const claim = await activity.claim(record);
  fill($('about'), facts({ Actor: claim.length > 0 && [foreign(record.actor ?? ''), claim], When: time(record.time), Reason: await activity.reason(record), 'Retention class': record.kind === 'tx' && record.class }));
}

start(async () => {
  const vault = await openVault();
  const seq = queryNumber('seq') ?? vault.size - 1;
  if (seq >= vault.size) throw new Error(`Record ${number(seq)} does not exist. The newest record is ${number(vault.size - 1)}.`);
  const proven = await vault.record(seq);
  const { ops, ...fields } = proven.record;
  fill($('subject'), number(seq));
  fill($('pager'), seq > 0 && link('record', { seq: seq - 1 }, 'Previous'), seq + 1 < vault.size && link('record', { seq: seq + 1 }, 'Next'), link('log', { to: seq }, 'Show in Activity'));
  fill($('fields'), facts({ ...Object.fromEntries(Object.entries(fields).map(([name, it]) => [name, it !== '' && code(plain(it))])), time: time(fields.time) }));
  fill($('line'), visible(proven.line));
  fill($('tree'), merklePath(proven));
  fill($('proof'), proofFile(proven));
  const activity = new Activity(vault, largeOps);
  await showSummary(activity, proven.record);
  const known = await activity.ops(proven.record);
  // The stored form of the vault's own keys adds little to the sentence.
  Object.assign($('operations'), { hidden: known?.length === 0, open: !known?.every((op) => op.space === '00') });
  const showOps = async () => {
    const all = known ?? (await vault.ops(proven.record));
    if (!known) await showSummary(activity, { ...fields, ops: all, wide: undefined });
    const stored = () => growing($('ops'), 'Operations', ['Operation', 'Kind', 'Key', 'Version', 'Record of previous version', 'Value', 'Condition'], opRows(vault, seq, all), 50);
    if (!all.some((op) => inSQL(op) && !isBookkeeping(op))) return stored();
    await growing($('sql'), 'Changes in SQL', ['Operation', 'Change', 'Columns'], sqlRows(activity.changes, seq, all), 20);
    return all.every(inSQL) ? fill($('ops'), h('p', {}, button('Show all operations as stored', stored))) : stored();
  };
  if (!known) fill($('ops'), button(`Fetch and verify its ${number(fields.wide.count)} operations, ${size(fields.wide.size)}`, showOps));
  else if (ops ?? fields.wide) await showOps();
});
