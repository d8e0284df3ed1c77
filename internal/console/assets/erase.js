// Lists what was erased, and erases one person's data, after a preview.
import { withApproval } from './lib/approvers.js';
import { showErasures } from './lib/erasures.js';
import { factPrefix } from './lib/facts.js';
import { resetForm, reveal } from './lib/forms.js';
import { field, finish, formOf, offer, receipt, retain, rightsIn } from './lib/manage.js';
import { commit } from './lib/outcome.js';
import { start } from './lib/page.js';
import { $, fill, h } from './lib/show.js';
import { countValues, reportButton, reportView } from './lib/shredreport.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/shredreport.js').Report} Report */
/** @typedef {{ dataSubject: string, report: Report }} Preview */

/** What the viewer has agreed to destroy. @param {Report} report */
const extentOf = (report) => JSON.stringify([report.places, [report.shredded, report.blocked].map((keys) => keys?.map((key) => [key.class, key.values]))]);

/**
 * The report of an erasure since a record, from a later report that has its keys among the earlier ones. It is null unless all previewed keys are gone.
 * @param {Report} previewed @param {Report} later @param {number} since
 * @returns {Report | null}
 */
function erasedSince(previewed, later, since) {
  const records = new Map(later.earlier?.map((key) => [key.dataKey, key.seq]));
  const shredded = previewed.shredded?.map((key) => ({ ...key, seq: records.get(key.dataKey) })) ?? [];
  if (!shredded.every(({ seq }) => Number(seq) >= since)) return null;
  return { ...later, shredded, places: previewed.places, earlier: later.earlier?.filter(({ seq }) => Number(seq) < since) };
}

start(async () => {
  const vault = await openVault();
  const rights = await rightsIn(vault);
  /** @type {Preview | null} */
  let seen = null;

  /** @param {string} dataSubject @returns {Promise<Report>} */
  const dryRun = (dataSubject) => retain(vault, 'Shred', { dataSubject, dryRun: true, partial: true });

  /** @param {Preview | null} preview */
  function show(preview) {
    if (preview?.dataSubject !== seen?.dataSubject) resetForm(formOf('erase'));
    const { shredded = [], blocked = [], earlier } = (seen = preview)?.report ?? {};
    fill($('preview'), seen && [reportView(seen.report, 'Would be erased'),
      shredded.length === 0 && [h('p', { class: 'doubt' }, `Nothing ${earlier ? 'more ' : ''}of this person can be erased now.`), earlier && reportButton(seen.report)]]);
    field('erase').hidden = shredded.length === 0;
    reveal(field('partial'), blocked.length > 0 || Number(seen?.report.readable) > 0);
    field('partial').checked = false;
    field('again').value = '';
  }

  /** @param {Preview} preview @param {Record<string, string>} shown @returns {Promise<Report>} */
  const erase = ({ dataSubject, report }, { again, partial, reason }) => commit(vault, {
    what: ['erase', dataSubject],
    async check() {
      if (again !== dataSubject) throw new Error('The two names differ. Nothing was erased.');
      const now = await dryRun(dataSubject);
      if (extentOf(now) === extentOf(report)) return;
      show({ dataSubject, report: now });
      const wasErased = (now.earlier?.length ?? 0) > (report.earlier?.length ?? 0);
      throw new Error(wasErased ? 'Data of this person has been erased since the preview. The new preview shows what is left.'
        : 'The data of this person has changed since the preview. Nothing was erased. Check the new preview, and confirm again.');
    },
    async send({ since }) {
      /** @type {Report} */
      const done = await retain(vault, 'Shred', { dataSubject, partial: Boolean(partial), reason });
      return (!done.shredded && erasedSince(report, done, since)) || done;
    },
    find: async ({ since }) => erasedSince(report, await dryRun(dataSubject), since),
  });

  offer('erase', true, '', async (shown) => {
    const preview = seen;
    if (!preview) return;
    await withApproval(vault, rights.actor, { kind: 'shred', target: `subject/${preview.report.pseudonym}` }, async () => {
      const done = await erase(preview, shown);
      const seq = done.shredded?.at(-1)?.seq;
      const outcome = seq ? await receipt(vault, seq, 'put', (key) => key.startsWith(`${factPrefix}shred/`), `The erasure of ${countValues(done.shredded)} is recorded.`) : h('p', { class: 'doubt' }, 'Nothing was left to erase.');
      show(null);
      resetForm(formOf('find'));
      finish('erase', outcome, reportView(done, 'Erased'), reportButton(done));
      await showErasures(vault);
      field('done').scrollIntoView({ block: 'nearest' });
    });
  });
  show(null);
  field('person').oninput = () => show(null);
  offer('find', rights.manage, 'Erasing a person requires the admin role.', async ({ person }) => {
    const report = await dryRun(person);
    if (field('person').value === person) show({ dataSubject: person, report });
  });
  await showErasures(vault);
});
