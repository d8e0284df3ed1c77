// The keys of a vault right after one record. Every answer is proven, and is about that same record, also while
// others write.
//
// The log signs its state only at commits. For a record inside a group, a snapshot reads the state at the group's
// commit, and undoes the transactions of the group that came after the record.
import { bytesOf } from '../../verifier/bytes.js';
import { parseRecord } from '../../verifier/index.js';
import { leavesOf } from '../../verifier/range.js';
import { order, startsWith } from './keybytes.js';
import { ifAllowed } from './page.js';
import { toBase64 } from './show.js';

/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */
/** @typedef {import('../../verifier/index.js').Version} Version */
/** @typedef {{ space?: string, prefix: Uint8Array }} Keys Without a space, they are the users' keys. */
/** @typedef {Keys & { from?: Uint8Array, to?: Uint8Array, limit: number, reverse?: boolean, deleted?: boolean }} Range */
/** @typedef {{ space?: string, key: Uint8Array, prev: number, live: boolean, before?: Version }} Later A write to undo. `live`: the key has a value at the commit. `before` is the version of `prev`, if known. */

export const sqlSpace = '73';
const mostUndone = 100; // keys that are looked up to correct a count
const mostListed = 500; // keys of a prefix among which the writes of a group are sought

/** The commit after the one that a list or count is about. The verifier has checked this line of the proof, but does not return it. @param {string} file */
const nextCommit = (file) => parseRecord(file.split('\n').find((line) => line.startsWith('next '))?.slice('next '.length) ?? '').seq;

/** The deleted keys in the range of a proven list. @param {Version[]} entries @returns {Version[]} */
const deletedAmong = (entries) => leavesOf.get(entries).filter((/** @type {{ live: bigint }} */ leaf) => !leaf.live)
  .map((/** @type {{ key: string, seq: number, n: number }} */ { key, seq, n }) => ({ key: bytesOf(key.slice(1)), seq, n, live: false, value: null, size: 0, type: '' }));

/**
 * The record of the commit that ends the group of another record.
 * @param {Vault} vault @param {number} at @param {Uint8Array} prefix
 * @returns {Promise<number>}
 */
async function commitAfter(vault, at, prefix) {
  if ((await vault.record(at + 1)).record.kind === 'commit') return at + 1;
  return nextCommit((await vault.count(prefix, at)).file);
}

/**
 * The keys that the records from `first` to before `end` wrote.
 * @param {Vault} vault @param {number} first @param {number} end
 */
async function writesIn(vault, first, end) {
  /** @type {Map<string, Later>} */
  const writes = new Map();
  for (let seq = first; seq < end;) {
    // Only auditors may read many records at once.
    const records = (await ifAllowed(vault.records(seq, Math.min(seq + 1000, end))))
      ?? await Promise.all(Array.from({ length: Math.min(50, end - seq) }, async (_, i) => (await vault.record(seq + i)).record));
    for (const record of records) {
      for (const { op, space, key, prev = 0 } of record.kind === 'tx' ? await vault.ops(record) : []) {
        if (op !== 'put' && op !== 'delete') continue;
        const name = `${space} ${toBase64(key)}`;
        writes.set(name, { space, key, prev, ...writes.get(name), live: op === 'put' });
      }
    }
    seq += records.length;
  }
  return [...writes.values()];
}

export class Snapshot {
  #commit;
  #later;

  /** @param {Vault} vault @param {number} at @param {number} commit @param {Later[]} later */
  constructor(vault, at, commit, later) {
    this.vault = vault;
    this.at = at;
    this.#commit = commit;
    this.#later = later;
  }

  /**
   * The state after record `at`, or now. A token that may not read records may get an earlier one; see `at` of the result.
   * @param {Vault} vault @param {number | undefined} at
   * @param {Uint8Array} prefix One that the access token may read.
   */
  static async open(vault, at, prefix = new Uint8Array()) {
    if (at === undefined) await vault.update();
    if (at === undefined || at === vault.size - 1) return new Snapshot(vault, vault.size - 1, vault.size - 1, []);
    const proven = await ifAllowed(vault.record(at));
    if (!proven) return Snapshot.#fromLists(vault, at, prefix);
    const commit = proven.record.kind === 'commit' ? at : await commitAfter(vault, at, prefix);
    return new Snapshot(vault, at, commit, await writesIn(vault, at + 1, commit));
  }

  /**
   * The states at the commits before and after record `at`, which are the same for a commit. No record is read for them.
   * @param {Vault} vault @param {number} at @param {Uint8Array} prefix One that the access token may read.
   */
  static async around(vault, at, prefix) {
    const { commit, file } = at === vault.size - 1 ? { commit: { seq: at }, file: '' } : await vault.count(prefix, at);
    return [commit.seq, commit.seq === at ? at : nextCommit(file)].map((seq) => new Snapshot(vault, seq, seq, []));
  }

  /**
   * The state of a prefix after record `at`, from its lists at the commits around that record. If those do not decide it,
   * because the prefix is large or a key was written twice between them, it is the state at the earlier commit.
   * @param {Vault} vault @param {number} at @param {Uint8Array} prefix
   */
  static async #fromLists(vault, at, prefix) {
    const [earlier, next] = await Snapshot.around(vault, at, prefix);
    if (next.at <= at + 1) return new Snapshot(vault, at, next.at, []);
    const { entries, rest } = await next.list({ prefix, limit: mostListed, deleted: true });
    const written = entries.filter(({ seq }) => seq > at);
    if (rest || written.length > mostUndone) return earlier;
    /** @type {Later[]} */
    const later = [];
    for (const { key, n, live } of written) {
      const before = n > 1 ? (await earlier.list({ prefix: key, limit: 1, deleted: true })).entries.find((it) => it.key.length === key.length) : undefined;
      if ((before?.n ?? 0) !== n - 1) return earlier;
      later.push({ key, prev: before?.seq ?? 0, live, before });
    }
    return new Snapshot(vault, at, next.at, later);
  }

  /** Whether one proof file shows a range as it is in this snapshot. */
  get signed() { return this.#later.length === 0; }

  /** The newest commit can only be proven as "now", which may have moved on. @param {(at?: number) => Promise<any>} prove */
  async #atCommit(prove) {
    const now = this.#commit === this.vault.size - 1 ? await prove() : null;
    return now?.commit.seq === this.#commit ? now : prove(this.#commit);
  }

  /** @param {Keys} keys */
  #laterIn({ space, prefix }) { return this.#later.filter((write) => write.space === space && startsWith(write.key, prefix)); }

  /** @param {Later} write @param {boolean} deleted Also return a deletion. @returns {Promise<Version | null>} */
  async #undone({ space, key, prev, before }, deleted = false) {
    if (!prev) return null;
    const version = before ?? (space ? await this.vault.sqlVersion(key, this.at) : (await this.vault.key(key, this.at)).version);
    return deleted || version?.live ? version : null;
  }

  /**
   * Up to `limit` keys with a value, and with `deleted` the deleted keys of users too. If there may be more, `rest` is the next `from`, or in reverse the next `to`.
   * @param {Range} range
   * @param {boolean} values Also fetch the values of SQL.
   * @returns {Promise<{ entries: Version[], rest?: Uint8Array, file: string }>}
   */
  async list(range, values = false) {
    const { from, to, limit, reverse, deleted } = range;
    const proven = await this.#atCommit((at) => this.vault.list({ ...range, limit: limit + 1, at }, values));
    /** @type {(a: { key: Uint8Array }, b: { key: Uint8Array }) => number} */
    const sorted = (a, b) => (reverse ? -1 : 1) * order(a.key, b.key);
    /** @type {Version[]} */
    const listed = deleted ? [...proven.entries, ...deletedAmong(proven.entries)].sort(sorted) : proven.entries;
    const beyond = listed[limit];
    const later = this.#laterIn(range).filter((w) => (!from || order(from, w.key) <= 0) && (!to || order(w.key, to) < 0) && (!beyond || sorted(w, beyond) < 0));
    /** @type {Map<string, Version | Later>} */
    const byKey = new Map([...listed.slice(0, limit), ...later].map((it) => [toBase64(it.key), it]));
    const candidates = [...byKey.values()].sort(sorted);
    const entries = [];
    let used = 0;
    while (used < candidates.length && entries.length < limit) {
      const candidate = candidates[used++];
      const version = 'prev' in candidate ? await this.#undone(candidate, deleted) : candidate;
      if (version) entries.push(version);
    }
    const next = candidates[used] ?? beyond;
    return { entries, rest: next && (reverse ? candidates[used - 1] : next).key, file: proven.file };
  }

  /** The version of a key, or null if it has no value. @param {string | undefined} space @param {Uint8Array} key */
  async get(space, key) {
    const later = this.#laterIn({ space, prefix: key }).find((write) => write.key.length === key.length);
    if (later) return this.#undone(later);
    // Unlike the proof of a key's past, a list is also given to a grant with a prefix.
    /** @type {{ entries: Version[] }} */
    const { entries } = await this.#atCommit((at) => this.vault.list({ space, prefix: key, limit: 1, at }, true));
    return entries.find((entry) => entry.key.length === key.length) ?? null;
  }

  /** How many keys have a value, or null if that would take too many requests. @param {Keys} keys @returns {Promise<number | null>} */
  async count(keys) {
    const later = this.#laterIn(keys);
    if (later.filter((write) => write.prev).length > mostUndone) return null;
    const { count } = await this.#atCommit((at) => this.vault.count(keys.prefix, at, keys.space));
    const before = await Promise.all(later.map((write) => this.#undone(write)));
    return count + before.filter(Boolean).length - later.filter((write) => write.live).length;
  }
}
