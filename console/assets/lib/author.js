// Who wrote a record, and why.
import { ApiError } from './api.js';
import { foreign, h, quiet } from './show.js';
import { briefView } from './value.js';

const reasonType = 'text/vnd.graven.reason';
const mostOps = 1000; // fetched only to look for a reason

/**
 * A refusal by the server does not hide the history. A failed proof still does.
 * @template T
 * @param {Promise<T>} promise
 * @param {T} instead
 */
const unlessRefused = (promise, instead) => promise.catch((error) => (error instanceof ApiError ? instead : Promise.reject(error)));

/**
 * The actor of a transaction and its reasons, for a cell of a table.
 * @param {Awaited<ReturnType<typeof import('./vault.js').openVault>>} vault
 * @param {{ seq: number, actor?: string, wide?: { count: number } }} record
 */
export async function authorView(vault, record) {
  const view = [foreign(record.actor ?? '')];
  const ops = (record.wide?.count ?? 0) > mostOps ? [] : await unlessRefused(vault.ops(record), []);
  for (const [i, op] of ops.entries()) {
    if (op.op !== 'append' || op.type !== reasonType) continue;
    view.push(h('div', {}, quiet('Reason: '), await unlessRefused(briefView(vault, { ...op, seq: record.seq, op: i }), quiet('unreadable'))));
  }
  return view;
}
