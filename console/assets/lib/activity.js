// Fetches what the description of a record needs, within the viewer's rights, and shows the description.
import { ApiError } from './api.js';
import { describe, isReason } from './describe.js';
import { order } from './keybytes.js';
import { foreign, formatKey, h, link, textOf } from './show.js';
import { Changes } from './sql.js';

/** @typedef {import('./describe.js').LogRecord} LogRecord */
/** @typedef {import('./describe.js').Op} Op */
/** @typedef {import('./describe.js').Description} Description */

const largestOps = 256_000; // bytes of a wide transaction's operations that are fetched unasked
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

  /** @param {import('./snapshot.js').Vault} vault */
  constructor(vault) {
    this.#vault = vault;
    this.changes = new Changes(vault);
  }

  /** The verified operations of a record, or null if they are too large or refused. @param {LogRecord} record @returns {Promise<Op[] | null>} */
  ops(record) {
    return once(this.#ops, record, async () => {
      if (!record.wide) return record.ops ?? [];
      return record.wide.size > largestOps ? null : unlessRefused(this.#vault.ops(record));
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
    const ops = await this.ops(record);
    /** @type {unknown[]} */
    const views = (await this.describe(record)).reasons.map((reason) => foreign(reason));
    if (!ops || ops.some(isReason)) {
      const { reasonViews } = await import('./author.js');
      const verified = { ...record, ops, wide: undefined, said: !ops };
      views.push(...(await reasonViews(this.#vault, verified)));
    }
    return views.length > 0 ? views.map((view) => h('div', {}, view)) : null;
  }
}

/** The nodes of a sentence. What a writer chose is set apart from the fixed words. @param {Pick<Description, 'parts'>} description */
export const sentence = ({ parts }) => parts.map((part) => {
  if (typeof part === 'string') return part;
  const name = h('bdi', { class: 'foreign', dir: 'ltr' }, part.name);
  if (part.key) return link('key', { key: formatKey(part.key) }, name);
  return part.prefix ? link('keys', { prefix: formatKey(part.prefix) }, name) : h('b', {}, name);
});
