// Reads a witness policy from the form.
import { Policy } from '../../verifier/evidence/policy.js';
import { plainly } from '../lib/keyfile.js';
import { content, files } from './form.js';

/** The policy in a file input, if one is chosen. @param {string} id */
export async function chosenPolicy(id) {
  const [file] = files(id);
  const bytes = file && (await content(file));
  return bytes && plainly(() => new Policy(bytes), (message) => `${file.name} is not a valid witness policy: ${message}.`);
}
