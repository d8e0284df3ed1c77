// Finds the keys or rows that differ between two snapshots.
//
// Reading both lists proves that no change is omitted, but takes as long as they are. For long lists the server is
// asked what has changed. Each change that it names is then proven, but it could leave one out.
import { ProofError } from '../../verifier/index.js';
import { ApiError } from './api.js';
import { idOfValues, quoted, sqlName } from './catalog.js';
import { join, order, startsWith } from './keybytes.js';
import { ifAllowed } from './page.js';
import { formatKey, fromBase64, utf8 } from './show.js';
import { readOnly } from './sqlbox.js';

/** @typedef {import('./snapshot.js').Version} Version */
/** @typedef {import('./snapshot.js').Keys & { snapshot: import('./snapshot.js').Snapshot }} Side */
/** @typedef {{ id: Uint8Array, before: Version | null, after: Version | null }} Change `id` is the key without the prefix of its side. */
/** @typedef {{ changes: Change[], more: boolean }} Page */

const listLimit = 500;
const mostHinted = 10_000; // with more changed rows, reading the lists soon fills a page

/** @param {Change} change */
const differs = ({ before, after }) => before?.value !== after?.value;

/**
 * @param {Side | null} side Null for a table that does not exist.
 * @param {Uint8Array | undefined} after
 * @returns {AsyncGenerator<{ id: Uint8Array, version: Version }, void>}
 */
async function* entries(side, after) {
  if (!side) return;
  const { snapshot, space, prefix } = side;
  /** @type {Uint8Array | undefined} */
  let from = after && join(prefix, after);
  do {
    const page = await snapshot.list({ space, prefix, from, limit: listLimit });
    for (const version of page.entries) {
      const id = version.key.subarray(prefix.length);
      if (!after || order(id, after) > 0) yield { id, version };
    }
    from = page.rest;
  } while (from);
}

/**
 * The first changes after an id, with proof that none is omitted.
 * @param {(Side | null)[]} sides @param {Uint8Array | undefined} after @param {number} limit
 * @param {(compared: number) => void} [progress]
 * @returns {Promise<Page>}
 */
export async function provenChanges(sides, after, limit, progress) {
  const [older, newer] = sides.map((side) => entries(side, after));
  let [a, b] = (await Promise.all([older.next(), newer.next()])).map(({ value }) => value || null);
  const changes = [];
  for (let compared = 1, least; (least = !a || (b && order(b.id, a.id) < 0) ? b : a); compared++) {
    const { id } = least;
    const [before, now] = [a, b].map((it) => (it && order(it.id, id) === 0 ? it.version : null));
    const change = { id, before, after: now };
    if (differs(change) && changes.push(change) > limit) return { changes: changes.slice(0, limit), more: true };
    if (before) a = (await older.next()).value || null;
    if (now) b = (await newer.next()).value || null;
    if (compared % listLimit === 0) progress?.(compared);
  }
  return { changes, more: false };
}

/** @param {Side[]} sides @param {Uint8Array} id @returns {Promise<Change>} */
async function lookUp(sides, id) {
  const [before, after] = await Promise.all(sides.map(({ snapshot, space, prefix }) => snapshot.get(space, join(prefix, id))));
  return { id, before, after };
}

/**
 * The changed keys that the server names, or null if the token may not ask.
 * @param {Side[]} sides @param {Uint8Array | undefined} after @param {number} limit
 * @returns {Promise<Page | null>}
 */
export async function hintedKeys(sides, after, limit) {
  const [{ snapshot: from, prefix }, { snapshot: to }] = sides;
  const said = await ifAllowed(from.vault.saidDiff(prefix, from.at, to.at, after && join(prefix, after), limit + 1));
  if (!said) return null;
  /** @type {Record<string, { key?: string, key64?: string, value?: string } | undefined>[]} */
  const claims = said.changes ?? [];
  let last = after;
  const changes = await Promise.all(claims.slice(0, limit).map(async (claim) => {
    const entry = claim.before ?? claim.after;
    const key = entry?.key64 ? fromBase64(entry.key64) : utf8(entry?.key ?? '');
    const id = key.subarray(prefix.length);
    const inOrder = key.length > 0 && startsWith(key, prefix) && (!last || order(last, id) < 0);
    last = id;
    const change = inOrder && (await lookUp(sides, id));
    if (change && differs(change) && change.before?.value === claim.before?.value && change.after?.value === claim.after?.value) return change;
    throw new ProofError('proof', `The server lists a change of the key ${formatKey(key)} that is out of order, or that the proofs contradict.`);
  }));
  return { changes, more: claims.length > limit };
}

/**
 * The changed rows that the server names, or null if only the lists can tell. The table must have the same definition
 * on both sides.
 * @param {Side[]} sides @param {import('./catalog.js').Catalog} catalog @param {import('./catalog.js').Table} table
 * @param {Uint8Array | undefined} after @param {number} limit
 * @returns {Promise<Page | null>}
 */
export async function hintedRows(sides, catalog, table, after, limit) {
  if (table.places.length === 0 || table.encrypted) return null; // SQL does not name such rows, or leaves out the erased ones
  const [{ snapshot: from }, { snapshot: to }] = sides;
  const columns = table.places.map((i) => `format('%s', ${quoted(table.columns[i].name)})`);
  const sql = `SELECT DISTINCT ${columns.join(', ')} FROM ${sqlName(catalog, `${table.name}_diff`, 'graven')}(${from.at}, ${to.at}) LIMIT ${mostHinted + 1}`;
  const said = await readOnly(from.vault, sql).catch((error) => (error instanceof ApiError && error.code !== 'unauthenticated' ? null : Promise.reject(error)));
  const ids = said?.rows.map((row) => idOfValues(table, row.map(String))).filter((id) => id !== null) ?? [];
  if (ids.length !== said?.rows.length || ids.length > mostHinted) return null;
  const wanted = ids.sort(order).filter((id, i) => (i === 0 || order(ids[i - 1], id) < 0) && (!after || order(after, id) < 0));
  const changes = await Promise.all(wanted.slice(0, limit).map((id) => lookUp(sides, id)));
  // SQL may print a value differently from its key, so a false hint is no proof of a lie.
  return changes.every(differs) ? { changes, more: wanted.length > limit } : null;
}
