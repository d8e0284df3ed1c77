// The links from a document or a folder to the pages that change it.
import { $, fill, link, textOf } from './show.js';

/** Whether a grant of the viewer may end at a prefix. @param {import('./manage.js').Rights | undefined} rights */
export const isLimited = (rights) => !rights || [rights, ...(rights.groups ?? [])].some(({ prefix }) => prefix);

/**
 * Offers only what the viewer may do. Those pages take names that are text.
 * @param {import('./manage.js').Rights | undefined} rights
 * @param {'key' | 'prefix'} kind
 * @param {Uint8Array} name
 */
export function offerChanges(rights, kind, name) {
  const scope = { [kind]: textOf(name) };
  if (!rights || scope[kind] === null) return;
  fill($('changes'),
    rights.write && link('upload', scope, kind === 'key' ? 'Upload a new version' : 'Upload a file here'),
    rights.manage && link('holds', scope, 'Place a legal hold'));
}
