// Proven lists of retention facts.
import { factPrefix, readNote } from './facts.js';
import { foreign, recordLink, textOf, time } from './show.js';

/** @typedef {Awaited<ReturnType<typeof import('./vault.js').openVault>>} Vault */
/** @typedef {{ key: Uint8Array, seq: number, n: number, value: string }} Fact */
/** @typedef {{ entries: Fact[], more: boolean, commit: { seq: number }, file: string }} Page */

/**
 * The facts of a kind, from a first page on. Later pages are of the same commit.
 * @param {Vault} vault
 * @param {string} kind
 * @param {Page} page
 */
export async function* listed(vault, kind, page) {
  const prefix = `${factPrefix}${kind}/`;
  for (;;) {
    for (const fact of page.entries) yield { seq: fact.seq, name: textOf(fact.key)?.slice(prefix.length) ?? '', note: readNote(await vault.factValue(fact)) };
    if (!page.more) return;
    page = await vault.facts(prefix, page.commit.seq, Uint8Array.of(...page.entries[page.entries.length - 1].key, 0));
  }
}

/** The actor, time and number of a record. @param {Vault} vault @param {number} seq */
export async function authorCells(vault, seq) {
  const { record } = await vault.record(seq);
  return [foreign(record.actor ?? ''), time(record.time), recordLink(seq)];
}
