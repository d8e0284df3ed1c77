import { merklePath } from './lib/draw.js';
import { button, growing, proofFile, queryNumber, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, link, number, opKey, recordLink, size, time, visible } from './lib/show.js';
import { valueView } from './lib/value.js';
import { openVault } from './lib/vault.js';

const plain = (it) => (typeof it === 'object' ? JSON.stringify(it, (_, v) => (v instanceof Uint8Array ? new TextDecoder().decode(v) : v)) : it);

function* opRows(vault, seq, ops) {
  for (const [i, op] of ops.entries()) {
    const { op: kind, key, space, ...rest } = op;
    const show = async () => fill($('value'), h('h2', {}, `Value of operation ${i}`), await valueView(vault, { ...op, seq, op: i })).scrollIntoView({ block: 'nearest' });
    const condition = kind === 'if' ? rest : op.if;
    yield [i, kind, key && opKey(op), op.n, op.prev > 0 && recordLink(op.prev), kind !== 'if' && op.value && [button('Show', show), size(op.size), ' ', foreign(op.type ?? '')], condition && code(plain(condition))];
  }
}

start(async () => {
  const vault = await openVault();
  const seq = queryNumber('seq') ?? vault.size - 1;
  if (seq >= vault.size) throw new Error(`Record ${number(seq)} does not exist. The newest record is ${number(vault.size - 1)}.`);
  const proven = await vault.record(seq);
  const { ops, ...fields } = proven.record;
  fill($('subject'), number(seq));
  fill($('pager'), seq > 0 && link('record', { seq: seq - 1 }, 'Previous'), seq + 1 < vault.size && link('record', { seq: seq + 1 }, 'Next'), link('log', { to: seq }, 'Show in the log'));
  fill($('fields'), facts({ ...Object.fromEntries(Object.entries(fields).map(([name, it]) => [name, it !== '' && code(plain(it))])), time: time(fields.time) }));
  fill($('line'), visible(proven.line));
  fill($('tree'), merklePath(proven));
  fill($('proof'), proofFile(proven));
  const showOps = async () => growing($('ops'), 'Operations', ['Operation', 'Kind', 'Key', 'Version', 'Record of previous version', 'Value', 'Condition'], opRows(vault, seq, await vault.ops(proven.record)), 50);
  if (fields.wide?.size > 32_000) fill($('ops'), button(`Fetch and verify its ${number(fields.wide.count)} operations, ${size(fields.wide.size)}`, showOps));
  else if (ops ?? fields.wide) await showOps();
});
