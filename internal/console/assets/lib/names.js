// What a typed name of a document or a folder means. It uses nothing of a page.

/** @type {[RegExp, string][]} */
const mistakes = [
  [/\\/, 'has a backslash. Separate folders with "/"'],
  [/^\//, 'begins with a slash. Remove it'],
  [/\/\//, 'has two slashes in a row. Remove one'],
  [/(^|\/)\s|\s(\/|$)/, 'has a space at its start, at its end or next to a slash. Remove it'],
];

/**
 * Refuses a new name that looks like another one. The ledger would keep it for good.
 * @param {string} name
 * @param {string} [existing] A name or folder that the vault has already, and that stays usable however odd it is.
 */
export function checkName(name, existing = '') {
  const added = existing && name.startsWith(existing) ? `${existing.endsWith('/') ? 'a/' : 'a'}${name.slice(existing.length)}` : name;
  const [, mistake] = mistakes.find(([pattern]) => pattern.test(added)) ?? [];
  if (mistake) throw new Error(`The name "${name}" ${mistake}. Nothing was changed.`);
}

/** The prefix of a folder's documents. Without the final slash, it would also select longer names. @param {string} typed */
export const asFolder = (typed) => (typed === '' || typed.endsWith('/') || typed.startsWith('b64:') ? typed : `${typed}/`);

/** The end of a name from its last dot on, in lower case, or ''. @param {string} name */
export const extensionOf = (name) => /\.[^./]+$/.exec(name)?.[0].toLowerCase() ?? '';

/** @param {string} text */
const wordsOf = (text) => ` ${text.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().split(/[\s\p{P}]+/u).filter(Boolean).join(' ')} `;

/** Whether an actor's name has the typed words, in any case and with any accents. @param {string} actor @param {string} typed */
export const isNamed = (actor, typed) => actor === typed || (wordsOf(typed).trim() !== '' && wordsOf(actor).includes(wordsOf(typed)));
