// Whether documents are erased, held or locked. All of it is the server's report about today, and reads no value.
import { ApiError } from './api.js';
import { ifAllowed } from './page.js';
import { h, roundUp, toBase64, word } from './show.js';
import { saidPages } from './versions.js';

/** @typedef {import('./snapshot.js').Version} Version */
/** @typedef {{ state?: string, erased?: { seq: number, time?: string }, class?: string, held?: boolean, locked?: boolean, until?: string }} Status */

/** @param {string} kind @param {string} text */
export const badge = (kind, text) => [' ', h('span', { class: `badge ${kind}` }, text)];

/** @param {string} [until] */
const lockText = (until = '') => (/^\d{4}-\d\d-\d\d/.test(until) ? `locked until ${roundUp(until).slice(0, 10)}` : 'locked');

/** The marks of a version that is not a deletion. @param {Status | undefined} status */
export function marks(status) {
  if (!status) return [badge('unknown', 'status unknown')];
  return [
    status.erased && badge('erased', 'erased'),
    status.state === 'writtenOff' && badge('erased', 'lost'),
    status.state === 'missing' && badge('missing', 'missing'),
    status.held && badge('held', 'legal hold'),
    status.locked && badge('locked', lockText(status.until)),
  ].filter(Boolean);
}

export const legend = () => ['Marks are the server\'s report as of today: ', word()];

/** @param {Version} version */
const nameOf = ({ key, seq }) => `${seq} ${toBase64(key)}`;

/** The documents of a page that no folder separates. @param {import('./folders.js').Item[]} items */
function runsOf(items) {
  /** @type {Version[][]} */
  const runs = [[]];
  for (const { single, first } of items) {
    if (!single) runs.push([]);
    else if (first.live) runs[runs.length - 1].push(first);
  }
  return runs.filter((run) => run.length > 0);
}

/**
 * Fetches the marks for a page of a folder, with one search for each run of documents.
 * @param {import('./snapshot.js').Vault} vault @param {import('./folders.js').Item[]} items @param {Uint8Array} prefix @param {number} at
 * @returns {Promise<(version: Version) => unknown[]>}
 */
export async function folderMarks(vault, items, prefix, at) {
  const runs = runsOf(items);
  if (runs.length === 0 || (await ifAllowed(vault.hasRetention())) === false) return () => [];
  const statuses = new Map();
  try {
    for (const run of runs) {
      let left = run.length;
      for await (const versions of saidPages({ prefix, start: run[0].key, limit: run.length, seq: at, status: 'any' })) {
        for (const version of versions) statuses.set(nameOf(version), version.status);
        left -= versions.length;
        if (left <= 0) break;
      }
    }
  } catch (error) {
    if (!(error instanceof ApiError)) throw error; // otherwise the list stays, and says that the status is unknown
  }
  return (version) => (version.live ? marks(statuses.get(nameOf(version))) : []);
}
