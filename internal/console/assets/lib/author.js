// Who wrote a record, when and why.
import { ApiError, ask } from './api.js';
import { ifAllowed } from './page.js';
import { foreign, h, quiet, visible, word } from './show.js';
import { briefView } from './value.js';
import { saidPage } from './versions.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {{ seq: number, time: string, actor?: string, id?: string, sig?: { key: string }, wide?: { count: number }, said?: boolean }} Writer A record; with `said`, what the server reports of it. */
/** @typedef {{ path: string, request: string, erased: string }} Part What a transaction says of itself. Its route and its media type end with `path`. */

const reason = { path: 'reason', request: 'Reason of a transaction', erased: 'The reason was erased.' };
const claimedActor = { path: 'claimed-actor', request: 'Claimed actor of a transaction', erased: 'a person whose name was erased.' };
const opsOf = new WeakMap(); // by writer, because both parts need them
const mostOps = 1000; // fetched only to look for a reason
const widestGap = 10; // records that cost about as much to fetch as one proof

/**
 * A refusal by the server does not hide the history. A failed proof still does.
 * @template T
 * @param {Promise<T>} promise
 * @param {T} instead
 */
const unlessRefused = (promise, instead) => promise.catch((error) => (error instanceof ApiError ? instead : Promise.reject(error)));

/** Proves records with few requests: those that are close together come at once. @param {Vault} vault @param {number[]} seqs ascending */
async function provenRecords(vault, seqs) {
  /** @type {number[][]} */
  const runs = [];
  seqs.forEach((seq, i) => (i > 0 && seq - seqs[i - 1] <= widestGap ? runs[runs.length - 1].push(seq) : runs.push([seq])));
  /** @param {number[]} run @returns {Promise<Writer[]>} */
  const read = async (run) => (run.length > 2 && (await ifAllowed(vault.records(run[0], run[run.length - 1] + 1))))
    || Promise.all(run.map(async (seq) => (await vault.record(seq)).record));
  return (await Promise.all(runs.map(read))).flat();
}

/**
 * The records that wrote some versions, in the same order. A grant for a prefix gets no proofs of records, and so the server's report.
 * @param {Vault} vault @param {{ key: Uint8Array, seq: number, time?: string, actor?: string }[]} versions With what the server has reported already.
 * @returns {Promise<(Writer | undefined)[]>}
 */
export async function writersOf(vault, versions) {
  const [first, ...rest] = [...new Set(versions.map(({ seq }) => seq))].sort((a, b) => a - b);
  const proven = first && (await ifAllowed(vault.record(first)));
  if (proven) {
    const records = new Map([proven.record, ...(await provenRecords(vault, rest))].map((record) => [record.seq, record]));
    return versions.map(({ seq }) => records.get(seq));
  }
  return Promise.all(versions.map(async (version) => {
    const { key, seq } = version;
    const said = version.time ? version : (await ifAllowed(saidPage({ key, seq, deleted: true })))?.versions[0];
    return said && { seq, time: said.time, actor: said.actor, said: true };
  }));
}

/** The mark for what is only the server's report. @param {boolean | undefined} said */
export const markIf = (said) => said && [' ', word()];

/** @param {Writer} writer */
export const actorView = ({ actor, said }) => (actor ? foreign(actor) : quiet(said && actor === undefined ? 'hidden from you' : 'not named'));

/** @param {string} text */
const reasonText = (text) => h('bdi', { class: 'foreign', dir: 'ltr' }, visible(text.slice(0, 4096), '\n\t'));

/** @param {number} seq @param {Part} part @returns {Promise<unknown[]>} */
async function saidViews(seq, part) {
  try {
    const answer = await ask(part.request, null, `/records/${document.body.dataset.vault}/${seq}/${part.path}`);
    return [[reasonText(await answer.text()), ' ', word()]];
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (error.erased) return [[quiet(part.erased), ' ', word()]];
    if (part === claimedActor && ['not_found', 'permission_denied'].includes(error.code)) return []; // the reason's view tells of a refusal
    if (error.code === 'not_found') return [[quiet('none given '), word()]];
    return [quiet(error.code === 'permission_denied' ? 'not available to your access token' : 'unreadable')];
  }
}

/** @param {Vault} vault @param {Writer} writer @param {Part} part */
async function viewsOf(vault, writer, part) {
  if (!opsOf.has(writer)) opsOf.set(writer, writer.said || (writer.wide?.count ?? 0) > mostOps ? null : unlessRefused(vault.ops(writer), null));
  const ops = await opsOf.get(writer);
  if (!ops) return saidViews(writer.seq, part);
  const views = [];
  for (const [i, op] of ops.entries()) {
    if (op.op === 'append' && op.type === `text/vnd.graven.${part.path}`) views.push(await unlessRefused(briefView(vault, { ...op, seq: writer.seq, op: i }, reasonText, part.erased), quiet('unreadable')));
  }
  return views;
}

/**
 * The reasons of a transaction. The list is empty only if a proof shows that it has none.
 * @param {Vault} vault @param {Writer} writer
 */
export const reasonViews = (vault, writer) => viewsOf(vault, writer, reason);

/**
 * The person for whom the actor of a transaction claims to act. It belongs after that actor, and never in its place.
 * @param {Vault} vault @param {Writer} writer
 */
export const claimViews = async (vault, writer) => (await viewsOf(vault, writer, claimedActor)).map((view) => h('div', {}, quiet('claims to act for '), view));

/**
 * The actor of a transaction, its claim and its reasons, for a cell of a table.
 * @param {Vault} vault @param {Writer} record
 */
export async function authorView(vault, record) {
  return [foreign(record.actor ?? ''), await claimViews(vault, record), (await reasonViews(vault, record)).map((view) => h('div', {}, quiet('Reason: '), view))];
}
