// Lets an approver see what a request would allow, and approve it.
import { idOf } from '../verifier/index.js';
import { asciiJSON, change } from './lib/api.js';
import { approversOf } from './lib/approvers.js';
import { authorCells, listed } from './lib/factlist.js';
import { cut, factPrefix } from './lib/facts.js';
import { field, finish, nameList, offer, receipt, retain, rightsIn, tell } from './lib/manage.js';
import { commit, factChange } from './lib/outcome.js';
import { button, growing, query, start } from './lib/page.js';
import { actionIn, effectView, explain, summary } from './lib/requests.js';
import { $, fill, foreign, roundUp, time, utf8, word } from './lib/show.js';
import { reportView } from './lib/shredreport.js';
import { openVault } from './lib/vault.js';

/** @typedef {import('./lib/approvers.js').Action} Action */
/** @typedef {import('./lib/manage.js').Vault} Vault */

/** @param {Action} action */
const factOf = ({ kind, target, to = '' }) => `${factPrefix}approval/${kind}/${idOf(utf8(`${to}\n${target}`)).slice('sha256:'.length)}`;

/**
 * Gives or withdraws an approval.
 * @param {Vault} vault
 * @param {Action} action
 * @param {{ until: string, reason: string } | { withdraw: true }} terms
 */
async function decide(vault, action, terms) {
  fill($('done')); // Withdraw is a button outside any form
  const given = 'until' in terms;
  const { seq } = await commit(vault, {
    what: ['approval', action, given],
    send: ({ id }) => change('PUT', `/retention/${vault.name}/approvals`, asciiJSON({ ...action, ...terms }), { 'Content-Type': 'application/json', 'Idempotency-Key': id }),
    find: factChange(vault, factOf(action), given),
  });
  const outcome = await receipt(vault, seq, given ? 'put' : 'delete', (key) => key === factOf(action), [given ? 'Approved: ' : 'Withdrawn: ', foreign(summary(action)), '.']);
  if (given) {
    field('request').hidden = true;
    finish('approve', outcome);
  } else tell(outcome);
  await showApprovals(vault, true);
}

/** @param {Vault} vault @param {boolean} approver */
async function showApprovals(vault, approver) {
  const ended = new Set(((await vault.saidRetention()).endedApprovals ?? []).map(Number));
  async function* rows() {
    for await (const { seq, note } of listed(vault, 'approval', await vault.facts(`${factPrefix}approval/`))) {
      const { action, until = '', reason = '' } = /** @type {{ action?: Action, until?: string, reason?: string }} */ (note);
      if (!action || Date.parse(until) < Date.now()) continue;
      const end = ended.has(seq) ? ['No longer counts, because its approver was revoked or the approvers have changed. ', word()] : time(roundUp(until));
      yield [foreign(summary(action)), end, foreign(reason), ...(await authorCells(vault, seq)), ...(approver ? [button('Withdraw', () => decide(vault, action, { withdraw: true }))] : [])];
    }
  }
  await growing($('approvals'), 'Approvals', ['Allows', 'Until', 'Reason', 'Approved by', 'Time', 'Record', ...(approver ? ['Action'] : [])], rows(), 25);
}

/** @param {Vault} vault */
async function offerRequests(vault) {
  /** @type {Action} */
  let asked;

  /** @param {Action} action @param {string} [person] */
  async function show(action, person) {
    field('approve').hidden = true;
    fill($('explained'));
    const [fact, name] = cut(action.target, '/');
    const named = action.kind === 'shred' && fact === 'data-subject' ? name : person;
    const report = named && (await retain(vault, 'Shred', { dataSubject: named, dryRun: true, partial: true }));
    if (report && fact === 'subject' && report.pseudonym !== name) throw new Error('The request is about another person. Nothing was approved.');
    asked = report ? { kind: 'shred', target: `subject/${report.pseudonym}` } : action;
    field('identify').hidden = Boolean(report) || fact !== 'subject';
    if (!field('identify').hidden) return;
    fill($('explained'), await explain(vault, asked), await effectView(vault, asked), report && reportView(report, 'Would be erased'));
    field('approve').hidden = false;
  }

  field('message').oninput = () => { // what is explained below belongs to the previous text
    field('identify').hidden = field('approve').hidden = true;
    fill($('explained'));
  };
  offer('paste', true, '', ({ message }) => show(actionIn(message)));
  offer('identify', true, '', ({ person }) => show(asked, person));
  offer('approve', true, '', ({ hours, reason }) => decide(vault, asked, { until: new Date(Date.now() + Number(hours) * 3_600_000).toISOString(), reason }));
  field('identify').hidden = field('approve').hidden = true;
  field('request').hidden = false;
  field('paste').hidden = Boolean(query.kind && query.target);
  if (field('paste').hidden) await show({ kind: query.kind, target: query.target, ...(query.to && { to: query.to }) });
}

start(async () => {
  const vault = await openVault();
  const [rights, { actions, actors }] = await Promise.all([rightsIn(vault), approversOf(vault)]);
  const approver = rights.manage && actors.includes(rights.actor);
  const changes = new Map([['release', 'releasing a hold'], ['override', 'weakening a rule'], ['shred', 'erasing data']]);
  fill($('setting'), actors.length === 0 ? 'This vault requires no approvals.' : [
    `A second person must approve ${actions.map((kind) => changes.get(kind)).join(', ')}. The approvers are `, nameList(actors), approver ? '.' : '. You cannot approve requests.',
  ]);
  await showApprovals(vault, approver);
  if (approver) await offerRequests(vault);
});
