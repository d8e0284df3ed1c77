// Stores files, and checks that the ledger has exactly their bytes.
import { ProofError, idOf } from '../verifier/index.js';
import { change, headerValue } from './lib/api.js';
import { deriveFrom } from './lib/forms.js';
import { field, finish, formOf, offer, rightsIn, tell, warningViews } from './lib/manage.js';
import { asFolder, checkName, extensionOf } from './lib/names.js';
import { commit } from './lib/outcome.js';
import { action, isLie, query, start } from './lib/page.js';
import { checkPerson, protectionOf, rulesOf } from './lib/protection.js';
import { $, fill, foreign, h, hex, keyLink, number, size, utf8, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

const maxBytes = 256e6; // the page hashes the file in memory
const shownNames = 10;

/**
 * Whether the ledger is proven to have the bytes with this hash in a record. It is false if the viewer cannot check that.
 * @param {import('./lib/manage.js').Vault} vault
 * @param {Uint8Array} key
 * @param {number} seq
 * @param {string} hash
 */
async function isStored(vault, key, seq, hash) {
  try {
    const { version } = await vault.key(key);
    if (version?.seq !== seq) return false;
    if ((version.enc ? idOf(await vault.value(version)) : version.value) === hash) return true;
  } catch (error) {
    if (isLie(error)) throw error;
    return false;
  }
  throw new ProofError('proof', `Record ${seq} has other bytes than the file that you uploaded.`);
}

/** @param {File} file @param {Record<string, string>} shown */
function headersFor(file, shown) {
  const optional = { 'Graven-Reason': shown.reason, 'Graven-Class': shown.class, 'Graven-Data-Subject': shown.person };
  return {
    'Content-Type': file.type || 'application/octet-stream',
    ...(!shown.replace && { 'If-None-Match': '*' }),
    ...Object.fromEntries(Object.entries(optional).filter(([, value]) => value).map(([header, value]) => [header, headerValue(value)])),
  };
}

/**
 * Stores one file, and returns the sentence that says so.
 * @param {import('./lib/manage.js').Vault} vault @param {File} file @param {string} name @param {Record<string, string>} shown
 * @param {(bytes: number) => void} sent
 */
async function store(vault, file, name, shown, sent) {
  const buffer = await file.arrayBuffer().catch((cause) => {
    throw new Error(`${file.name} cannot be read. It may be a folder, or it may have changed. Choose the files again.`, { cause });
  });
  const [key, hash, headers] = [utf8(name), idOf(new Uint8Array(buffer)), headersFor(file, shown)];
  const said = await commit(vault, {
    what: ['upload', name, hash, headers],
    send: ({ id }) => change('PUT', `/values/${vault.name}?key=${Array.from(key, (b) => `%${hex(b)}`).join('')}`, buffer, { ...headers, 'Idempotency-Key': id }, sent),
    async find({ id }) {
      const { version } = await vault.key(key);
      return version && (await vault.record(version.seq)).record.id === id && version;
    },
  }).catch((error) => {
    throw error.kind === 'conflict' ? new Error(`${name} was not stored, because this name exists. Choose another name, or allow a new version.`) : error;
  });
  const seq = Number(said.seq);
  const stored = [keyLink(key), ` is stored in record ${number(seq)}. `];
  return [await isStored(vault, key, seq, hash)
    ? h('p', { class: 'good' }, stored, 'This browser has verified that the ledger has exactly your file.')
    : h('p', { class: 'doubt' }, stored, word(), ' This browser could not read it back to check that.'), warningViews()];
}

const chosenFiles = () => [...(field('file').files ?? [])];

/** @param {File[]} files */
function choose(files) {
  const list = new DataTransfer();
  for (const file of files) list.items.add(file);
  field('file').files = list.files;
  field('file').dispatchEvent(new Event('change', { bubbles: true }));
}

/** The field "name". It has the whole name of a single file if it ends with the file's extension, and otherwise the folder. */
class Destination {
  /** The name of the chosen file, if there is only one. */
  #fileName = '';

  /**
   * @param {string} given The document, folder or prefix that a link or the viewer's grant names.
   * @param {boolean} isDocument The next upload is a new version of it.
   */
  constructor(given, isDocument) {
    this.given = given;
    this.isDocument = isDocument;
    this.#setDefaults(given);
  }

  /** @param {string} name */
  #setDefaults(name) {
    field('name').defaultValue = name;
    field('replace').defaultChecked = this.isDocument;
    field('file').multiple = !this.isDocument;
  }

  get isWhole() {
    const { value } = field('name');
    return value !== '' && !value.endsWith('/') && (this.isDocument || (this.#fileName !== '' && extensionOf(value) === extensionOf(this.#fileName)));
  }

  /** The part of the field before a file's own name. */
  get folder() {
    const { value } = field('name');
    if (!this.isWhole) return value === this.given ? value : asFolder(value);
    return value.slice(0, Math.max(value.lastIndexOf('/') + 1, !this.isDocument && value.startsWith(this.given) ? this.given.length : 0));
  }

  /** Follows a new choice of files. A whole name that was typed before a single file was chosen stays. */
  follow() {
    const [files, { folder, isWhole: wasWhole }] = [chosenFiles(), this];
    if (this.isDocument) return;
    this.#fileName = files.length === 1 ? files[0].name.normalize('NFC') : '';
    const isTyped = !wasWhole && this.isWhole && extensionOf(this.#fileName) !== '';
    if (!isTyped) field('name').value = folder + this.#fileName;
  }

  /** The names of the chosen files. */
  get names() { return chosenFiles().map((file) => (this.isWhole ? field('name').value : this.folder + file.name.normalize('NFC'))); }

  /** Keeps only the folder for the next upload. */
  keepFolder() {
    const { folder } = this;
    if (this.isDocument) this.given = folder;
    [this.isDocument, this.#fileName] = [false, ''];
    this.#setDefaults(folder);
  }
}

/** @param {Destination} destination @param {import('./lib/protection.js').Rules | null} rules */
function showPlan(destination, rules) {
  const [{ names }, chosenClass, person] = [destination, field('class').value.trim(), field('person').value.trim()];
  fill($('name-label'), destination.isWhole ? 'Store it under this name.' : ['Folder, or the whole name.', 'Store it in this folder.'][names.length] ?? 'Store them in this folder.', ' A slash separates folders.');
  fill($('names'), names.some((name) => name !== field('name').value) && [names.slice(0, shownNames).map((name) => h('div', {}, foreign(name))), names.length > shownNames && `and ${number(names.length - shownNames)} more`]);
  const plans = new Map((names.length > 0 ? names : [field('name').value]).map((name) => h('div', {}, protectionOf(rules, name, chosenClass, person))).map((plan) => [plan.textContent, plan]));
  fill($('protection'), [...plans.values()],
    field('replace').checked && !chosenClass && h('p', {}, 'If the existing version is encrypted or has a retention period, the new one gets its class and its person instead.'));
  if (chosenClass || person) $('retention')?.setAttribute('open', ''); // what is sent stays in sight
}

/**
 * @param {import('./lib/manage.js').Vault} vault @param {Destination} destination @param {import('./lib/protection.js').Rules | null} rules
 * @param {Record<string, string>} shown
 */
async function upload(vault, destination, rules, shown) {
  const [files, { names }] = [chosenFiles(), destination];
  for (const [i, file] of files.entries()) {
    if (file.size > maxBytes) throw new Error(`${file.name} is ${size(file.size)}, and this page takes at most ${size(maxBytes)}. Use the command graven put.`);
    if (names.indexOf(names[i]) < i) throw new Error(`Two files would get the name ${names[i]}. Upload them separately.`);
    checkName(names[i], destination.given);
    if (names[i] !== destination.given) checkPerson(rules, names[i]);
  }
  const bar = h('progress', { max: files.reduce((sum, file) => sum + file.size, 0) || 1, value: 0, 'aria-label': 'Uploading' });
  const outcomes = [];
  try {
    for (const [i, file] of files.entries()) {
      const before = files.slice(0, i).reduce((sum, it) => sum + it.size, 0);
      fill($('progress'), bar, ` Uploading ${number(i + 1)} of ${number(files.length)}: `, foreign(file.name));
      outcomes.push(await store(vault, file, names[i], shown, (bytes) => bar.setAttribute('value', String(before + bytes))));
    }
  } catch (error) {
    if (outcomes.length > 0) { // the next try must not store these again
      choose(files.slice(outcomes.length));
      tell(outcomes, h('p', { class: 'doubt' }, 'The other files are still in the form.'));
    }
    throw error;
  } finally {
    fill($('progress'));
  }
  destination.keepFolder();
  finish('form', outcomes);
}

start(async () => {
  document.ondragover = document.ondrop = (event) => event.preventDefault(); // or the browser would open the file
  const vault = await openVault();
  const rights = await rightsIn(vault);
  const writing = rights.groups?.find(({ roles }) => roles?.includes('append') || roles?.includes('admin')) ?? rights;
  const destination = new Destination(query.key ?? query.prefix ?? writing.prefix ?? '', Boolean(query.key));
  field('file').onchange = () => {
    fill($('done')); // it is about other files
    destination.follow();
  };
  const rules = rights.write ? await rulesOf(vault) : null;
  deriveFrom(formOf('form'), () => showPlan(destination, rules));
  field('retention').ontoggle = () => showPlan(destination, rules);
  let uploading = false;
  field('file').onclick = () => !uploading;
  document.ondrop = action((/** @type {DragEvent} */ { dataTransfer }) => {
    const files = [...(dataTransfer?.files ?? [])];
    if (uploading) throw new Error('Wait until this upload has ended, and drop the files again.');
    if (files.length > 1 && destination.isDocument) throw new Error(`You dropped ${files.length} files. A new version is one file.`);
    if (files.length > 0) choose(files);
  });
  offer('form', rights.write, 'Uploading requires the append or admin role.', async (shown) => {
    uploading = true;
    await upload(vault, destination, rules, shown).finally(() => (uploading = false));
  });
});
