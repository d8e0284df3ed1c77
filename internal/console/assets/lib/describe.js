// Says in one sentence what a verified record did. The Go package internal/format/describe has the same logic, explains
// it, and tests both. Keys and names are "raw" here: strings with one character for each byte.
import { grantPattern, kinds, spaces, words } from './phrases.js';

/** @typedef {{ key?: string, type?: string, first?: string, put?: string, delete?: string, topic?: string, with?: string, note?: boolean, routine?: boolean, unknown?: boolean }} Rule */
/** @typedef {{ op: string, key?: Uint8Array, space?: string, type?: string, n?: number, prev?: number, value?: string, size?: number, enc?: string }} Op */
/** @typedef {{ v: number, kind: string, seq: number, time: string, actor?: string, ops?: Op[], wide?: { count: number, size: number }, name?: string, class?: string, number?: number, epoch?: number, lines?: string }} LogRecord */
/** @typedef {{ name: string, table: number, earlier?: number[], last?: number, shape?: string }} Table The shape stands for all members but last. */
/**
 * @typedef {object} Source Verified context. Each function gives null if the reader cannot have the answer.
 * @property {boolean} [readLedger]
 * @property {(seq: number, key: Uint8Array) => Promise<string | null>} [value] What a record put to a system key.
 * @property {(seq: number) => Promise<Table[] | null>} [tables] Right after a record.
 */
/** @typedef {string | { name: string, key?: Uint8Array, prefix?: Uint8Array }} Part Fixed words, or a quoted name. */
/** @typedef {{ who: string, what: string, text: string, parts: Part[], reasons: string[], routine: boolean, load: boolean, unknown: boolean }} Description */

const maxAlike = 3;
const maxValues = 8;
const loadsTable = 'graven_loads';
const emptyID = 'sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855';
const patterns = new Map([grantPattern, ...Object.values(spaces).flat().map((rule) => rule.key)].map((key) => [key, new RegExp(`^(?:${key ?? ''})$`, 's')]));

/** @param {string | Uint8Array} it */
const raw = (it = '') => Array.from(typeof it === 'string' ? new TextEncoder().encode(it) : it, (byte) => String.fromCharCode(byte)).join('');
/** @param {string} name */
const bytesOf = (name) => Uint8Array.from(name, (c) => c.charCodeAt(0));
/** @param {string} key */
const folderOf = (key) => key.slice(0, key.lastIndexOf('/') + 1);
/** @param {Table} table */
const identity = (table) => table.earlier?.[0] ?? table.table;
/** Whether a record has done nothing to a table but reserve numbers for indexes. @param {Table} was @param {Table} now */
export const onlyReserves = (was, now) => Boolean(was.shape) && was.shape === now.shape && Number(was.last) < Number(now.last);

/** @template T @param {() => T} decode */
function orNull(decode) {
  try {
    return decode();
  } catch {
    return null;
  }
}

const illegible = /^\p{M}|[^ -~\u2018\u2019\u202f\p{L}\p{M}\p{N}\p{Pd}\p{Sc}]|[\u02b0-\u02ff\p{Default_Ignorable_Code_Point}]/gu;
const illegibleInLatin = new RegExp(`${illegible.source}|[\\p{Script=Cyrillic}\\p{Script=Greek}]`, 'gu');
/** @param {string} word */
const escapeWord = (word) => word.replace(/[A-Za-z]/.test(word) ? illegibleInLatin : illegible, (c) => `\\u{${c.codePointAt(0)?.toString(16)}}`);

/** @param {string} name */
function quote(name) {
  if (/^[\w./@:+=#~-]+$/.test(name)) return name;
  const escaped = name.replace(/["\\]/g, '\\$&');
  const text = orNull(() => new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytesOf(escaped)));
  if (text === null) return `"${escaped.replace(/[^ -~]/g, (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`)}"`;
  return `"${text.replace(/[\p{L}\p{M}]+|[^\p{L}\p{M}]+/gu, escapeWord)}"`;
}

/** @param {Rule} rule @param {Op} op */
function phraseOf(rule, op) {
  if (op.op === 'delete') return rule.delete ?? '';
  return (op.n === 1 ? rule.first : null) ?? rule.put ?? '';
}

/** @param {string} space @param {string} key @param {Op} op */
function match(space, key, op = { op: 'put' }) {
  for (const rule of spaces[space] ?? []) {
    const phrase = phraseOf(rule, op);
    const groups = phrase && (op.type ?? '').startsWith(rule.type ?? '') && patterns.get(rule.key)?.exec(key);
    if (groups) return { rule, phrase, args: groups.slice(1) };
  }
  return { rule: { unknown: true }, phrase: words.unknown, args: [key, space] };
}

/** A phrase with the ops that it counts. */
class Clause {
  version = 0;

  /** @param {string} phrase @param {string[]} args */
  constructor(phrase, args, count = 1) {
    const [singular, plural = singular] = phrase.split('|');
    this.singular = singular;
    this.plural = plural;
    this.args = args;
    this.count = count;
    this.folder = folderOf(args[0] ?? '');
  }

  /** @param {string[]} args */
  absorb(args) {
    if (args.some((arg, i) => arg !== this.args[i] && this.plural.includes(`${i + 1}}`))) return false;
    while (this.folder && !args[0].startsWith(this.folder)) this.folder = folderOf(this.folder.slice(0, -1));
    this.count++;
    return true;
  }

  /** @returns {Part[]} */
  parts() {
    return (this.count > 1 ? this.plural : this.singular).split(/\{(\w+)\}/).flatMap((piece, i) => (i % 2 ? this.#fill(piece) : [piece]));
  }

  /** @param {string} name @returns {Part[]} */
  #fill(name) {
    if (name === 'n') return [this.count.toLocaleString('en')];
    if (name === 'v') return [String(this.version)];
    if (name === 'in' || name === 'to') return this.folder ? [` ${name} `, { name: quote(this.folder), prefix: bytesOf(this.folder) }] : [', including ', ...this.#fill('doc1')];
    const [kind, arg] = [name.slice(0, -1), this.args[Number(name.at(-1)) - 1]];
    if (kind === '') return [{ name: quote(arg) }];
    if (kind === 'doc') return [{ name: quote(arg), key: bytesOf(arg) }];
    const { phrase, args } = match('scope', kind === 'version' ? `version:${arg}` : arg);
    return new Clause(phrase, args).parts();
  }
}

/** @param {{ roles: string[], tables?: unknown[], prefix?: string, expires?: string }} grant */
function grantPhrase({ roles, tables, prefix, expires }) {
  return ['gave {1}',
    roles.length === 1 && ` the role ${roles[0]}`,
    roles.length > 1 && ` the roles ${roles.slice(0, -1).join(', ')} and ${roles.at(-1)}`,
    prefix && ' under {2}',
    tables && roles.length > 0 && ', and',
    tables && ' rights on tables',
    expires && ', until {3}',
  ].filter(Boolean).join('');
}

/** Collects the clauses of one record. */
class Clauses {
  /** @type {Map<string, { rule: Rule, clauses: Clause[], more: number }>} By phrase. */
  changes = new Map();
  /** @type {Set<string>} */
  reasons = new Set();
  /** @type {Map<number, Promise<Table[] | null> | undefined>} */
  #catalogs = new Map();
  #valuesRead = 0;

  /** @param {number} seq @param {Source} source */
  constructor(seq, source) {
    this.seq = seq;
    this.source = source;
  }

  /** Counts one op, and returns its clause. @param {Rule} rule @param {string} phrase @param {string[]} args */
  add(rule, phrase, ...args) {
    const change = this.changes.get(phrase) ?? { rule, clauses: [], more: 0 };
    this.changes.set(phrase, change);
    for (const earlier of change.clauses) if (earlier.absorb(args)) return earlier;
    const added = new Clause(phrase, args);
    if (change.clauses.length < maxAlike) change.clauses.push(added);
    else change.more++;
    return added;
  }

  /** @param {Op} op @param {boolean} isRead */
  async addOp(op, isRead) {
    const [space, key] = [op.op === 'append' ? 'append' : (op.space ?? '6b'), raw(op.key)];
    const read = isRead && space === '6b' && match('read', key, op);
    const { rule, phrase, args } = read && !read.rule.unknown ? read : match(space, key, op);
    if (rule.note && op.op === 'put') await this.#addReason(op);
    if (rule.topic === 'grant' && (await this.#addGrant(rule, op))) return;
    if (rule.topic === 'row' && (await this.#addRow(rule, op, args[0]))) return;
    if (rule.topic === 'definition') {
      args[1] = args[1].replace(/![@-a]/g, (pair) => String.fromCharCode(pair.charCodeAt(1) - 0x40));
      if (args[0] === 'table' && (await this.#addTable(rule, op, args[1]))) return;
    }
    this.add(rule, phrase, ...args).version = op.n ?? 0;
  }

  /** @param {number | undefined} seq @param {Op} op */
  async #value(seq, { key }) {
    if (!seq || !key || this.#valuesRead === maxValues) return '';
    this.#valuesRead++;
    return (await this.source.value?.(seq, key)) ?? '';
  }

  /** @param {Op} op */
  async #addReason(op) {
    const value = await this.#value(this.seq, op);
    const reason = orNull(() => JSON.parse(value).reason);
    if (reason && typeof reason === 'string') this.reasons.add(reason);
  }

  /** @param {Rule} rule @param {Op} op */
  async #addGrant(rule, op) {
    const value = await this.#value(op.op === 'put' ? this.seq : op.prev, op);
    const grant = patterns.get(grantPattern)?.test(value) ? orNull(() => JSON.parse(value)) : null;
    if (!grant?.roles.length && !grant?.tables) return false;
    const phrase = op.op === 'put' ? grantPhrase(grant) : words.revoked;
    const holder = raw(op.key).startsWith('grant/oidc-claim:') ? 'the group {1}' : '{1}';
    this.add(rule, phrase.replace('{1}', holder), raw(grant.actor), raw(grant.prefix), raw(grant.expires));
    return true;
  }

  /** @param {number} seq */
  #catalog(seq) {
    if (!this.#catalogs.has(seq)) this.#catalogs.set(seq, this.source.tables?.(seq));
    return this.#catalogs.get(seq);
  }

  /** @param {Rule} rule @param {Op} op @param {string} number */
  async #addRow(rule, op, number) {
    const table = (await this.#catalog(this.seq))?.find((it) => String(it.table) === number);
    if (!table) return false;
    if (table.name === loadsTable && op.op === 'put' && !this.hasTopic('load')) {
      this.add({ topic: 'load', with: 'row' }, words.progress);
      return true;
    }
    const refilled = op.op === 'put' && table.earlier?.length && !(await this.#catalog(this.seq - 1))?.some((it) => it.table === table.table);
    this.add(rule, refilled ? words.refilled : phraseOf(spaces['named row'][0], op), raw(table.name));
    return true;
  }

  /** @param {Rule} rule @param {Op} op @param {string} name */
  async #addTable(rule, op, name) {
    const [after, before] = [await this.#catalog(this.seq), await this.#catalog(this.seq - 1)];
    if (!before || !after) return false;
    const [was, now] = [before, after].map((tables) => tables.find((it) => raw(it.name) === name));
    if (!(op.op === 'put' ? now : was)) return false;
    if (was && !after.some((it) => identity(it) === identity(was))) this.add(rule, words.dropped, name);
    if (!now) return true;
    const old = before.find((it) => identity(it) === identity(now));
    if (old && old.name !== now.name) this.add(rule, words.renamed, raw(old.name), name);
    if (!old && name === loadsTable) this.add({ topic: rule.topic, with: 'row' }, words.loads);
    else if (!old) this.add(rule, words.created, name);
    else if (old.table !== now.table) this.add(rule, words.renumbered, name);
    else if (old.name === now.name && !onlyReserves(old, now)) this.add(rule, words.altered, name);
    return true;
  }

  /** A record that is not a transaction. @param {LogRecord} record */
  addKind(record) {
    const empty = record.kind === 'commit' && record.epoch && record.lines === emptyID;
    const known = record.v === 1 && Object.hasOwn(kinds, record.kind);
    const rule = known ? kinds[empty ? 'empty commit' : record.kind] : kinds['unknown kind'];
    this.add(rule, rule.put ?? '', known ? String(record.name ?? record.class ?? record.number ?? record.epoch) : `${record.kind}/${record.v}`);
  }

  /** @param {string} topic */
  hasTopic(topic) {
    return [...this.changes.values()].some(({ rule }) => rule.topic === topic);
  }

  /** The changes that do not merely accompany another. */
  shown() {
    return [...this.changes.values()].filter(({ rule }) => !rule.with || !this.hasTopic(rule.with));
  }
}

/** @param {Op} op */
export const isAuthorship = (op) => op.op === 'append' && ['text/vnd.graven.reason', 'text/vnd.graven.claimed-actor'].includes(op.type ?? '');
/** @param {Part[]} parts */
const textOf = (parts) => parts.map((part) => (typeof part === 'string' ? part : part.name)).join('');

/**
 * @param {LogRecord} record
 * @param {Op[] | null} [wideOps] The verified ops of a wide transaction, if they were read.
 * @param {Source} source
 * @returns {Promise<Description>}
 */
export async function describe(record, wideOps, source = {}) {
  const [found, ops, actor] = [new Clauses(record.seq, source), record.ops ?? wideOps ?? [], raw(record.actor)];
  const isTransaction = record.kind === 'tx' && record.v === 1;
  const recordsRead = () => !actor || ops.some((op) => raw(op.key) === `actor/${actor}`);
  const isRead = Boolean(source.readLedger) && recordsRead();
  if (!isTransaction) found.addKind(record);
  if (record.wide && ops.length === 0) found.add({}, words.unread).count = record.wide.count;
  for (const op of ops) if (op.op !== 'if' && !isAuthorship(op)) await found.addOp(op, isRead);
  if (found.changes.size === 0) found.add({}, words.nothing);

  const shown = found.shown();
  const routine = shown.every(({ rule }) => rule.routine) && !ops.some(isAuthorship);
  const clauses = shown.flatMap((change) => (change.more ? [...change.clauses, new Clause(words.more, [], change.more)] : change.clauses));
  const what = clauses.flatMap((clause) => ['; ', ...clause.parts()]).slice(1);
  const nobody = routine || !isTransaction ? words.vault : words.unnamed;
  const who = actor ? { name: quote(actor) } : nobody;
  const parts = [who, ' ', ...what];
  const load = found.hasTopic('load') && found.hasTopic('row');
  return { who: textOf([who]), what: textOf(what), text: textOf(parts), parts, reasons: [...found.reasons], routine, load, unknown: shown.some(({ rule }) => rule.unknown) };
}
