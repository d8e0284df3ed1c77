// The overview's four questions about a vault. Green is only for what this browser has verified. What the server reports
// is marked as unverified, and is at worst amber: red is for the alarms of page.js.
import { damagedList } from './damage.js';
import { foreign, h, link, number, table, time, utc, word } from './show.js';

/**
 * @typedef {{kind: string, name?: string, size?: string, time?: string, expires?: string, problem?: string}} Attester
 * @typedef {{kind: string, text: string, commands?: string[]}} Lack
 * @typedef {{kind: string, state: string, lastSuccess?: string, failure?: string, cause?: string, detail?: string, node?: string}} Check
 * @typedef {{backup?: {kind: string, size?: string, time?: string}, signingKeys?: string, dataKeys?: string,
 *   attesters?: Attester[], lacks?: Lack[], closed?: boolean, checks?: Check[]}} Safeguards
 * @typedef {{size: string, mirror?: string, notWritable?: string, findings?: string[], warnings?: string[], damage?: import('./damage.js').Damage[],
 *   scrubFinished?: string, recoveryPoint?: {size?: string, heldBack?: string}, safeguards?: Safeguards}} Status
 * @typedef {{origin: string, size: number, signatures: {name: string, checked: boolean}[]}} Checkpoint
 */

/** @param {string} question @param {unknown[]} content */
const section = (question, ...content) => h('div', { class: 'question' }, h('h3', {}, question), content);

/** The server's answer in a few words. @param {boolean} isFine @param {string} text */
const claim = (isFine, text) => h('p', { class: isFine ? 'answer' : 'answer doubt' }, h('strong', {}, text), ' ', word());

/** @param {string} what */
const hidden = (what) => h('p', { class: 'answer quiet' }, `Your role cannot see ${what}. That requires the role audit for the whole vault.`);

const unreported = () => h('p', { class: 'answer quiet' }, 'This server does not report that.');

/** @param {unknown[]} items those that are false are left out */
const list = (items) => items.some(Boolean) && h('ul', {}, items.filter(Boolean).map((item) => h('li', {}, item)));

/** @param {string | number | undefined} count */
const records = (count) => `${number(count)} ${Number(count) === 1 ? 'record' : 'records'}`;

/** @param {Status} status @param {string} kind */
const lacks = (status, kind) => Boolean(status.safeguards?.lacks?.some((lack) => lack.kind === kind));

/** These lacks are the answers to their own questions, so the last question does not repeat them. */
const [backupLacks, attestationLacks] = [['backup', 'key_backup'], ['attestation']];

/** @param {Lack} lack */
function remedy({ text, commands = [] }) {
  const server = `--server ${new URL('..', location.href).href.slice(0, -1)}`;
  return h('details', { class: 'commands' }, h('summary', {}, 'How to get ', foreign(text.split(':')[0])),
    h('p', {}, foreign(`This vault lacks ${text}.`), commands.length > 0 && ' The operator can run:'),
    commands.map((command) => h('code', {}, foreign(command.replace('--server URL', () => server)))));
}

/** @param {Status | undefined} status @param {string[]} kinds */
const remedies = (status, kinds) => (status?.safeguards?.lacks ?? []).filter(({ kind }) => kinds.includes(kind)).map(remedy);

/** The safeguards that are failing or stale. @param {Status | undefined} status @param {string[]} kinds none for all */
const broken = (status, ...kinds) => (status?.safeguards?.checks ?? []).filter((c) => c.failure && (kinds.length === 0 || kinds.includes(c.kind)));

/** @param {string} name @param {Element} verdict @param {Status | undefined} status */
function intact(name, verdict, status) {
  const damaged = Boolean(status?.damage?.length);
  if (damaged) verdict.className = 'answer'; // the log's signature says nothing of the damaged files
  const checked = status?.scrubFinished ? ['The server last checked all stored data at ', time(status.scrubFinished), '.'] : 'The server\'s background check has not yet read all stored data.';
  return section('Is it intact?',
    damaged && [claim(false, 'No. The server reports damaged files.'), damagedList(name, status?.damage, 5), h('p', {}, link('storage', { vault: name }, 'See what is affected'), '.')],
    verdict,
    h('p', { class: 'quiet' }, 'This covers the log\'s signature, and that the log has only grown since this browser first saw it. A document is verified when you open it.'),
    status ? !damaged && h('p', {}, 'No damage is known. ', checked, ' ', word()) : hidden('damage reports'));
}

const backupKinds = new Map([['copy', 'The last backup had'], ['sent', 'The last backup that the server sent out had'], ['archive', 'The server\'s archive has']]);
const signingKeys = new Map([
  ['saved', 'The signing keys were backed up.'],
  ['unsaved', 'No backup of the current signing keys is known.'],
  ['elsewhere', 'The signing keys are kept outside the store, and need their own backup.'],
]);
const dataKeys = new Map([['saved', 'The keys of encrypted values were backed up.'], ['unsaved', 'Some keys of encrypted values have no known backup.']]);

/** @param {Status} status @param {Safeguards} safeguards @returns {[boolean, string]} */
function backupAnswer(status, { backup }) {
  if (!backup && status.mirror) return [true, 'This is a mirror. Ask about backups at its source.'];
  if (!backup) return [false, lacks(status, 'backup') ? 'No backup is known.' : 'This server cannot tell.'];
  if (lacks(status, 'backup')) return [false, 'The last known backup is old.'];
  if (lacks(status, 'key_backup')) return [false, 'The records are, but not all keys.'];
  if (status.recoveryPoint?.heldBack) return [false, 'Yes, but the continuous backup needs attention.'];
  if (broken(status, 'backup', 'key_backup').length > 0) return [false, 'Yes, but the backup needs attention.'];
  if (!backup.size) return [true, 'A backup was made, but its date is not known.'];
  return [true, Number(backup.size) < Number(status.size) ? 'Yes, except for the newest records.' : 'Yes.'];
}

/** @param {Status | undefined} status */
function backedUp(status) {
  const question = 'Is it backed up?';
  if (!status?.safeguards) return section(question, status ? unreported() : hidden('backups'));
  const { backup } = status.safeguards;
  return section(question, claim(...backupAnswer(status, status.safeguards)),
    list([
      backup?.size && [`${backupKinds.get(backup.kind) ?? backupKinds.get('copy')} ${number(backup.size)} of the log's ${records(status.size)}`, backup.time && [', as of ', time(backup.time)], '.'],
      signingKeys.get(status.safeguards.signingKeys ?? ''),
      !status.mirror && dataKeys.get(status.safeguards.dataKeys ?? ''),
    ]),
    remedies(status, backupLacks),
    h('p', { class: 'quiet' }, backup ? 'The server does not know whether a backup still exists. Only a test restore shows that.' : 'The server does not know of copies that other tools have made.'));
}

const attesterKinds = new Map([['witness', 'Witness'], ['timestamp', 'Time-stamp authority'], ['anchor', 'Anchor in the log']]);

/** @param {Attester} attester */
const attesterName = ({ kind, name }) => [attesterKinds.get(kind) ?? foreign(kind), name && [' ', foreign(name)]];

/** @param {Attester} attester */
const reported = (attester) => [
  attesterName(attester), ': ', attester.size ? records(attester.size) : 'nothing so far', attester.time && [', at ', time(attester.time)], '.',
  attester.problem === 'off' && ' It is turned off for new records.',
  attester.expires && !Number.isNaN(Date.parse(attester.expires)) && ` Renewal is due by ${utc(attester.expires).slice(0, 10)}.`, ' ', word(),
];

/** @param {Checkpoint} published @param {Status | undefined} status */
function vouchedFor(published, status) {
  const others = published.signatures.filter((s) => s.name !== published.origin);
  const verified = [...new Set(others.filter((s) => s.checked).map((s) => s.name))];
  const attesters = (status?.safeguards?.attesters ?? []).filter((a) => a.kind !== 'witness' || !verified.includes(a.name ?? ''));
  const unchecked = [...new Set(others.map((s) => s.name))].filter((name) => !verified.includes(name));
  const unlisted = unchecked.filter((name) => !attesters.some((a) => a.kind === 'witness' && a.name === name));
  const count = attesters.filter((a) => a.size && a.problem !== 'disputes').length;
  const disputed = status?.safeguards?.attesters?.some((a) => a.problem === 'disputes');
  const none = attesters.length > 0 ? 'Nobody is known to have done so yet.' : 'No witness, time stamp or anchor.';
  const said = count > 0 ? `${count} outside ${count === 1 ? 'party' : 'parties'}${status && lacks(status, 'attestation') ? ', but not for new records' : ''}.` : none;
  return section('Who else vouches for it?',
    verified.length > 0 && h('p', { class: 'good' }, '✓ Verified in this browser: ', foreign(verified.join(', ')), ` cosigned the first ${records(published.size)}.`),
    disputed && claim(false, 'A witness reports a different history.'),
    status?.safeguards && verified.length === 0 && !disputed && claim(count > 0 && !lacks(status, 'attestation') && broken(status, 'witness', 'timestamp', 'anchor').length === 0, said),
    verified.length > 0 && status && lacks(status, 'attestation') && claim(false, 'Nobody vouches for new records.'),
    list([...attesters.map(reported), ...unlisted.map((name) => ['The checkpoint has a signature in the name of ', foreign(name), ', which this browser has not checked.'])]),
    remedies(status, attestationLacks),
    unchecked.length > 0 && h('p', { class: 'quiet' }, 'To verify a witness\'s cosignature here, enter its verifier key on the ', link('trust', {}, 'Trust'), ' page.'),
    status ? !status.safeguards && unreported() : hidden('the server\'s report on witnesses, time stamps and anchors'));
}

const problems = new Map([
  ['failing', ' failed when it was last asked.'],
  ['disputes', ' reports a different history of this log. Ask its operator for the checkpoint that it has.'],
]);

const safeguardNames = new Map([['backup', 'Backup'], ['key_backup', 'Key backup'], ['witness', 'Witness'], ['timestamp', 'Time stamp'], ['scrub', 'Scrub'], ['schedules', 'Schedules'],
  ['anchor', 'Anchor'], ['writes', 'Writes'], ['certificates', 'Certificates'], ['drill', 'Drill'], ['grants', 'Grants'], ['eviction', 'Eviction'],
  ['sign_in', 'Sign-in'], ['peers', 'Peers']]);

/** @param {Check} check */
const safeguardName = ({ kind }) => safeguardNames.get(kind) ?? foreign(kind);

/** @param {Check} check */
function safeguardRow(check) {
  const failure = [check.failure, check.cause].filter(Boolean).join(': ');
  const notes = [failure, check.detail, check.node && `reported by node ${check.node}`].filter(Boolean).join('; ');
  return [safeguardName(check), h(check.failure ? 'mark' : 'span', {}, foreign(check.state)), check.lastSuccess ? time(check.lastSuccess) : 'none known', notes && foreign(notes)];
}

/** One row for each safeguard, as graven status has them. @param {string} name @param {Status | undefined} status */
function safeguardTable(name, status) {
  const checks = status?.safeguards?.checks;
  return h('div', { class: 'safeguards' }, checks && [
    h('h3', {}, 'Safeguards ', word()), table(`Safeguards of ${name}`, ['Safeguard', 'State', 'Last success', 'Notes'], checks.map(safeguardRow))]);
}

/** Whether a warning says what a lack says too, with the commands for it. @param {Status} status @param {string} warning */
const repeatsLack = (status, warning) => warning.includes('files of the keyring have no backup') && lacks(status, 'key_backup');

/** @param {{notWritable?: string}} listed @param {Status | undefined} status */
function attention(listed, status) {
  const question = 'What needs attention?';
  const { notWritable } = status ?? listed;
  const readOnly = notWritable && ['It cannot be written: ', foreign(notWritable)];
  if (!status) return section(question, readOnly && h('p', {}, readOnly, ' ', word()), hidden('warnings'));
  const { attesters = [], lacks: missing = [], closed } = status.safeguards ?? {};
  const heldBack = status.recoveryPoint?.heldBack;
  const items = [
    ...broken(status).map((check) => [safeguardName(check), ': ', foreign(`${check.failure}.`)]),
    ...(status.findings ?? []).map((finding) => ['Found in storage: ', foreign(finding.replace(/(sha256:\w{12})\w{52}/g, '$1…'))]),
    ...attesters.map((a) => problems.has(a.problem ?? '') && [attesterName(a), problems.get(a.problem ?? '')]),
    !status.mirror && readOnly,
    heldBack && ['The continuous backup is held back: ', foreign(heldBack)],
    ...(status.warnings ?? []).filter((warning) => !repeatsLack(status, warning)).map((warning) => ['Warning: ', foreign(warning)]),
    ...missing.filter(({ kind }) => ![...backupLacks, ...attestationLacks].includes(kind)).map(remedy),
  ].filter(Boolean);
  const nothing = missing.length > 0 ? 'Nothing besides the missing safeguards that this page names.' : 'Nothing.';
  return section(question,
    claim(items.length === 0, items.length === 0 ? nothing : `${items.length} ${items.length === 1 ? 'item' : 'items'}.`), list(items),
    status.mirror && h('p', { class: 'quiet' }, 'This is a read-only mirror of ', foreign(status.mirror), '.'),
    closed && h('p', { class: 'quiet' }, 'This vault is closed, and accepts no new data.'));
}

/**
 * Returns one element for each question, and one for the safeguards.
 * @param {{name: string, notWritable?: string}} listed the vault as the server lists it
 * @param {Element} verdict what this browser has verified of the log
 * @param {Checkpoint} published the verified checkpoint that carries the cosignatures
 * @param {Status | undefined} status undefined if the viewer may not see it
 */
export const answers = (listed, verdict, published, status) => [
  intact(listed.name, verdict, status), backedUp(status), vouchedFor(published, status), attention(listed, status), safeguardTable(listed.name, status),
];
