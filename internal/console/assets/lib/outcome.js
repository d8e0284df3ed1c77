// Finds out what became of a change whose answer was lost, so that it is neither repeated nor reported as failed.
import { ApiError } from './api.js';
import { ifAllowed, isLie } from './page.js';
import { hex } from './show.js';

/** @typedef {{ id: string, since: number }} Attempt `id` is for idempotency. `since` is the size of the log before the first try. */

/** @type {Map<string, Attempt>} The changes whose outcome is unknown. */
const unsettled = new Map();

/** @param {import('./snapshot.js').Vault} vault @returns {Attempt} */
export const newAttempt = (vault) => ({ id: Array.from(crypto.getRandomValues(new Uint8Array(16)), hex).join(''), since: vault.size });

/** Whether a change may have been made in spite of its error. @param {unknown} error */
export const isLost = (error) => error instanceof ApiError && [undefined, 'unavailable', 'deadline_exceeded', 'canceled'].includes(error.code);

/** A browser sends a request again if its connection breaks, and the server then refuses the second copy. @param {unknown} error */
const mayBeSecondCopy = (error) => error instanceof ApiError && (error.code === 'not_found' || ('kind' in error && error.kind === 'conflict'));

/** @param {unknown} cause */
const unknown = (cause) => new Error(`${/** @type {Error} */ (cause).message} It is not known whether the change was made. To find out, submit the form again as it is. That does not make the change twice.`, { cause });

/**
 * Makes a change once, however often its form is submitted.
 * @template T
 * @param {import('./snapshot.js').Vault} vault
 * @param {object} change
 * @param {unknown[]} change.what All that tells it from other changes.
 * @param {() => Promise<void>} [change.check] It may refuse a change that has not been made yet.
 * @param {(attempt: Attempt) => Promise<T>} change.send It must be harmless if an earlier copy arrives late.
 * @param {(attempt: Attempt) => Promise<T | false | null | undefined>} change.find Looks in the ledger for what `send` would have returned.
 * @returns {Promise<T>}
 */
export async function commit(vault, { what, check, send, find }) {
  const name = JSON.stringify(what);
  const earlier = unsettled.get(name);
  /** @param {Attempt} attempt */
  const lookUp = (attempt) => vault.update().then(() => ifAllowed(find(attempt)));
  /** @param {T} outcome */
  const settle = (outcome) => {
    unsettled.delete(name);
    return outcome;
  };

  try {
    const made = earlier && (await lookUp(earlier));
    if (made) return settle(made);
    await vault.update();
    await check?.();
  } catch (error) {
    if (!isLost(error)) throw error;
    const cause = new Error('The server is not responding.', { cause: error });
    throw earlier ? unknown(cause) : new Error(`${cause.message} Nothing was changed.`, { cause });
  }
  const attempt = earlier ?? newAttempt(vault);
  try {
    return settle(await send(attempt));
  } catch (error) {
    const found = (isLost(error) || mayBeSecondCopy(error)) && (await lookUp(attempt).catch((/** @type {unknown} */ failure) => (isLie(failure) ? Promise.reject(failure) : null)));
    if (found) return settle(found);
    if (!isLost(error)) throw error;
    unsettled.set(name, attempt);
    throw unknown(error);
  }
}

/**
 * A `find` for a change that writes or deletes one retention fact.
 * @param {import('./snapshot.js').Vault} vault @param {string} key @param {boolean} live
 */
export const factChange = (vault, key, live) => async (/** @type {Attempt} */ { since }) => {
  const fact = await vault.fact(key);
  return fact?.seq >= since && fact.live === live && { seq: /** @type {number} */ (fact.seq) };
};
