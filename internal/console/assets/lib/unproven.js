// Folders and documents for a viewer who may read them, but gets no proofs: a grant with a prefix and without the role prove.
// All of it is the server's report, and the page says so in amber.
import { actorView, markIf } from './author.js';
import { breadcrumbs } from './breadcrumbs.js';
import { offerCSV } from './csv.js';
import { typeOf } from './filetypes.js';
import { button, growing, isRefusal } from './page.js';
import { $, fill, foreign, h, keyLink, number, size, time } from './show.js';
import { marks } from './status.js';
import { differenceView, valueView } from './value.js';
import { saidPage, saidPages, versionListing } from './versions.js';

/** @typedef {import('./snapshot.js').Vault} Vault */
/** @typedef {import('./versions.js').SaidVersion} SaidVersion */

const pageLength = 50;

/** Replaces the verdict, and hides the parts of the page that need proofs. @param {Vault} vault @param {string} what */
function sayUnproven(vault, what) {
  vault.withdrawVerdict(h('strong', {}, 'Not verified. '), `This browser verified the signature of the log, but not ${what}, because your access includes no proofs. `,
    'To have it verified, ask the vault\'s administrator to add the role prove to your grant.');
  for (const part of document.querySelectorAll('#content > details')) part.toggleAttribute('hidden', true);
}

/**
 * Lists the documents in a folder and its subfolders, if their proofs were refused. It fails if the viewer may not read them either.
 * @param {Vault} vault @param {{ prefix: Uint8Array, deleted: boolean }} range @param {unknown} refusal
 */
export async function showUnprovenFolder(vault, range, refusal) {
  if (!isRefusal(refusal)) throw refusal;
  await saidPage({ ...range, limit: 1 });
  sayUnproven(vault, 'this list');
  fill($('folders'), breadcrumbs(range.prefix, {}));
  const search = { ...range, seq: vault.size - 1 };
  async function* rows() {
    for await (const page of saidPages({ ...search, status: 'any', limit: pageLength })) {
      for (const v of page) yield [[keyLink(v.key), v.live ? marks(v.status) : ' (deleted)'], time(v.time), v.live && size(v.size), typeOf(v), number(v.n)];
    }
  }
  await growing($('entries'), 'Documents', [['Name', markIf(true)], 'Last change', 'Stored size', 'Type', 'Version'], rows(), pageLength);
  offerCSV(() => versionListing('documents', search));
}

/**
 * Shows a document with its history, if its proof was refused. It fails if the viewer may not read it either.
 * @param {Vault} vault @param {Uint8Array} key @param {number | undefined} at @param {unknown} refusal
 */
export async function showUnprovenDocument(vault, key, at, refusal) {
  /** @param {number | undefined} seq */
  const asOf = async (seq) => (await saidPage({ key, seq, deleted: true })).versions.map((version) => ({ ...version, said: true })).at(0);
  if (!isRefusal(refusal)) throw refusal;
  await saidPage({ key, limit: 1 });
  sayUnproven(vault, 'this document');
  /** @param {number | undefined} seq */
  const show = async (seq) => {
    const version = await asOf(seq);
    fill($('value'), version?.live ? await valueView(vault, version) : h('p', { class: 'empty' }, 'The server reports that ', foreign(key), version ? ' was deleted.' : ' does not exist.'));
    fill($('outdated'), version && seq && h('p', { class: 'quiet' }, `You are viewing version ${number(version.n)}.`));
  };
  /** @param {SaidVersion} version */
  const compare = async ({ seq, n }) => fill($('difference'), h('h2', {}, `Changes in version ${number(n)}`), await differenceView(vault, await asOf(seq - 1), await asOf(seq))).focus();
  async function* rows() {
    for await (const page of saidPages({ key, history: true, seq: vault.size - 1, limit: pageLength })) {
      for (const v of page) yield [number(v.n), time(v.time), actorView({ ...v, said: true }), v.live ? size(v.size) : 'deleted', [button('Show', () => show(v.seq)), button('Show changes', () => compare(v))]];
    }
  }
  await show(at);
  await growing($('history'), 'History', [['Version', markIf(true)], 'Time', 'Author', 'Stored size', 'Content'], rows());
}
