// An empty line of a shared batch could hide any event, so the server must prove that its data key is gone (§58.1).
import { rawOf } from "./bytes.js";

/** @import { Result } from "./index.js" */

const SYSTEM_SPACE = "00";
const GONE = /^retention\/(?:shred|lost\/shred|lost\/key)\/([0-9a-f]{32})$/;

/**
 * Returns the key of the system space that a proof shows to be written, or "".
 * @param {Result} result
 */
function factOf(result) {
  if (result.kind === "present" && result.space === SYSTEM_SPACE) return rawOf(result.key);
  return result.kind === "op" && result.op.op === "put" && result.op.space === SYSTEM_SPACE ? rawOf(result.op.key ?? "") : "";
}

/** The data keys of one vault that are proven to be shredded or written off. */
export class ErasedKeys {
  /** @type {Set<string | undefined>} */
  #gone = new Set();

  /**
   * Returns those among some data keys whose erasure no proof has shown. It verifies the files only if it needs them.
   * @param {string[]} dataKeys in hex
   * @param {string[]} files the `erasures` of an answer
   * @param {(file: string) => Promise<Result>} verify takes any checkpoint of the known history, because an erasure is final
   */
  async unproven(dataKeys, files, verify) {
    const lacking = dataKeys.filter((id) => !this.#gone.has(id));
    for (const file of lacking.length > 0 ? files : []) this.#gone.add(GONE.exec(factOf(await verify(file)))?.[1]);
    return lacking.filter((id) => !this.#gone.has(id));
  }
}
