// Decides which ops are entries, and which are listed as left out (§31.3, §31.9).
import { hash, hex, need, textOf } from "../bytes.js";
import { MAX_NAMED_KEY } from "./plan.js";
import { CHANGES, SQL, SYSTEM, USER, contains } from "./ranges.js";
import { isSharedBatch } from "./shared.js";
import { dataKeyOf } from "./support.js";

/** @import { EmptyLines, LogRecord, Op, Table } from "./types.js" */
/** @import { Dates, Plan } from "./plan.js" */
/** @import { Support } from "./support.js" */
/** @typedef {{ kind: string, table?: Table, class?: string, tracked?: boolean, omitted?: string, accompanies?: boolean, persons?: string[] }} Selected */

const [OTHER_DATE, OTHER_SUBJECT] = ["outside the dates", "not the data subject's"];
const TAGS = "\x74";
const CUSTODY = "application/vnd.graven.custody; key=";

/** @param {string} raw */
export const digestOf = (raw) => hex(hash(raw).slice(0, 16));

/** @param {Op} op */
const custodyType = (op) => CUSTODY + hex(hash(op.key));

/** @param {Op} op */
const hashedName = (op) => `${hex(hash(op.key))}#${op.n}`;

/** Returns the scopes of a key's prefixes, the longest first. */
const prefixScopes = (key = "") => Array.from({ length: key.length + 1 }, (_, cut) => `prefix:${key.slice(0, key.length - cut)}`);

/**
 * @param {Dates} dates
 * @param {LogRecord} record
 */
const during = ({ from, before }, { time }) => (!from || from <= time) && (!before || time < before);

/** @param {Op} op */
function companionKind({ op, stored, key, type }) {
  if (op === "append") return type?.startsWith(CUSTODY) ? "custody" : (/^text\/vnd\.graven\.(reason|claimed-actor)$/.exec(type ?? "")?.[1] ?? "");
  if (stored[0] === USER) return /^\.graven-lanes\/(merged|resolved)\//.test(key) ? "lane" : "";
  return op === "put" && stored[0] === "\x6f" && type === "graven/object" ? "s3-metadata" : "";
}

/** A selector is for one walk through the log. */
export class Selector {
  /** @type {Map<string, boolean>} the keys of which a filter has selected a value; false after another subject's value */
  #filtered = new Map();
  /** @type {Map<string, boolean>} by their names, whether versions are entries, where the ranges do not tell */
  #versions = new Map();
  /** The last record with an entry that can have companions, and the custody types of such entries. */
  #last = { seq: 0, puts: new Set() };
  /** @type {Map<string, number>} by why */
  omitted = new Map();
  /** The proofs would not show that a companion is missing. */
  unproven = false;
  /** @type {EmptyLines} of the entries that are checked so far */
  empty = { erased: 0, lost: 0, others: 0 };

  /**
   * @param {Plan} plan
   * @param {Set<string>} named
   */
  constructor(plan, named) {
    this.plan = plan;
    this.named = named;
  }

  /**
   * Call it for the ops up to the position, in the order of the log.
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {Support} support
   */
  select(tx, op, support) {
    if (op.op === "if") return null;
    if (this.plan.isPointer(op)) {
      this.plan.search?.checkPointer(op);
      return null;
    }
    const tracked = this.plan.tracks(op);
    const own = { kind: "", tracked, ...this.plan.kindOf(op, tracked) };
    if (this.plan.version === 1) return this.#lines(tx, op, own, this.#value(tx, op, own, support), support);
    const change = Object.entries(CHANGES).find(([, prefix]) => op.stored?.startsWith(prefix));
    /** @type {Selected | null} */
    let selected = null;
    if (change && own.kind !== "hold") selected = this.#change(tx, change[0], op.stored.slice(change[1].length));
    else if (companionKind(op)) selected = this.#companion(tx, op, own, support);
    else if (op.op === "append" || [SYSTEM, USER, SQL, TAGS].includes(op.stored[0])) selected = this.#value(tx, op, own, support);
    else if (!this.plan.selection.pseudonym || this.#last.seq === tx.seq) selected = { kind: "unknown", omitted: "unknown kind" };
    const kind = this.#attachedKind(op, own.kind);
    if (kind) selected = { ...own, kind, class: this.#filing(tx, op, kind, support).class };
    selected = this.#lines(tx, op, own, selected, support);
    if (selected) this.#remember(tx, op, selected);
    return selected;
  }

  /**
   * Selects a shared batch through its data subjects (§31.13). An earlier version must not hide one.
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {Selected} own
   * @param {Selected | null} whole what was decided about the op as a whole
   * @param {Support} support
   * @returns {Selected | null}
   */
  #lines(tx, op, { kind, tracked }, whole, support) {
    const { plan } = this;
    if ((whole && !whole.omitted) || !plan.byPerson || kind !== "key" || !isSharedBatch(op)) return whole;
    const named = [...new Set(support.pseudonymsOf(tx, op))].filter((pseudonym) => plan.holds.has(`pseudonym:${pseudonym}`));
    if (named.length === 0) return whole;
    if (!tracked && !plan.open) this.#filter(tx, op);
    const isTimely = (/** @type {string} */ pseudonym) => during(plan.selection, tx) && this.#datesOf([`pseudonym:${pseudonym}`]).some((dates) => during(dates, tx));
    const persons = named.filter((pseudonym) => isTimely(pseudonym) || this.#attaches(`lines ${pseudonym}`, op));
    const selected = { kind, tracked, class: this.#filing(tx, op, kind, support).class };
    return persons.length > 0 ? { ...selected, persons } : { ...selected, omitted: OTHER_DATE };
  }

  /**
   * Takes note that a filter has selected a value of a key.
   * @param {LogRecord} tx
   * @param {Op} op
   */
  #filter(tx, op) {
    const key = digestOf(op.stored);
    need(!this.plan.selection.pseudonym || this.named.has(key), "proof", `proofs/keys.txt lacks a key of record ${tx.seq}`);
    this.#filtered.set(key, true);
  }

  /**
   * Reports whether proofs/keys.txt attaches a version, or some of its lines.
   * @param {string} what
   * @param {Op} op
   */
  #attaches(what, op) {
    const { version, selection } = this.plan;
    return version >= 3 && Boolean(selection.hold || selection.ownDates) && this.named.has(digestOf(`${what} ${op.n} ${op.stored}`));
  }

  /**
   * Returns the kind of an op that the package of a matter attaches (§31.10), or "".
   * @param {Op} op
   * @param {string} own
   */
  #attachedKind(op, own) {
    if (op.op === "append" || !this.#attaches("version", op)) return "";
    if (op.stored[0] === TAGS) return "s3-tags";
    if (op.stored[0] === USER && !companionKind(op)) return "key";
    return own === "row" ? own : "";
  }

  /**
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {string} kind
   * @param {Support} support
   * @returns {{ class?: string, pseudonym?: string }}
   */
  #filing(tx, op, kind, support) {
    const [{ plan }, dataKey] = [this, dataKeyOf(op)];
    if (op.op === "delete") return {};
    if (dataKey && (plan.version > 1 || kind === "row" || plan.filtered)) return support.marker(dataKey);
    const byKey = plan.version > 1 && ["key", "keyless", "s3-metadata"].includes(kind) && !op.key?.startsWith(".graven-lanes/");
    const scopes = kind === "row" ? [...plan.tableScopes(op.stored), "prefix:"] : byKey ? prefixScopes(op.key) : [];
    return { class: plan.boundClass(scopes, tx.seq) ?? support.classOf(tx) };
  }

  /** @param {string[]} scopes */
  #datesOf(scopes) {
    return scopes.flatMap((scope) => this.plan.holds.get(scope) ?? []);
  }

  /**
   * Selects an op for its own sake.
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {Selected} selected
   * @param {Support} support
   * @returns {Selected | null}
   */
  #value(tx, op, selected, support) {
    const [{ plan }, { kind }, listed] = [this, selected, selected.tracked || this.plan.open];
    if (!kind || (!listed && !plan.filtered)) return null;
    const filed = this.#filing(tx, op, kind, support);
    selected.class = filed.class;
    if (kind === "key" && plan.search?.skips(op)) return { ...selected, omitted: OTHER_DATE };
    if (kind === "hold" || kind === "table" || (listed && !plan.dated)) return selected;
    const places = op.stored?.[0] === USER ? [`key:${op.key}`, `version:${hashedName(op)}`, ...prefixScopes(op.key)] : ["prefix:", ...plan.tableScopes(op.stored ?? "")];
    const held = this.#datesOf([`class:${filed.class ?? ""}`, `pseudonym:${filed.pseudonym ?? ""}`, ...places]);
    if (!listed && (kind === "key" || kind === "row")) {
      const key = digestOf(op.stored);
      if (held.length > 0) {
        this.#filter(tx, op);
      } else if (op.op === "delete" && this.#filtered.get(key)) {
        held.push({});
      } else if (plan.selection.pseudonym && this.named.has(key)) {
        this.#filtered.set(key, false);
        return { ...selected, omitted: OTHER_SUBJECT };
      }
    }
    if (held.length === 0 && !listed) return null;
    return held.some((dates) => during(dates, tx)) && during(plan.selection, tx) ? selected : { ...selected, omitted: OTHER_DATE };
  }

  /**
   * Selects a companion with the entry that it describes. Without one, it counts as any other value.
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {Selected} own
   * @param {Support} support
   */
  #companion(tx, op, own, support) {
    const [kind, { seq, puts }, subject] = [companionKind(op), this.#last, this.plan.selection.pseudonym];
    const accompanies = seq === tx.seq && (kind === "s3-metadata" ? puts.has(custodyType(op)) : kind !== "custody" || puts.has(op.type));
    const selected = { ...own, kind, accompanies };
    if (!accompanies && !(kind === "lane" && this.named.has(digestOf(op.stored)))) return own.kind || !this.plan.narrowed ? this.#value(tx, op, selected, support) : null;
    const { class: name, pseudonym = "none" } = this.#filing(tx, op, kind, support);
    return { ...selected, class: name, omitted: subject && pseudonym !== "none" && pseudonym !== subject ? OTHER_SUBJECT : undefined };
  }

  /**
   * Selects each change of a version that is an entry. That of an omitted version goes by its own date.
   * @param {LogRecord} tx
   * @param {string} kind
   * @param {string} name
   */
  #change(tx, kind, name) {
    const [{ plan }, isEntry, key] = [this, this.#versions.get(digestOf(name)), /^(.*)@\d*$/s.exec(name)?.[1]];
    const tracked = key !== undefined && contains(plan.ranges, USER + key);
    if (!tracked && isEntry === undefined && (!plan.open || plan.narrowed)) return null;
    const held = !tracked || this.#datesOf([`key:${key}`, ...prefixScopes(key)]).some((dates) => during(dates, tx));
    return isEntry || (held && during(plan.selection, tx)) ? { kind } : { kind, omitted: OTHER_DATE };
  }

  /**
   * @param {LogRecord} tx
   * @param {Op} op
   * @param {Selected} selected
   */
  #remember(tx, op, { kind, tracked, omitted }) {
    const { dated, wholeLog, selection } = this.plan;
    if (kind === "key" && omitted !== OTHER_SUBJECT) {
      const hashed = op.key.length > MAX_NAMED_KEY || textOf(op.key) === null;
      if (!tracked || hashed || (dated && !omitted)) this.#versions.set(digestOf(hashed ? hashedName(op) : `${op.key}@${op.n}`), !omitted);
      this.unproven ||= (!tracked || hashed) && !wholeLog;
    }
    if (omitted) this.omitted.set(omitted, (this.omitted.get(omitted) ?? 0) + 1);
    if (omitted || companionKind(op) || (kind === "table" && selection.pseudonym)) return;
    if (this.#last.seq !== tx.seq) this.#last = { seq: tx.seq, puts: new Set() };
    if (kind === "key") this.#last.puts.add(custodyType(op));
    this.unproven ||= Boolean(tx.wide) && !wholeLog;
  }
}
