// Reads a document and its value key from the form.
import { encrypt } from '../../verifier/encrypted.js';
import { encOf, requireWebCrypto } from '../../verifier/evidence/value.js';
import { content, text } from './form.js';

const MAX_ENCRYPTED = 256e6; // held in a tab

/** The value key in the form, or ''. */
export function chosenValueKey() {
  const valueKey = text('value-key').trim();
  if (valueKey && !encOf(valueKey)) throw new Error('This is not a value key. Ask whoever made the evidence for the line that graven get --value-key prints.');
  return valueKey;
}

/** The bytes that a vault stores for a document. @type {(file: File, valueKey?: string) => Promise<Blob>} */
export async function storedForm(file, valueKey) {
  if (!valueKey) return file;
  requireWebCrypto('an encrypted value');
  return new Blob([/** @type {Uint8Array<ArrayBuffer>} */ (await encrypt(await content(file, MAX_ENCRYPTED), valueKey))]);
}
