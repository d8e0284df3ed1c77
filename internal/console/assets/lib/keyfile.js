// Verifier keys and tokens that the viewer pastes, or chooses as a file.
import { readText, readVKey } from '../../verifier/saved.js';

const ED25519 = [1, 4]; // the types of the keys of logs and of witnesses
const MAX_FILE = 1 << 20;

/**
 * Runs `read`. A damaged key is the viewer's mistake and no alarm, so its error becomes an ordinary one.
 * @type {<T>(read: () => T, explain: (message: string) => string) => T}
 */
export function plainly(read, explain) {
  try {
    return read();
  } catch (error) {
    throw new Error(explain(error instanceof Error ? error.message : String(error)), { cause: error });
  }
}

/**
 * The key in a form field. The browser has turned the line breaks of pasted text into spaces.
 * @param {string} text
 */
export const pastedKey = (text) => plainly(
  () => readVKey(text.trim().replace(/\s+/g, '\n'), ED25519),
  (message) => `This is not a valid Ed25519 verifier key: ${message.replace(/^line \d+: |; get the .*/g, '').replace('the file', 'the key')}. Copy the key again: it is the first line that graven key prints.`,
);

/** @param {Uint8Array} bytes */
export const keyInFile = (bytes) => readVKey(bytes, ED25519);
/** @param {Uint8Array} bytes */
export function tokenInFile(bytes) {
  const token = readText(bytes).trim();
  if (token === '' || token.includes('\n')) throw new Error('expected one line with the access token');
  return token;
}

/**
 * Puts what `read` finds in the chosen file into a text field.
 * @type {(chooser: HTMLInputElement, field: HTMLInputElement, read: (bytes: Uint8Array) => string) => Promise<void>}
 */
export async function fillFromFile(chooser, field, read) {
  const file = chooser.files?.[0];
  if (!file) return;
  field.value = '';
  const bytes = new Uint8Array(await file.slice(0, MAX_FILE + 1).arrayBuffer()); // one byte more, which read refuses
  chooser.value = '';
  field.value = plainly(() => read(bytes), (message) => `${file.name}: ${message}.`);
}
