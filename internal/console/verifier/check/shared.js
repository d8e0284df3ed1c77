// The files of a shared batch of events, and why each of its empty lines is empty (§31.13, §58).
import { bytesOf, idOf, need, orNull } from "../bytes.js";
import { hasSealedLines } from "../eventbatch.js";
import { FullKey, storedBytes } from "../sealedlines.js";
import { inFile, wrong } from "./errors.js";
import { USER } from "./ranges.js";
import { dataKeyOf } from "./support.js";

/** @import { Files } from "./files.js" */
/** @import { Support } from "./support.js" */
/** @import { EmptyLines, Op } from "./types.js" */

/** The first version of the format that knows shared batches. */
export const SHARED_VERSION = 5;

/** @param {Op} op */
export const isSharedBatch = (op) => op.op === "put" && op.stored[0] === USER && Boolean(dataKeyOf(op)) && hasSealedLines(op);

/**
 * Checks the next two files, which must have the full key and the plaintext of a shared batch.
 * @param {Files} files
 * @param {string} keyFile
 * @param {string} name
 * @param {Op} op
 * @returns {Promise<{ key: FullKey, doc: string }>} with the raw plaintext
 */
export async function readShared(files, keyFile, name, op) {
  const text = await files.read(keyFile);
  const key = text.endsWith("\n") ? orNull(() => new FullKey(text.slice(0, -1))) : null;
  if (!key?.hasLines || key.enc !== op.enc) throw wrong(keyFile, "it is not the full key of this shared batch");
  need(globalThis.crypto?.subtle, "version", "this browser cannot check encrypted values here; open the page from a file, or use graven verify");
  const doc = await files.read(name);
  const stored = await storedBytes(bytesOf(doc), key).catch((error) => Promise.reject(inFile(name, error)));
  if (idOf(stored) !== op.value) throw wrong(name, "it is not the plaintext of the value that its record names, or its value key is wrong");
  return { key, doc };
}

/**
 * Requires that exactly the selected lines are disclosed, except those that are proven to be gone.
 * @param {FullKey} key
 * @param {number} seq of the batch
 * @param {string[] | undefined} persons the selected pseudonyms, unless all lines are selected
 * @param {Support} support
 * @param {EmptyLines} empty receives the counts
 */
export function accountForLines(key, seq, persons, support, empty) {
  key.dataKeys().forEach(({ dataKey, isSealed }, i) => {
    const isSelected = !persons || persons.includes(support.marker(dataKey).pseudonym);
    need(isSelected || isSealed, "proof", `line ${i + 1}: its event is that of a data subject who is not selected`);
    if (!isSealed) return;
    const why = isSelected ? support.fateOf(dataKey, seq) : "others";
    need(why, "proof", `line ${i + 1}: its event is hidden, and the proofs do not show that the data key ${dataKey} is erased`);
    if (why) empty[why]++;
  });
}

/** @param {EmptyLines} empty */
export const emptyLineNotes = ({ erased, lost, others }) => [
  erased > 0 && `ERASED events, which are empty lines in the files of shared batches: ${erased}. The log has shredded their data keys.`,
  lost > 0 && `LOST events, which are empty lines in the files of shared batches: ${lost}. The log has written off their data keys.`,
  others > 0 && `Events of other data subjects, which are not selected and are empty lines in the files of shared batches: ${others}.`,
];
