import { number } from './show.js';

/**
 * The record that a typed position means, or undefined for now. As in the command, a date means the end of that day in UTC.
 * @param {import('./snapshot.js').Vault} vault
 * @param {string} typed
 * @returns {Promise<number | undefined>}
 */
export async function positionOf(vault, typed) {
  const text = typed.trim();
  if (text === '' || text === 'now') return undefined;
  // Record 0 creates the vault and has no state of its own. Record 1 is its commit.
  if (/^(\d+|\d{1,3}(,\d{3})+)$/.test(text)) {
    const seq = Number(text.replaceAll(',', ''));
    if (seq >= vault.size) throw new Error(`Record ${text} does not exist. The newest record is ${number(vault.size - 1)}.`);
    return Math.max(1, seq);
  }
  const [, day, minute, second, fraction = ''] = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:\.(\d{1,9}))?)?)?(?:Z| UTC)?$/.exec(text) ?? [];
  const clock = `${day}T${minute ? `${minute}:${second ?? '00'}` : '23:59:59'}`;
  if (!new Date(`${clock}Z`).toJSON()?.startsWith(clock)) throw new Error(`"${text}" is not a record number or a time. Enter a number, or a time in UTC such as 2026-03-01 12:00.`);
  // A time includes all of its last digit, so the time that a page shows for a record includes that record.
  return Math.max(1, await vault.seqAt(`${clock}.${fraction.padEnd(9, minute && !second ? '0' : '9')}Z`));
}
