// Fetches what the description of a record needs, within the viewer's rights, and shows the description.
import { ApiError } from './api.js';
import { describe, isAuthorship } from './describe.js';
import { order } from './keybytes.js';
import { inBackground } from './page.js';
import { foreign, formatKey, h, link, textOf } from './show.js';
import { Changes } from './sql.js';

/** @typedef {import('./describe.js').LogRecord} LogRecord */
/** @typedef {import('./describe.js').Op} Op */
/** @typedef {import('./describe.js').Description} Description */

const smallOps = 256_000; // bytes of a wide transaction's operations that are fetched before a list is shown
export const largeOps = 4 << 20; // and for a record that the viewer looks at; a batch of graven load has about 1 MB
const largestValue = 65_536;

/**
 * A refusal by the server makes a description plainer. A failed proof still stops the page.
 * @template T
 * @param {Promise<T>} promise
 */
export const unlessRefused = (promise) => promise.catch((error) => (error instanceof ApiError ? null : Promise.reject(error)));

/**
 * @template T
 * @param {WeakMap<LogRecord, T>} known @param {LogRecord} record @param {() => T} make
 */
function once(known, record, make) {
  const result = known.get(record) ?? make();
  known.set(record, result);
  return result;
}

export class Activity {
  #vault;
  /** @type {WeakMap<LogRecord, Promise<Op[] | null>>} */
  #ops = new WeakMap();
  /** @type {WeakMap<LogRecord, Promise<Description>>} */
  #descriptions = new WeakMap();
  /** @type {Set<string | undefined>} Families of keys that the viewer may not read. A vault may record each refusal. */
  #denied = new Set();

  #largestOps;
  #reading = Promise.resolve();

  /** @param {import('./snapshot.js').Vault} vault */
  constructor(vault, largestOps = smallOps, changes = new Changes(vault)) {
    this.#vault = vault;
    this.#largestOps = largestOps;
    this.changes = changes;
  }

  /**
   * If a record's operations were too large to read at once, calls `redraw` when its element comes into view, with an
   * Activity that reads them. One record is read at a time.
   * @param {LogRecord} record @param {Element} element @param {(thorough: Activity) => Promise<unknown>} redraw
   */
  readOnSight({ wide }, element, redraw) {
    if (!wide || wide.size <= this.#largestOps || wide.size > largeOps) return;
    const observer = new IntersectionObserver((entries) => {
      if (!entries.some((entry) => entry.isIntersecting)) return;
      observer.disconnect();
      this.#reading = this.#reading.then(() => inBackground(() => element.isConnected && redraw(new Activity(this.#vault, largeOps, this.changes))));
    });
    observer.observe(element);
  }

  /** The verified operations of a record, or null if they are too large or refused. @param {LogRecord} record @returns {Promise<Op[] | null>} */
  ops(record) {
    return once(this.#ops, record, async () => {
      if (!record.wide) return record.ops ?? [];
      return record.wide.size > this.#largestOps ? null : unlessRefused(this.#vault.ops(record));
    });
  }

  /** @param {LogRecord} record */
  describe(record) {
    return once(this.#descriptions, record, async () => describe(record, await this.ops(record), {
      readLedger: this.#vault.name.endsWith('.reads'),
      value: (seq, key) => unlessRefused(this.#value(record, seq, key)),
      tables: (seq) => unlessRefused(this.changes.tables(seq).then((tables) => [...tables.values()])),
    }));
  }

  /** @param {LogRecord} record @param {number} seq @param {Uint8Array} key */
  async #value(record, seq, key) {
    const family = textOf(key)?.split('/')[0];
    if (this.#denied.has(family)) return null;
    const ops = (await this.ops(seq === record.seq ? record : (await this.#vault.record(seq)).record)) ?? [];
    const i = ops.findIndex((op) => op.op === 'put' && op.space === '00' && op.key && order(op.key, key) === 0);
    if (i < 0 || ops[i].enc || Number(ops[i].size) > largestValue) return null;
    try {
      const { value, size, enc } = ops[i];
      return textOf(await this.#vault.value({ key, seq, op: i, value, size, enc }));
    } catch (error) {
      if (error instanceof ApiError && error.code === 'permission_denied') this.#denied.add(family);
      throw error;
    }
  }

  /** The reasons of a transaction and of its retention facts, or null if it has none. @param {LogRecord} record */
  async reason(record) {
    const views = [...(await this.describe(record)).reasons.map((reason) => foreign(reason)), ...(await this.#authorship(record, 'reasonViews'))];
    return views.length > 0 ? views.map((view) => h('div', {}, view)) : null;
  }

  /** The lines that say for whom the actor of a transaction claims to act. @param {LogRecord} record */
  claim(record) {
    return this.#authorship(record, 'claimViews');
  }

  /** @param {LogRecord} record @param {'reasonViews' | 'claimViews'} views @returns {Promise<unknown[]>} */
  async #authorship(record, views) {
    const ops = await this.ops(record);
    const verified = { ...record, ops, wide: undefined, said: !ops };
    return !ops || ops.some(isAuthorship) ? (await import('./author.js'))[views](this.#vault, verified) : [];
  }
}

/** The nodes of a sentence. What a writer chose is set apart from the fixed words. @param {Pick<Description, 'parts'>} description */
export const sentence = ({ parts }) => parts.map((part) => {
  if (typeof part === 'string') return part;
  const name = h('bdi', { class: 'foreign', dir: 'ltr' }, part.name);
  if (part.key) return link('key', { key: formatKey(part.key) }, name);
  return part.prefix ? link('keys', { prefix: formatKey(part.prefix) }, name) : h('b', {}, name);
});
