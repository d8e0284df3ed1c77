// The inputs of the Verify page. An input appears when a check first reads it, so the page asks only for what the
// evidence can use, and a hidden input never affects a verdict.
import { orNull } from '../../verifier/bytes.js';
import { Policy } from '../../verifier/evidence/policy.js';
import { requireWebCrypto } from '../../verifier/evidence/value.js';
import { LOG, MLDSA, WITNESS } from '../../verifier/note.js';
import { readText, readVKey } from '../../verifier/saved.js';
import { FullKey, storedBytes } from '../../verifier/sealedlines.js';
import { fillFromFile, plainly } from '../lib/keyfile.js';
import { $, size } from '../lib/show.js';

const MAX_INPUT = 64 << 20;
/** The trust in a log stays for the next evidence. All other inputs belong to one file. */
const KEPT = ['vkey', 'policy'];
/** @type {Record<string, { what: string, types: number[] }>} */
const KEYS = {
  vkey: { what: 'verifier key of a log', types: [LOG] },
  'anchor-key': { what: 'verifier key of a log', types: [LOG] },
  holders: { what: 'verifier key of a log', types: [LOG] },
  signer: { what: 'verifier key of a signer', types: [LOG, MLDSA] },
  cosigner: { what: 'verifier key of a cosigner or witness', types: [WITNESS, MLDSA] },
};

/** @param {string} id */
export const input = (id) => /** @type {HTMLInputElement} */ ($(id));
const groups = () => [...document.querySelectorAll('fieldset')];

/** Shows inputs. @param {string[]} ids */
export function offer(...ids) {
  for (const id of ids) /** @type {HTMLElement} */ (input(id).closest('fieldset')).hidden = false;
}

/** Shows an input that may be among the folded ones. @param {string} id */
export function unfold(id) {
  offer(id);
  input(id).closest('details')?.setAttribute('open', '');
}

/** Hides all inputs. With `clear`, it also empties those that belonged to the previous evidence. @param {boolean} clear */
export function retract(clear) {
  for (const group of groups()) {
    group.hidden = true;
    const fields = /** @type {HTMLInputElement[]} */ ([...group.querySelectorAll('input, textarea')]);
    if (clear && !KEPT.includes(fields[0].id)) for (const field of fields) Object.assign(field, field.type === 'checkbox' ? { checked: false } : { value: '' });
  }
}

/** @param {string} id */
function read(id) {
  const field = input(id);
  if (field.type !== 'checkbox' && field.value) unfold(id);
  else offer(id);
  return field;
}

/** @param {string} id */
export const text = (id) => read(id).value;
/** @param {string} id */
export const checked = (id) => read(id).checked;
/** @param {string} id */
export const files = (id) => [...(read(id).files ?? [])];

/** @type {(file: File, limit?: number) => Promise<Uint8Array>} */
export async function content(file, limit = MAX_INPUT) {
  if (file.size > limit) throw new Error(`${file.name} is ${size(file.size)}, and this page accepts at most ${size(limit)}. Use the command graven verify instead.`);
  try {
    return new Uint8Array(await file.arrayBuffer());
  } catch (cause) {
    throw new Error(`${file.name} cannot be read. It may have changed or moved, so choose it again.`, { cause });
  }
}

/** @type {(id: string, typed: string) => string} */
const keyIn = (id, typed) => plainly(
  () => readVKey(typed.trim().replace(/\s+/g, '\n'), KEYS[id].types),
  (message) => `This is not the ${KEYS[id].what}: ${message.replace(/^line \d+: |; get the .*/g, '').replace('the file', 'the key')}. Copy the key again, or choose its file.`,
);

/** The verifier key in a field, or '' if the field is empty. @param {string} id */
export const key = (id) => text(id).trim() && keyIn(id, text(id));
/** The verifier keys in a field, one a line. @param {string} id */
export const keys = (id) => text(id).split('\n').filter((line) => line.trim()).map((line) => keyIn(id, line));

/** If an input is the chooser NAME-file, puts the key from its file into the field NAME. @param {HTMLInputElement} chooser */
export async function takeKeyFile(chooser) {
  const id = /^(.+)-file$/.exec(chooser.id)?.[1];
  if (!id) return;
  const before = id === 'holders' ? `${input(id).value.trim()}\n`.trimStart() : '';
  await fillFromFile(chooser, input(id), (bytes) => before + (KEYS[id] ? readVKey(bytes, KEYS[id].types) : readText(bytes).trim()));
}

/** The policy in a file input, if one is chosen. @param {string} id */
export async function chosenPolicy(id) {
  const [file] = files(id);
  const bytes = file && (await content(file));
  return bytes && plainly(() => new Policy(bytes), (message) => `${file.name} is not a valid witness policy: ${message}.`);
}

const MAX_ENCRYPTED = 256e6; // held in a tab

/** The value key in the form, or ''. */
export function chosenValueKey() {
  const valueKey = text('value-key').trim();
  if (valueKey && !orNull(() => new FullKey(valueKey))) throw new Error('This is not a value key. Ask whoever made the evidence for the line that graven get --value-key prints.');
  return valueKey;
}

/** The bytes that a vault stores for a document. @type {(file: File, valueKey?: string) => Promise<Blob>} */
export async function storedForm(file, valueKey) {
  if (!valueKey) return file;
  requireWebCrypto('an encrypted value');
  return new Blob([/** @type {Uint8Array<ArrayBuffer>} */ (await storedBytes(await content(file, MAX_ENCRYPTED), new FullKey(valueKey)))]);
}
