// Groups keys into folders. A list that runs into a large folder continues after it, so the size of a folder costs nothing.
import { isEventBatch } from './counts.js';
import { order, slash, startsWith } from './keybytes.js';

/** @typedef {{ folder?: Uint8Array, first: import('./snapshot.js').Version, count: number | null, single: boolean, skipped?: boolean }} Item `count` is of the keys with a value. */

const probeLimit = 4; // keys to read after a list that showed only one folder: the next may be as large

/**
 * One page of the keys and folders directly below a prefix, in the order in which they were read.
 * @param {import('./snapshot.js').Snapshot} snapshot
 * @param {import('./snapshot.js').Range} range
 * @param {boolean} flat Do not group keys.
 */
export async function listFolder(snapshot, range, flat) {
  const { prefix, reverse } = range;
  /** @type {Item[]} */
  const items = [];
  const files = [];
  let rest = reverse ? range.to : range.from;
  /** @param {number} limit */
  const read = (limit) => snapshot.list({ ...range, [reverse ? 'to' : 'from']: rest, limit });
  let limit = range.limit;
  do {
    const page = await read(limit);
    const known = items.length;
    files.push(page.file);
    for (const entry of page.entries) {
      const end = flat ? 0 : entry.key.indexOf(slash, prefix.length) + 1;
      const folder = end > 0 ? entry.key.subarray(0, end) : undefined;
      const last = items.at(-1);
      if (folder && last?.folder && order(folder, last.folder) === 0) Object.assign(last, { count: (last.count ?? 0) + Number(entry.live), single: false });
      else items.push({ folder, first: entry, count: Number(entry.live), single: !folder || !isEventBatch(entry) }); // a batch's name says less than its folder's
    }
    rest = page.rest;
    const last = items.at(-1);
    if (rest && last?.folder && startsWith(rest, last.folder)) {
      Object.assign(last, { skipped: true, single: false });
      rest = reverse ? last.folder : last.folder.with(-1, slash + 1);
    }
    limit = Math.min(range.limit - items.length, items.length - known === 1 ? probeLimit : Infinity);
  } while (rest && limit > 0);

  if (rest && items.at(-1)?.skipped) { // nothing may follow that folder
    const after = await read(1);
    if (after.entries.length === 0 && !after.rest) rest = undefined;
  }
  await Promise.all(items.map(async (item) => {
    if (item.skipped && item.folder) item.count = await snapshot.count({ prefix: item.folder });
  }));
  return { items, rest, files };
}
