// The search of a package, and the keys that it needs (§31.13, §54.4).
import { ProofError, need, orNull, show } from "../bytes.js";
import { hourKeys, readBatch } from "../eventbatch.js";
import { Hours, hasPointers } from "../eventpointers.js";
import { Search } from "../events.js";
import { ALL_TIMES, touches } from "../eventspans.js";
import { UndecidedError, VerbatimSearch } from "../eventterms.js";
import { CHANGES, SYSTEM, USER, contains, keyRange } from "./ranges.js";

/** @import { Keys } from "../eventbatch.js" */
/** @import { Query } from "../events.js" */
/** @import { Version } from "./part.js" */
/** @import { Range } from "./ranges.js" */
/** @import { Op } from "./types.js" */

export const SEARCH_VERSION = 5;

/** @type {(place: string, keys: Keys) => Range} */
const rangeIn = (place, { from, to }) => ({ low: place + from, high: place + to });

export class SavedSearch {
  /** The stored key of the stream's declaration. Earlier versions do not prove it. */
  declaration = "";
  /** @type {Range[]} empty unless the package follows pointers */
  #pointers = [];
  /** @type {Range[]} */
  #batches;
  #search;

  /**
   * @param {number} version of the package
   * @param {Query} query
   * @param {Version[]} basis
   */
  constructor(version, query, basis) {
    this.#search = version < SEARCH_VERSION ? new Search(query) : new VerbatimSearch(query);
    if (version >= SEARCH_VERSION) this.declaration = `${SYSTEM}events/${query.stream}`;
    const batches = this.declaration ? this.#followPointers(basis) : [this.#search.keys];
    this.#batches = batches.map((keys) => rangeIn(USER, keys));
    this.changes = Object.values(CHANGES).flatMap((place) => batches.map((keys) => rangeIn(place, keys)));
    this.ranges = [...this.#batches, ...this.#pointers, ...(this.declaration ? [keyRange(this.declaration)] : [])];
    this.tally = this.#search.tally;
  }

  /**
   * Finds the ranges of pointers, and returns those of the batches.
   * @param {Version[]} basis
   */
  #followPointers(basis) {
    const search = this.#search;
    const declared = basis.filter(({ op }) => op.stored === this.declaration).at(-1)?.op;
    if (!search.dated || !hasPointers(declared?.type ?? "")) return [hourKeys(search.prefix, ALL_TIMES)];
    const hours = new Hours(search);
    this.#pointers = hours.pointerKeys().map((keys) => rangeIn(USER, keys));
    for (const { op } of basis.filter(({ op }) => op.stored[0] === USER)) {
      need(this.isPointer(op.stored) && hours.add(op), "proof", `the key ${show(op.key)} is not a pointer that touches the dates`);
    }
    return hours.keys();
  }

  /**
   * Reports whether a key is in the ranges of pointers.
   * @param {string} stored
   */
  isPointer(stored) {
    return contains(this.#pointers, stored);
  }

  /**
   * Requires that an op in the ranges of pointers is one, and that the package lists the batches to which it leads.
   * @param {Op} op
   */
  checkPointer(op) {
    const hour = `${this.#search.prefix}${op.key.split("/")[3]}/`;
    const isMissing = new Hours(this.#search).add(op) && !contains(this.#batches, USER + hour);
    need(!isMissing, "proof", `the package is incomplete: the pointer ${show(op.key)} leads to the batches under ${show(hour)}, which it does not list`);
  }

  /**
   * Reports whether the key of a batch shows that none of its events is within the dates. Anything that is not a batch stays an
   * entry, so that the search fails.
   * @param {Op} op
   */
  skips(op) {
    const batch = this.declaration ? orNull(() => readBatch(op)) : null;
    return Boolean(batch?.counted && !touches(batch.span, this.#search.dates));
  }

  /**
   * Is Search.scan, but a line that leaves the search undecided refutes the package.
   * @param {Op} op
   * @param {string | null} lines
   */
  *scan(op, lines) {
    try {
      yield* this.#search.scan(op, lines);
    } catch (error) {
      throw error instanceof UndecidedError ? new ProofError("proof", `the search cannot be decided: ${error.message}`) : error;
    }
  }

  /**
   * Says what the search proves. The first sentence is its claim, and the others are its limits.
   * @param {number} position
   */
  proven(position) {
    return this.#search.verdict(position).slice(0, -1);
  }
}
