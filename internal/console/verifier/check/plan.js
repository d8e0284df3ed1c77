// What a selection selects, given its basis (§31.3).
import { need, orNull, rawOf, show, textOf } from "../bytes.js";
import { spell } from "../table.js";
import { BINDINGS, CHANGES, SQL, SYSTEM, TABLE_MARKERS, USER, contains, covers, keyRange, outermost, prefixRange } from "./ranges.js";
import { SavedSearch } from "./search.js";
import { push } from "./support.js";
import { readDefinition, rowPrefix } from "./tables.js";

/** @import { Op, Selection, Table } from "./types.js" */
/** @import { Version } from "./part.js" */
/** @import { Range } from "./ranges.js" */
/** @typedef {{ from?: string, before?: string }} Dates spelled as in the log, so that they compare as texts */

/** The longest key that the name of a version spells out (§37). */
export const MAX_NAMED_KEY = 800;
const DEFINITIONS = `${SQL}/table `;
/** Its list proves the commit of a package that has no other range (§31.14). */
const NO_KEYS = keyRange("\xffnone");

/** @param {string} name */
const tableKey = (name) => `${DEFINITIONS}${spell("text", name)} `;

/**
 * Returns the raw scopes of the holds that are in force.
 * @param {Version[]} basis
 */
function scopesOf(basis) {
  const last = new Map(basis.filter(({ op }) => op.stored[0] === SYSTEM).map(({ op }) => [op.key, op]));
  return [...last.values()].filter((op) => op.op === "put").map(({ key }) => {
    const scope = /^retention\/hold\/[^/]+\/((?:dates:[^/]*\/[^/]*\/)?(?:class|pseudonym|key|prefix|version|table):.*)$/s.exec(key)?.[1];
    need(scope, "format", `${show(key)} is not the key of a hold`);
    return String(scope);
  });
}

/**
 * Separates a scope from its dates. A version is proven with the history of its key.
 * @param {string} text
 * @returns {[string, Dates]}
 */
function splitScope(text) {
  const [, from = "", before = "", scope = text] = /^dates:([^/]*)\/([^/]*)\/(.*)$/s.exec(text) ?? [];
  const spelled = (/** @type {string} */ time) => time && `${time.slice(0, 19)}.${time.slice(20, -1).padEnd(9, "0")}Z`;
  return [scope.replace(/^version:(.*)@\d+$/s, "key:$1"), { from: spelled(from), before: spelled(before) }];
}

/** @param {string} scope */
function rangesOfScope(scope) {
  if (scope.startsWith("key:")) return [keyRange(USER + scope.slice(4))];
  return scope.startsWith("prefix:") ? [prefixRange(USER + scope.slice(7))] : [];
}

/** @param {Range} range of users' keys */
const changeRanges = ({ low, high }) =>
  low.length > MAX_NAMED_KEY + 1 ? [] : Object.values(CHANGES).map((prefix) => prefixRange(prefix + low.slice(1) + (high === low + "\0" ? "@" : "")));

/**
 * Returns the space and the first two values of a key of SQL. For a row they are its table's number and 0.
 * @param {string} stored
 */
const prefixOf = (stored) => stored.slice(0, stored.indexOf(" ") + " a0 ".length);

export class Plan {
  /** @type {Map<string, Table>} the newest definition under each key */
  #defined = new Map();
  /** @type {Map<string, Table>} by the prefix of row keys, for every number that a table has had */
  #rows = new Map();
  /** @type {Set<string>} the prefixes that are no table's at the position */
  #retired = new Set();
  /** @type {Map<string, string[]>} by the same prefixes, the scopes of the names that tables are marked with */
  #marked = new Map();
  /** @type {Map<string, { seq: number, class?: string }[]>} the versions of each scope's binding */
  #bindings = new Map();
  /** @type {Map<string, Dates[]>} what is selected, and for which dates */
  holds = new Map();
  /** @type {{ seq: number, stored: string, table: Table }[]} the puts of definitions, by record */
  definitions = [];
  #prefix;
  #matter;

  /**
   * @param {number} version
   * @param {Selection} selection
   * @param {Version[]} basis
   * @param {string[]} withheld the kinds of changes that no list covers
   */
  constructor(version, selection, basis, withheld) {
    const { prefix = "", tables = [], hold = "", pseudonym, from, before, events, log } = selection;
    this.version = version;
    this.selection = selection;
    this.#prefix = prefix;
    this.#matter = `${SYSTEM}retention/hold/${rawOf(hold)}/`;
    this.search = events && new SavedSearch(version, events, basis);
    this.scopes = scopesOf(basis.filter(({ op }) => !this.isRule(op)));
    this.dated = Boolean(from || before) || this.scopes.some((scope) => scope.startsWith("dates:"));
    const holdsTables = this.scopes.some((scope) => splitScope(scope)[0].startsWith("table:"));
    need(version > 1 || !(this.dated || holdsTables || pseudonym), "format", "dates, a data subject and holds on tables require version 2 of the format");
    need(!selection.ownDates || (version > 3 && Boolean(from || before)), "format", "selecting by own dates requires a range of dates, and version 4 of the format");
    need(!(hold && pseudonym), "format", "a package is for a matter or for a data subject, not for both");
    need(!events || (version > 1 && !(prefix || tables.length > 0 || hold || pseudonym || this.dated)), "format", "a package for a search of events cannot select anything else");
    need(version > 3 || !(events?.any || events?.anyText || events?.aliases), "format", "a search with alternatives or aliases requires version 4 of the format");
    for (const scope of pseudonym ? [`pseudonym:${pseudonym}`] : !hold || this.scopes.includes("prefix:") ? ["prefix:"] : this.scopes) push(this.holds, ...splitScope(scope));
    this.#readRules(basis);
    this.open = this.holds.has("prefix:");
    this.narrowed = prefix !== "" || tables.length > 0 || Boolean(events);
    this.filtered = [...this.holds.keys()].some((scope) => /^(class|pseudonym|version):/.test(scope));
    this.byPerson = [...this.holds.keys()].some((scope) => scope.startsWith("pseudonym:"));
    this.wholeLog = Boolean(log) || (this.open && !this.narrowed);
    /** The basis may lack the rules and the definitions that no entry needs. */
    this.sparing = version > 5 && !this.wholeLog;
    this.withheld = this.wholeLog ? [] : withheld;
    const heldTables = [...this.holds.keys()].filter((scope) => scope.startsWith("table:")).map((scope) => scope.slice("table:".length));

    const [keys, within] = [[...this.holds.keys()].flatMap(rangesOfScope), prefixRange(USER + prefix)];
    let ranges = this.narrowed && !prefix ? [] : keys.flatMap((range) => (covers(within, range) ? [range] : covers(range, within) ? [within] : []));
    const isListed = (/** @type {Range} */ { low }) => version > 1 && !Object.entries(CHANGES).some(([kind, place]) => withheld.includes(kind) && low.startsWith(place));
    const changes = ranges.flatMap(changeRanges).concat(this.search?.changes ?? []).filter(isListed);
    const rules = this.sparing ? heldTables.map((name) => `${TABLE_MARKERS}${name}/`) : [BINDINGS, TABLE_MARKERS];
    ranges = ranges.concat(changes, version > 1 ? rules.map(prefixRange) : [], this.search?.ranges ?? []);
    if (hold) ranges.push(prefixRange(this.#matter));
    if (this.open || holdsTables || this.filtered) {
      const inBasis = basis.map(({ op }) => op.stored).filter((stored) => stored.startsWith(DEFINITIONS));
      const keys = this.narrowed ? [...tables.map(tableKey), ...(version > 5 ? inBasis : [])] : this.sparing ? [...heldTables.map((name) => tableKey(textOf(name))), ...inBasis] : null;
      ranges = ranges.concat(keys?.map(keyRange) ?? prefixRange(DEFINITIONS));
    }
    const live = this.#readTables(basis).sort((a, b) => a.number - b.number);
    this.#retired = new Set([...this.#rows.keys()].filter((rows) => this.open || this.tableScopes(rows).some((scope) => this.holds.has(scope))));
    /** The tables that have a CSV file, by number. */
    this.tables = this.dated ? [] : live.filter(({ number }) => this.#retired.has(rowPrefix(number)));
    /** The keys whose every version is selected. The list proofs cover exactly them. */
    this.ranges = outermost(ranges.concat([...this.#retired].map(prefixRange)));
    if (version > 5 && this.ranges.length === 0) this.ranges = [NO_KEYS];
    const isHeld = (/** @type {string} */ rows) => rows !== rowPrefix(0) && this.tableScopes(rows).some((scope) => this.holds.has(scope));
    /** The basis may have left out a table that a hold names. */
    this.lacksDefinition = this.sparing && !this.narrowed && [...this.#marked.keys()].some((rows) => isHeld(rows) && !this.#rows.has(rows));
    this.hasChanges = version > 5 && this.definitions.length > 0;
    this.complete = this.wholeLog || !(this.filtered || this.lacksDefinition);
    for (const table of live) this.#retired.delete(rowPrefix(table.number));
  }

  /**
   * Reports whether an op belongs to the basis without being an entry.
   * @param {Op} op
   */
  isRule(op) {
    return this.version > 1 && op.n > 0 && (op.stored.startsWith(BINDINGS) || op.stored.startsWith(TABLE_MARKERS) || op.stored === this.search?.declaration);
  }

  /** @param {Version[]} basis */
  #readRules(basis) {
    for (const { seq, op, value } of basis.filter(({ op }) => this.isRule(op) && op.stored !== this.search?.declaration)) {
      const [, name, number] = /^retention\/table\/(.+)\/(\d+)$/s.exec(op.key) ?? [];
      if (name) push(this.#marked, rowPrefix(Number(number)), `table:${name}`);
      else push(this.#bindings, op.stored.slice(BINDINGS.length), { seq, class: value && orNull(() => JSON.parse(textOf(value)).binding.class) });
    }
    for (const scopes of this.#marked.values()) scopes.sort();
  }

  /** @param {string} stored the key of a row */
  tableScopes(stored) {
    return this.#marked.get(prefixOf(stored)) ?? [];
  }

  /**
   * Returns the class of the first of some scopes that was bound before a record.
   * @param {string[]} scopes
   * @param {number} seq
   */
  boundClass(scopes, seq) {
    return scopes.map((scope) => this.#bindings.get(scope)?.filter((version) => version.seq < seq).at(-1)?.class).find(Boolean);
  }

  /**
   * Finds every number that the tables have had, and returns the tables that exist at the position.
   * @param {Version[]} basis
   * @returns {Table[]}
   */
  #readTables(basis) {
    const live = new Map();
    for (const { seq, op, value } of basis) {
      live.delete(op.stored);
      if (value === undefined || op.stored[0] !== SQL) continue;
      const table = readDefinition(value);
      live.set(op.stored, table);
      this.definitions.push({ seq, stored: op.stored, table });
      this.#defined.set(op.stored, table);
    }
    const numbersOf = (/** @type {Table} */ { number, earlier }) => [number, ...earlier];
    const keys = (this.selection.tables ?? []).map(tableKey);
    const named = new Set(this.definitions.flatMap(({ stored, table }) => (keys.includes(stored) ? numbersOf(table) : [])));
    const isSelected = (/** @type {Table} */ table) => !this.narrowed || numbersOf(table).some((number) => named.has(number));
    for (const table of this.definitions.map((definition) => definition.table).filter(isSelected)) {
      this.#rows.set(rowPrefix(table.number), table);
      for (const prefix of table.earlier.map(rowPrefix)) {
        if (!this.#rows.has(prefix)) this.#rows.set(prefix, table);
      }
    }
    return [...live.values()].filter(isSelected);
  }

  /**
   * Reports whether no version of a key counts as the latest (§31.5, §31.9, §31.13).
   * @param {string} stored
   */
  isRetired(stored) {
    if (this.search?.isPointer(stored)) return true;
    return stored[0] === SQL ? this.#retired.has(prefixOf(stored)) : stored[0] !== USER && !stored.startsWith(this.#matter);
  }

  /**
   * Reports whether an op writes a key in the ranges of a search's pointers.
   * @param {Op} op
   */
  isPointer(op) {
    return op.n > 0 && Boolean(this.search?.isPointer(op.stored));
  }

  /**
   * Reports whether an op writes a key of the ranges.
   * @param {Op} op
   */
  tracks(op) {
    return op.n > 0 && contains(this.ranges, op.stored);
  }

  /**
   * Returns the kind of entry that an op would be in version 1.
   * @param {Op} op
   * @param {boolean} tracked
   * @returns {{ kind: string, table?: Table } | null}
   */
  kindOf(op, tracked) {
    if (op.op === "append") return this.narrowed ? null : { kind: "keyless" };
    const space = op.stored[0];
    if (space === USER) return !this.narrowed || (this.#prefix && op.key.startsWith(this.#prefix)) || (this.search && tracked) ? { kind: "key" } : null;
    const table = this.#rows.get(prefixOf(op.stored));
    if (table) return { kind: "row", table };
    if (!tracked) return null;
    if (space === SQL) return { kind: "table", table: this.#defined.get(op.stored) };
    return op.stored.startsWith(this.#matter) ? { kind: "hold" } : null;
  }
}
