// Proofs of SQL rows (§19.4), encrypted ones included. The verifier checks plain rows; this module removes the value
// key from each encrypted row for it, and then checks that the row encrypts to the proven value.
import { Reader, bytesOf, idOf, need, orNull, rawID } from '../bytes.js';
import { encrypt } from '../encrypted.js';
import { atCommit, rowsClaim } from '../rows.js';
import { within } from '../within.js';
import { encOf, requireWebCrypto } from './value.js';

/** @import { Result, Version } from '../index.js' */
/** @import { Trust } from './trust.js' */

/**
 * Checks the proofs, and returns the check of the encryption. `ordered` says that the result relies on the order of versions.
 * @param {string} raw
 * @param {Trust} trust
 */
export function checkRows(raw, trust) {
  const r = new Reader(raw);
  const version = r.line('graven-rows');
  need(['1', '2', '3'].includes(version), 'version', 'The proof of rows has an unknown version. Use a newer version of Graven.');
  const [table, lines] = [r.line('table'), r.lines('row')];
  const hasClass = Boolean(orNull(() => JSON.parse(table).class));
  need(version !== '2' || hasClass, 'proof', 'the file has version 2, but the table is not encrypted');
  const encrypted = version !== '1' && hasClass;
  const docs = lines.map((line) => (encrypted ? line.slice(line.indexOf(' ') + 1) : line));

  /** @type {Version[]} */
  let stored = [];
  /** @type {typeof atCommit} */
  const proofs = (from, open) => {
    const [schema, list] = version === '3' ? /** @type {any} */ (within)(from, open, encrypted) : atCommit(from, open);
    if (!encrypted) return [schema, list];
    stored = list.entries;
    return [schema, { ...list, entries: stored.map(({ key }, i) => ({ key, value: rawID(docs[i] ?? ''), size: docs[i]?.length })) }];
  };
  const plain = new Reader(`table ${table}\n${docs.map((doc) => `row ${doc}\n`).join('')}${raw.slice(r.at)}`);
  const result = /** @type {Extract<Result, { kind: 'rows' }>} */ (rowsClaim(plain, (/** @type {string} */ proof) => trust.open(proof), proofs));

  return async () => {
    for (const [i, { enc, value, size }] of stored.entries()) {
      requireWebCrypto('encrypted rows');
      const [valueKey] = lines[i].split(' ', 1);
      const bytes = enc && encOf(valueKey) === enc && (await encrypt(bytesOf(docs[i]), valueKey));
      need(bytes && bytes.length === size && idOf(bytes) === value, 'proof', `row ${i + 1} does not match its proof`);
    }
    return { result, ordered: version === '3' };
  };
}
