// Says how a file will be protected before it is stored. The vault decides again at the commit.
import { listed } from './factlist.js';
import { cut, factPrefix, periodText } from './facts.js';
import { extensionOf } from './names.js';
import { isLie } from './page.js';
import { foreign, h } from './show.js';

/** @typedef {import('./manage.js').Vault} Vault */
/** @typedef {{ prefix: string, seq: number, class: string, requireSubject?: boolean, subjectSegment?: number }} Binding */
/** @typedef {{ encrypt?: boolean, keep?: string, deleteAfter?: string, fromEvent?: boolean, fromOwnDate?: boolean }} Class */
/** @typedef {{ classes: Map<string, Class>, bindings: Binding[], usual: string }} Rules */

/**
 * The proven classes and prefix bindings of a vault, or null if the viewer cannot read them.
 * @param {Vault} vault
 * @returns {Promise<Rules | null>}
 */
export async function rulesOf(vault) {
  try {
    const [classes, bindings] = await Promise.all([vault.facts(`${factPrefix}class/`), vault.facts(`${factPrefix}bind/`)]);
    /** @type {Rules} */
    const rules = { classes: new Map(), bindings: [], usual: (await vault.record(0)).record.class };
    for await (const { name, note } of listed(vault, 'class', classes)) rules.classes.set(name, note.class ?? {});
    for await (const { seq, name, note } of listed(vault, 'bind', bindings)) {
      const [kind, prefix] = cut(name, ':');
      const { binding } = /** @type {{ binding?: Binding }} */ (note);
      if (kind === 'prefix' && binding) rules.bindings.push({ ...binding, prefix, seq });
    }
    rules.bindings.sort((a, b) => b.prefix.length - a.prefix.length);
    return rules;
  } catch (error) {
    if (isLie(error)) throw error;
    return null;
  }
}

/** A name without the differences that a person overlooks, as in the Go package keyprefix. @param {string} name */
function loose(name) {
  const parts = [];
  for (const part of name.replace(/^ +/, '').toLowerCase().split(/[/\\]/)) {
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  }
  return parts.join('/') + (parts.length > 0 && /[/\\]$/.test(name) ? '/' : '');
}

/** @param {Binding} [binding] */
const loosePrefix = (binding) => loose(binding?.prefix.replace(/[*%]+$/, '') ?? '');

/** @param {Class} rules */
function periodOf({ keep = 'none', deleteAfter, fromEvent, fromOwnDate }) {
  const limit = deleteAfter ? ` and the upper limit ${periodText(String(deleteAfter))}` : '';
  if (keep === 'none' && !limit) return 'no retention period';
  return `${keep === 'none' ? 'no minimum period' : `the retention period ${periodText(String(keep))}`}${limit}${fromEvent ? ' after an event' : ''}${fromOwnDate ? " after a record's own date" : ''}`;
}

/** The binding that decides for a name. @param {Rules | null} rules @param {string} name */
const bindingOf = (rules, name) => rules?.bindings.find(({ prefix }) => name.normalize().startsWith(prefix.normalize()));

/**
 * Refuses a name whose folder takes the person from the path, and would take the file's own name. An erasure would miss that file.
 * @param {Rules | null} rules @param {string} name
 */
export function checkPerson(rules, name) {
  if (bindingOf(rules, name)?.subjectSegment !== name.split('/').length || !extensionOf(name)) return;
  throw new Error(`This folder has a subfolder for each person, and "${name}" is in none of them. Add the person's folder to the name. Nothing was changed.`);
}

/**
 * Describes the protection of a file, and says if its name narrowly misses an encrypted binding.
 * @param {Rules | null} rules
 * @param {string} name
 * @param {string} chosenClass
 * @param {string} person
 */
export function protectionOf(rules, name, chosenClass, person) {
  if (!rules) return [h('p', {}, 'The rules of the folder apply. This page could not read them, so it cannot say whether the file will be encrypted.')];
  const own = bindingOf(rules, name);
  const className = own?.class ?? (chosenClass || rules.usual);
  const got = rules.classes.get(className) ?? {};
  const hasPerson = Boolean(person || own?.subjectSegment);
  const named = (own?.subjectSegment && name.split('/')[own.subjectSegment - 1]) || person;
  const whose = named ? ['as the data of the person ', foreign(named)] : hasPerson || own?.requireSubject ? 'as the data of a person' : 'without a person';
  const form = got.encrypt ? ['encrypted, ', whose] : 'in clear text';
  const isNear = (/** @type {Binding} */ b) => loosePrefix(b).length > loosePrefix(own).length && loose(name).startsWith(loosePrefix(b));
  const missed = rules.bindings.find((b) => rules.classes.get(b.class)?.encrypt && isNear(b));
  const lacksPerson = !hasPerson && Boolean(missed?.requireSubject || missed?.subjectSegment);
  const getsLess = !got.encrypt || lacksPerson;
  return [
    h('p', {}, 'The file will be stored ', h('strong', {}, form), '. Its class ', foreign(className), ' has ', foreign(periodOf(got)), '.'),
    own?.requireSubject && !hasPerson && h('p', { class: 'problem' }, 'This folder requires a person. Name them under “Retention class and person”.'),
    missed && getsLess && !chosenClass && h('p', { class: 'problem' }, 'This name narrowly misses the encrypted folder ', foreign(missed.prefix), ', so the upload will be refused. Check its spelling.'),
  ];
}
