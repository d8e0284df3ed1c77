// Errors that name a file of the package. In all modules of the page, § refers to docs/format.md.
import { ProofError } from "../bytes.js";

export class FileError extends ProofError {
  /**
   * @param {string} code
   * @param {string} file
   * @param {string} message
   */
  constructor(code, file, message) {
    super(code, `${file}: ${message}`);
    this.file = file;
  }
}

/**
 * @param {string} name
 * @param {string} message
 */
export const wrong = (name, message) => new FileError("proof", name, message);

/**
 * Reports whether an error shows that a package was changed. Any other error only keeps it from being verified.
 * @param {unknown} error
 */
export const showsTampering = (error) => error instanceof ProofError && !["version", "unverified"].includes(error.code);

/**
 * Adds a file's name to the error of a check.
 * @param {string} name
 * @param {unknown} error
 */
export const inFile = (name, error) => (error instanceof ProofError ? new FileError(error.code, name, error.message) : error);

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
    throw inFile(name, error);
  }
}

/**
 * Returns the start of a foreign text for a message, in printable ASCII.
 * @param {string} text
 */
export const excerpt = (text) => text.slice(0, 400).trimEnd().replace(/[^ -~]/g, "?");
