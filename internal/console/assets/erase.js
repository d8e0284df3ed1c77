// Lists what was erased, and erases one person's data, after a preview.
import { withApproval } from './lib/approvers.js';
import { showErasures } from './lib/erasures.js';
import { factPrefix } from './lib/facts.js';
import { field, offer, receipt, retain, rightsIn, tell } from './lib/manage.js';
import { start } from './lib/page.js';
import { $, fill, h } from './lib/show.js';
import { countValues, reportView } from './lib/shredreport.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/shredreport.js').Report} Report */
/** @typedef {{ dataSubject: string, report: Report }} Preview */

/** What the viewer has agreed to destroy. @param {Report} report */
const extentOf = (report) => JSON.stringify([report.places, [report.shredded, report.blocked].map((keys) => keys?.map((key) => [key.class, key.values]))]);

start(async () => {
  const vault = await openVault();
  const rights = await rightsIn(vault);
  /** @type {Preview | null} */
  let seen = null;

  /** @param {string} dataSubject @returns {Promise<Report>} */
  const dryRun = (dataSubject) => retain(vault, 'Shred', { dataSubject, dryRun: true, partial: true });

  /** @param {Preview | null} preview */
  function show(preview) {
    const { shredded = [], blocked = [] } = (seen = preview)?.report ?? {};
    fill($('preview'), seen && [reportView(seen.report, 'Would be erased'), shredded.length === 0 && h('p', { class: 'doubt' }, 'Nothing of this person can be erased now.')]);
    field('erase').hidden = shredded.length === 0;
    const isPartial = blocked.length > 0 || Number(seen?.report.readable) > 0;
    field('only').hidden = !isPartial;
    field('partial').required = isPartial;
    field('partial').checked = false;
    field('again').value = '';
  }

  offer('erase', true, '', async () => {
    if (!seen) return;
    const { dataSubject, report } = seen;
    if (field('again').value !== dataSubject) throw new Error('The two names differ. Nothing was erased.');
    const now = await dryRun(dataSubject);
    if (extentOf(now) !== extentOf(report)) {
      show({ dataSubject, report: now });
      throw new Error('The data of this person has changed since the preview. Nothing was erased. Check the new preview, and confirm again.');
    }
    await withApproval(vault, rights.actor, { kind: 'shred', target: `subject/${report.pseudonym}` }, async () => {
      /** @type {Report} */
      const done = await retain(vault, 'Shred', { dataSubject, partial: field('partial').checked, reason: field('reason').value });
      show(null);
      const seq = done.shredded?.at(-1)?.seq;
      tell(seq ? await receipt(vault, seq, 'put', (key) => key.startsWith(`${factPrefix}shred/`), `The erasure of ${countValues(done.shredded)} is recorded.`) : h('p', { class: 'doubt' }, 'Nothing was left to erase.'), reportView(done, 'Erased'));
      await showErasures(vault);
      field('done').scrollIntoView({ block: 'nearest' });
    });
  });
  show(null);
  field('person').oninput = () => show(null);
  offer('find', rights.manage, 'Erasing a person requires the admin role.', async () => {
    const dataSubject = field('person').value;
    const report = await dryRun(dataSubject);
    if (field('person').value === dataSubject) show({ dataSubject, report });
  });
  await showErasures(vault);
});
