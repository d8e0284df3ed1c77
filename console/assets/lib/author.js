// Who wrote a record, and why.
import { ApiError } from './api.js';
import { foreign, h, quiet } from './show.js';
import { briefView } from './value.js';

const reasonType = 'text/vnd.graven.reason';
const mostOps = 1000; // fetched only to look for a reason

/** A refusal by the server does not hide the history. A failed proof still does. */
const unlessRefused = (promise, instead) => promise.catch((error) => (error instanceof ApiError ? instead : Promise.reject(error)));

/** The actor of a transaction and its reasons, for a cell of a table. */
export async function authorView(vault, record) {
  const view = [foreign(record.actor ?? '')];
  const ops = record.wide?.count > mostOps ? [] : await unlessRefused(vault.ops(record), []);
  for (const [i, op] of ops.entries()) {
    if (op.op !== 'append' || op.type !== reasonType) continue;
    view.push(h('div', {}, quiet('Reason: '), await unlessRefused(briefView(vault, { ...op, seq: record.seq, op: i }), quiet('unreadable'))));
  }
  return view;
}
