// The links from a document or a folder to the pages that change it.
import { rightsIn } from './manage.js';
import { ifAllowed } from './page.js';
import { $, fill, link, textOf } from './show.js';

/**
 * Offers only what the viewer may do. Those pages take names that are text.
 * @param {import('./manage.js').Vault} vault
 * @param {'key' | 'prefix'} kind
 * @param {Uint8Array} name
 */
export async function offerChanges(vault, kind, name) {
  const [rights, scope] = [await ifAllowed(rightsIn(vault)), { [kind]: textOf(name) }];
  if (!rights || scope[kind] === null) return;
  fill($('changes'),
    rights.write && link('upload', scope, kind === 'key' ? 'Upload a new version' : 'Upload a file here'),
    rights.manage && link('holds', scope, 'Place a legal hold'));
}
