// Stores a file, and checks that the ledger has exactly its bytes.
import { ProofError, idOf } from '../verifier/index.js';
import { change, headerValue } from './lib/api.js';
import { field, offer, rightsIn, tell } from './lib/manage.js';
import { isLie, query, start } from './lib/page.js';
import { protectionOf, rulesOf } from './lib/protection.js';
import { $, fill, h, hex, keyLink, number, size, utf8, word } from './lib/show.js';
import { openVault } from './lib/vault.js';

const maxBytes = 256e6; // the page hashes the file in memory

/**
 * Whether the ledger is proven to have these bytes in a record. It is false if the viewer cannot check that.
 * @param {import('./lib/manage.js').Vault} vault
 * @param {Uint8Array} key
 * @param {number} seq
 * @param {Uint8Array} bytes
 */
async function isStored(vault, key, seq, bytes) {
  try {
    const { version } = await vault.key(key);
    if (version?.seq !== seq) return false;
    if ((version.enc ? idOf(await vault.value(version)) : version.value) === idOf(bytes)) return true;
  } catch (error) {
    if (isLie(error)) throw error;
    return false;
  }
  throw new ProofError('proof', `Record ${seq} has other bytes than the file that you uploaded.`);
}

/** @param {File} file */
function headersFor(file) {
  const optional = { 'Graven-Reason': 'reason', 'Graven-Class': 'class', 'Graven-Data-Subject': 'person' };
  return {
    'Content-Type': file.type || 'application/octet-stream',
    ...(!field('replace').checked && { 'If-None-Match': '*' }),
    ...Object.fromEntries(Object.entries(optional).map(([header, id]) => [header, headerValue(field(id).value.trim())]).filter(([, value]) => value)),
  };
}

start(async () => {
  const vault = await openVault();
  const rights = await rightsIn(vault);
  const writing = rights.groups?.find(({ roles }) => roles?.includes('append') || roles?.includes('admin')) ?? rights;
  let suggested = field('name').value = query.key ?? query.prefix ?? writing.prefix ?? '';
  field('replace').checked = Boolean(query.key);
  field('file').onchange = () => {
    const { value } = field('name');
    if (query.key || value !== suggested && !value.endsWith('/')) return;
    const folder = value === suggested ? query.prefix ?? writing.prefix ?? '' : value;
    suggested = field('name').value = folder + (field('file').files?.[0]?.name.normalize('NFC') ?? '');
  };
  const rules = rights.write ? await rulesOf(vault) : null;
  const sayProtection = () => {
    const inherits = field('replace').checked && !field('class').value.trim();
    fill($('protection'), protectionOf(rules, field('name').value, field('class').value.trim(), field('person').value.trim()),
      inherits && h('p', {}, 'If the existing version is encrypted or has a retention period, the new one gets its class and its person instead.'));
  };
  field('form').addEventListener('input', sayProtection);
  field('file').addEventListener('change', sayProtection);
  sayProtection();
  offer('form', rights.write, 'Uploading requires the append or admin role.', async () => {
    const [file] = field('file').files ?? [];
    if (file.size > maxBytes) throw new Error(`${file.name} is ${size(file.size)}, and this page takes at most ${size(maxBytes)}. Use the command graven put.`);
    if (field('name').value.endsWith('/')) throw new Error('The name ends with a slash. Add the name of the file.');
    const [key, bytes] = [utf8(field('name').value), new Uint8Array(await file.arrayBuffer())];
    const said = await change('PUT', `/values/${vault.name}?key=${Array.from(key, (b) => `%${hex(b)}`).join('')}`, bytes, headersFor(file)).catch((error) => {
      throw error.kind === 'conflict' ? new Error('Nothing was stored, because this name exists. Choose another name, or allow a new version.') : error;
    });
    const seq = Number(said.seq);
    const stored = [keyLink(key), ` is stored in record ${number(seq)}. `];
    tell(await isStored(vault, key, seq, bytes)
      ? h('p', { class: 'good' }, stored, 'This browser has verified that the ledger has exactly your file.')
      : h('p', { class: 'doubt' }, stored, word(), ' This browser could not read it back to check that.'));
    field('file').value = '';
    fill($('protection'));
  });
});
