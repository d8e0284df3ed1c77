import { OVERHEAD, hasWebCrypto } from '../verifier/encrypted.js';
import { ProofError, idOf } from '../verifier/index.js';
import { SHA256 } from '../verifier/third_party/noble.js';
import { ApiError } from './lib/api.js';
import { keyCell, offerCSV, timeCell } from './lib/csv.js';
import { element } from './lib/element.js';
import { provenErasure } from './lib/erased.js';
import { deriveFrom, reveal } from './lib/forms.js';
import { asksByName, searchByName } from './lib/namesearch.js';
import { action, button, growing, query, start } from './lib/page.js';
import { $, code, fill, foreign, h, hex, keyLink, link, number, opKey, quiet, recordLink, size, time, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/snapshot.js').Vault} Vault */
/** @typedef {{ seq: number, op: number }} Hit Where the server says that a value was written. */

const pieceBytes = 4 << 20;
const mostHits = 1000;
const largestDecrypted = 256e6;
const heads = ['Record', 'Time', 'Author', 'Document', 'Size', 'Now'];

let chosen = 0; // counts files, so that a later one stops the hashing of an earlier one

/** Hashes a file in pieces, and opens the search for its hash. @param {FileList | null | undefined} files */
async function searchFile(files) {
  if (!files?.length) return;
  if (files.length > 1) throw new Error(`You dropped ${files.length} files. Drop one at a time.`);
  const [file, turn, hash] = [files[0], ++chosen, new SHA256()];
  const bar = h('progress', { max: file.size, value: 0, 'aria-label': 'Hashing' });
  for (const result of [$('summary'), $('hits'), $('encrypted'), $('saved')]) fill(result);
  offerCSV(undefined);
  fill($('progress'), 'Hashing ', foreign(file.name), `, ${size(file.size)} `, bar);
  for (let done = 0; done === 0 || done < file.size; done += pieceBytes) {
    const piece = await file.slice(done, done + pieceBytes).arrayBuffer().catch(() => null);
    if (turn !== chosen) return;
    if (!piece) {
      fill($('progress'));
      throw new Error(`${file.name} cannot be read. It may be a folder, or it may have changed. Choose a file again.`);
    }
    hash.update(new Uint8Array(piece));
    bar.value = done;
  }
  link('search', { hash: `sha256:${Array.from(hash.digest(), hex).join('')}`, size: file.size }).click();
}

/** Accepts a value's id, and a line of sha256sum. @param {string} text */
function parseHash(text) {
  const [, digits] = /^(?:sha256:|\\)?([0-9a-f]{64})(?:\s|$)/i.exec(text.trim()) ?? [];
  if (!digits) throw new Error(`"${text}" is not a SHA-256 hash. Enter 64 hexadecimal digits, with or without "sha256:".`);
  return `sha256:${digits.toLowerCase()}`;
}

/** @param {Vault} vault @param {{ value: string, encryptedSize?: number }} request */
async function find(vault, request, most = mostHits) {
  /** @type {{ messages: any[], more: boolean }} */
  const { messages: [first, ...found], more } = await vault.saidFound({ ...request, allSpaces: true, summary: true }, most + 1);
  if (!first?.summary) throw new Error('The response of the server is malformed: it has no summary of the search.');
  /** @type {Hit[]} */
  const hits = found.map(({ seq, op = 0 }) => ({ seq: Number(seq), op: Number(op) }));
  await vault.update(); // a hit may be newer than the page
  hits.forEach(({ seq, op }, i) => {
    const last = hits[i - 1] ?? { seq: 0, op: 0 };
    const inOrder = seq > last.seq || (seq === last.seq && op > last.op);
    if (!Number.isSafeInteger(seq) || !Number.isSafeInteger(op) || op < 0 || seq >= vault.size || !inOrder) throw new ProofError('proof', `The server lists operation ${op} of record ${seq} twice, out of order, or outside the log.`);
  });
  return { hits, more, encrypted: Number(first.summary.encrypted ?? 0) };
}

/** The proven operation of a hit, which must have the hash, or be encrypted and have the stored size. @param {Vault} vault @param {Hit} hit @param {string} hash @param {number} [encryptedSize] */
async function proveHit(vault, { seq, op: index }, hash, encryptedSize) {
  const lie = () => new ProofError('proof', `The server says that operation ${index} of record ${seq} wrote this value, but it did not.`);
  const { op, record } = await vault.op(seq, index).catch(async (/** @type {unknown} */ error) => {
    // There is no proof of an operation that does not exist, but its record shows that.
    const whole = error instanceof ApiError && error.code !== 'unavailable' && (await vault.record(seq)).record;
    throw whole && index >= (whole.ops?.length ?? whole.wide?.count ?? 0) ? lie() : error;
  });
  if (!['put', 'append'].includes(op.op) || (op.value !== hash && !(op.enc && op.size === encryptedSize))) throw lie();
  return { op, record };
}

/** @param {Vault} vault @param {Awaited<ReturnType<typeof proveHit>>} proven */
async function hitCells(vault, { op, record }) {
  const ofUser = op.key && !op.space;
  const now = ofUser && (await vault.key(op.key)).version;
  let state = null;
  if (now) state = now.value === op.value ? 'still the value of this key' : [now.live ? 'now has the value of record ' : 'deleted by record ', recordLink(now.seq)];
  return [recordLink(record.seq), time(record.time), foreign(record.actor ?? ''), ofUser ? keyLink(op.key, record.seq) : op.key ? opKey(op) : quiet('appended without a key'), size(op.size - (op.enc ? OVERHEAD : 0)), state];
}

/** All records with a value, for a CSV file. @param {Vault} vault @param {string} hash @param {Hit[]} hits @param {boolean} more @returns {import('./lib/csv.js').Listing} */
function hitListing(vault, hash, hits, more) {
  /** @param {Hit} hit */
  const cells = async (hit) => {
    const { op, record } = await proveHit(vault, hit, hash);
    return [op.key ? `${op.space ? `space ${op.space}: ` : ''}${keyCell(op.key)}` : null, timeCell(record.time), record.actor, { number: record.seq }, { number: op.size }, hash];
  };
  async function* pages() {
    const all = more ? (await find(vault, { value: hash }, Infinity)).hits : hits;
    for (let i = 0; i < all.length; i += 20) yield Promise.all(all.slice(i, i + 20).map(cells));
  }
  return { name: 'search', heads: ['key', 'time (UTC)', 'author', 'record', 'stored bytes', 'hash'], pages: pages(), proven: true, note: () => ['That none is omitted is ', word(), '.'] };
}

/**
 * Encryption hides a value's hash, so the encrypted values of the file's size are fetched, verified and compared here.
 * @param {Vault} vault @param {string} hash @param {number} bytes
 */
async function searchEncrypted(vault, hash, bytes) {
  const { hits, more } = await find(vault, { value: `sha256:${'0'.repeat(64)}`, encryptedSize: bytes + OVERHEAD });
  const matches = [];
  let unread = 0;
  for (const [i, hit] of hits.entries()) {
    fill($('encrypted'), h('p', {}, `Comparing encrypted value ${number(i + 1)} of ${number(hits.length)}…`));
    const proven = await proveHit(vault, hit, hash, bytes + OVERHEAD);
    const version = { ...proven.op, ...hit };
    const plaintext = await vault.value(version).catch(async (/** @type {ApiError} */ error) => {
      if (!error.erased) throw error;
      await provenErasure(vault, version, error.erased);
      unread++;
    });
    if (plaintext && idOf(plaintext) === hash) matches.push(await hitCells(vault, proven));
  }
  const body = h('div', {});
  if (matches.length > 0) await growing(body, 'Encrypted matches', heads, matches.values(), 25);
  fill($('encrypted'), h('h2', {}, 'Encrypted values'), h('p', { role: 'status' },
    `${number(matches.length)} of the ${more ? 'first ' : ''}${number(hits.length)} encrypted values of this size ${matches.length === 1 ? 'matches' : 'match'} the file. `,
    unread > 0 && `${number(unread)} could not be compared, because of an erasure or a lost key. `,
    more ? 'To compare the others, use the command graven find.' : ['That there are no others of this size is ', word(), '.']), body);
}

/** @param {Vault} vault @param {string} hash @param {number} count */
function offerEncrypted(vault, hash, count) {
  const bytes = /^\d{1,15}$/.test(query.size ?? '') ? Number(query.size) : undefined;
  let offer;
  if (bytes === undefined) offer = 'To search them too, choose the file itself.';
  else if (!hasWebCrypto()) offer = 'Comparing them requires HTTPS or localhost. Use the command graven find.';
  else if (bytes > largestDecrypted) offer = 'This file is too large to compare with them here. Use the command graven find.';
  else offer = button('Compare with those of the same size', () => fill($('encrypted')) && searchEncrypted(vault, hash, bytes));
  fill($('encrypted'), h('p', {}, `The server reports ${number(count)} encrypted ${count === 1 ? 'value' : 'values'}, which a hash cannot find. `, offer));
}

start(async () => {
  const input = element('file', HTMLInputElement);
  input.onchange = action(() => searchFile(input.files));
  document.ondragover = (event) => event.preventDefault();
  document.ondrop = action((/** @type {DragEvent} */ { dataTransfer }) => searchFile(dataTransfer?.files));
  element('by-content', HTMLDetailsElement).open = Boolean(query.hash);
  element('filters', HTMLDetailsElement).open = ['actor', 'first', 'last', 'prefix', 'status'].some((name) => query[name]);
  const byName = element('by-name', HTMLFormElement);
  deriveFrom(byName, () => reveal(byName.matter, byName.status.value === 'held'));
  const vault = await openVault();
  if (!query.hash) return asksByName() ? searchByName(vault) : undefined;
  const hash = parseHash(query.hash);
  const { hits, more, encrypted } = await find(vault, { value: hash });
  async function* lines() {
    for (const hit of hits) yield hitCells(vault, await proveHit(vault, hit, hash));
  }
  const body = h('div', {});
  if (hits.length > 0) await growing(body, 'Matches', heads, lines());
  if (chosen > 0) return; // this result is not about the file that is being hashed
  fill($('summary'), h('h2', {}, 'Records with the value ', code(hash)), hits.length === 0
    ? h('p', { class: 'doubt' }, h('strong', {}, 'Not verified by this browser.'), ' The server reports that no record has this value. To check that against the whole log, run graven find with --scan.')
    : h('p', {}, '✓ Each record below is verified. The server reports ', more ? `more than ${number(mostHits)}; the CSV file has them all` : `${number(hits.length)} in all`, '. That it omits none is ', word(), '.'));
  fill($('hits'), body);
  if (hits.length > 0) offerCSV(() => hitListing(vault, hash, hits, more));
  if (encrypted > 0) offerEncrypted(vault, hash, encrypted);
});
