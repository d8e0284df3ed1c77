// Errors that name a file of the package. In all modules of the page, § refers to docs/format.md.
import { ProofError } from "../../../../console/verifier/bytes.js";

/**
 * @param {string} name
 * @param {string} message
 */
export const wrong = (name, message) => new ProofError("proof", `${name}: ${message}`);

/**
 * Runs a check of a file, and adds the file's name to its error.
 * @template T
 * @param {string} name
 * @param {() => T} check
 */
export function within(name, check) {
  try {
    return check();
  } catch (error) {
    throw error instanceof ProofError ? new ProofError(error.code, `${name}: ${error.message}`) : error;
  }
}

/**
 * Returns the start of a foreign text for a message, in printable ASCII.
 * @param {string} text
 */
export const excerpt = (text) => text.slice(0, 400).trimEnd().replace(/[^ -~]/g, "?");
