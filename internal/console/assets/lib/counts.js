// Tells documents from the other keys of a vault, with proofs and without reading all keys. graven status gives the same numbers.
import { startsWith } from './keybytes.js';

/** @typedef {{ prefix: Uint8Array, count: number, noun: string }} Other A folder whose keys are not documents. */
/** @typedef {Pick<import('./snapshot.js').Snapshot, 'count' | 'list' | 'vault'>} Keys */

const mostStreams = 64; // each costs two requests
const [eventsFolder, lanesFolder] = ['events/', '.graven-lanes/'].map((name) => new TextEncoder().encode(name));
const [documents, batches, laneRecords] = ['document|documents', 'batch of events|batches of events', 'record of an offline writer|records of offline writers'];
const undecided = 'document or batch of events|documents and batches of events';

/** @param {{ type?: string }} version */
export const isEventBatch = ({ type = '' }) => /^application\/vnd\.graven\.events/.test(type);

/** The narrower of two prefixes, or null if no key has both. @param {Uint8Array} a @param {Uint8Array} b */
const narrower = (a, b) => (startsWith(a, b) ? a : startsWith(b, a) ? b : null);

/**
 * The server names the streams, and a proof shows that the first key of each is a batch. People may keep documents under events/ too.
 * @param {Keys} keys @param {Uint8Array} prefix It begins with events/.
 */
async function streamsIn(keys, prefix) {
  const names = new Set((await keys.vault.saidStreams()).map(({ name }) => String(name)));
  const folders = [...names].filter((name) => /^[\w.-]+$/.test(name)).flatMap((name) => {
    const folder = narrower(new TextEncoder().encode(`events/${name}/`), prefix);
    return folder ? [folder] : [];
  });
  if (folders.length > mostStreams) return [{ prefix, noun: undecided }];
  const firsts = await Promise.all(folders.map(async (folder) => (await keys.list({ prefix: folder, limit: 1 })).entries[0]));
  return folders.filter((_, i) => firsts[i] && isEventBatch(firsts[i])).map((folder) => ({ prefix: folder, noun: batches }));
}

/**
 * Finds what is not a document among the keys with a prefix. It returns null if the keys cannot be counted.
 * @param {Keys} keys @param {Uint8Array} prefix
 * @returns {Promise<Other[] | null>}
 */
export async function othersIn(keys, prefix) {
  const [events, lanes] = [eventsFolder, lanesFolder].map((folder) => narrower(folder, prefix));
  const folders = [...(events ? await streamsIn(keys, events) : []), ...(lanes ? [{ prefix: lanes, noun: laneRecords }] : [])];
  const others = await Promise.all(folders.map(async (folder) => ({ ...folder, count: (await keys.count({ prefix: folder.prefix })) ?? NaN })));
  return others.some(({ count }) => Number.isNaN(count)) ? null : others.filter(({ count }) => count > 0);
}

/** How many keys there are of each kind. */
export class Tally {
  #counts = new Map([[documents, 0]]);
  #others;

  /** @param {Other[]} others */
  constructor(others) {
    this.#others = others;
  }

  /** @param {string} noun @param {number} count */
  #add(noun, count) { this.#counts.set(noun, (this.#counts.get(noun) ?? 0) + count); }

  /** Adds all keys with a prefix. @param {Uint8Array} prefix @param {number} count */
  addFolder(prefix, count) {
    if (this.#others.some((other) => startsWith(prefix, other.prefix))) return this.addKeys(prefix, count);
    for (const other of this.#others.filter((it) => startsWith(it.prefix, prefix))) {
      this.#add(other.noun, other.count);
      this.#add(documents, -other.count);
    }
    this.#add(documents, count);
    return this;
  }

  /** Adds keys of the same kind as one key. @param {Uint8Array} key @param {number} count */
  addKeys(key, count) {
    this.#add(this.#others.find((other) => startsWith(key, other.prefix))?.noun ?? documents, count);
    return this;
  }

  /** The label and the figure for the number of documents. */
  get headline() {
    const unsure = this.#counts.get(undecided) ?? 0;
    return { label: unsure > 0 ? 'Documents and batches of events' : 'Documents', count: (this.#counts.get(documents) ?? 0) + unsure };
  }

  /** Such as "12 documents, 1 batch of events", or with the part that is shown, "5 of 12 documents". @param {Tally} [shown] */
  text(shown) {
    const kinds = [...this.#counts].filter(([, count]) => count > 0);
    return (kinds.length > 0 ? kinds : [...this.#counts].slice(0, 1)).map(([noun, count]) => {
      const part = shown ? `${(shown.#counts.get(noun) ?? 0).toLocaleString('en')} of ` : '';
      return `${part}${count.toLocaleString('en')} ${noun.split('|')[count === 1 ? 0 : 1]}`;
    }).join(', ');
  }
}
