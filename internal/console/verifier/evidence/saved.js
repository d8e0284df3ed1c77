// Reads a saved proof. A file that a mail program or an editor has damaged is no alarm.
import { ProofError, rawOf } from '../bytes.js';
import { readProof } from '../saved.js';

/**
 * Runs `use` on the exact text of a saved file, and on what `recognise` finds in that text.
 * @template K, T
 * @param {Uint8Array} bytes
 * @param {string} name
 * @param {(raw: string) => K | undefined} recognise
 * @param {(raw: string, kind: K) => T} use
 */
export function readSaved(bytes, name, recognise, use) {
  let recognised = false;
  try {
    return readProof(bytes, (exact) => {
      const raw = rawOf(exact);
      const kind = recognise(raw);
      if (!kind) throw new ProofError('format', 'it does not begin with the first line of a proof; get the original file');
      recognised = true;
      return use(raw, kind);
    });
  } catch (error) {
    if (!(error instanceof ProofError) || error.code !== 'format') throw error;
    const inTransit = 'reason' in error && !error.cause;
    throw inTransit || !recognised ? new Error(`${name}: ${error.message}.`) : new ProofError('format', `${name}: ${error.message}`);
  }
}
