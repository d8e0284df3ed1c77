// The form that downloads an audit package. The package proves itself, so this page only passes it on.
import { ApiError, ask, refusedFor } from './api.js';
import { save } from './download.js';
import { element } from './element.js';
import { action, button, oneAtATime } from './page.js';
import { dayRange, queryString } from './parameters.js';
import { $, code, fill, foreign, h, link, size } from './show.js';

/**
 * @typedef {object} Offer
 * @property {string} name For the file.
 * @property {{ prefix?: Uint8Array, table?: string, seq?: number }} selection
 * @property {() => Promise<unknown> | unknown} contents Says what the package holds.
 */

/** @param {string} name @param {import('./parameters.js').Query} parameters */
async function download(name, parameters) {
  fill($('saved'), 'The server is writing the package…');
  const answer = await ask('Audit package', null, `/packages/${document.body.dataset.vault}?${queryString({ ...parameters, zip: true })}`);
  const archive = await answer.blob().catch(() => {
    throw new ApiError('unavailable', 'The transfer of the package was broken off. Try again. If it fails again, a value may be damaged or lack its data key: graven export --audit-package gives the cause.');
  });
  save(name, [archive]);
  fill($('saved'), 'Saved ', foreign(name), `, ${size(archive.size)}. To verify it, drop the zip file as it is on `, link('verify', {}, 'Verify a file'),
    '. Without a console, extract all its files into an empty folder that does not hold the zip file itself, open ', code('index.html'), ' there, enter the verifier key, and choose that folder. That needs no network.');
}

/** @param {string} name @param {import('./parameters.js').Query} parameters */
async function downloadOrExplain(name, parameters) {
  try {
    await download(name, parameters);
  } catch (error) {
    fill($('saved'), 'Nothing was saved.');
    if (!(error instanceof ApiError)) throw error;
    if (error.code === 'permission_denied') {
      fill($('saved'), h('p', { class: 'problem' }, 'An audit package requires the role audit or admin for the whole vault, because its proofs name other keys too. Ask the vault\'s administrator for the package.'));
    } else if (refusedFor(error, 'no-signing-key')) {
      fill($('saved'), h('p', { class: 'problem' }, 'This server has no signing key, so it cannot sign the report in the package. The proofs are valid without that signature. ',
        button('Download it unsigned', () => downloadOrExplain(name, { ...parameters, unsigned: true }))));
    } else throw error;
  }
}

/**
 * Saves the package of a selection, and reports in the element "saved". The days are optional, and in UTC.
 * @param {string} title @param {import('./parameters.js').Query} selection
 */
export function downloadPackage(title, selection, first = '', last = '') {
  // Windows extracts into a folder of this name, and limits the length of a path.
  const name = `${[Array.from(title).slice(0, 40).join(''), 'audit-package', first && `from-${first}`, last && `to-${last}`].filter(Boolean).join('-')}.zip`;
  return downloadOrExplain(name, { ...selection, ...dayRange(first, last) });
}

const clearSaved = () => fill($('saved'));

/** Sets what the button "Download audit package" is about, or hides it. @param {Offer | undefined} offer */
export function offerPackage(offer) {
  const [opener, form] = [element('package-open', HTMLButtonElement), element('package', HTMLFormElement)];
  /** @param {boolean} open */
  const show = (open) => {
    form.hidden = !open;
    opener.ariaExpanded = String(open);
  };
  show(false);
  opener.hidden = !offer;
  if (!offer) return;
  opener.onclick = action(async () => {
    if (form.hidden) fill($('package-contents'), await offer.contents());
    show(Boolean(form.hidden));
  });
  form.addEventListener('invalid', clearSaved, { capture: true });
  form.onsubmit = oneAtATime(async () => {
    clearSaved();
    const [first, last] = ['package-first', 'package-last'].map((id) => element(id, HTMLInputElement).value);
    await downloadPackage(offer.name, offer.selection, first, last);
  });
}
