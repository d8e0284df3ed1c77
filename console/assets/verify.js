// A proof file, verified without the server.
import { ProofError, idOf, originOf, verify } from '../verifier/saved.js';
import { describeLoss, newOrigins } from '../verifier/origin.js';
import { within } from '../verifier/within.js';
import { merklePath, statePath } from './lib/draw.js';
import { fillFromFile, keyInFile, pastedKey } from './lib/keyfile.js';
import { action, alarm, growing, isLie, latest, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, pre, quiet, signatures, size } from './lib/show.js';
import { evidence, given, memory, witnesses } from './lib/trusted.js';

async function bytesOf(input, most) {
  if (input.files.length > 1) throw new Error(`You dropped ${input.files.length} files. Drop one at a time.`);
  const [file] = input.files;
  if (file?.size > most) throw new Error(`${file.name} is ${size(file.size)}, and this page accepts at most ${size(most)}. Use the command graven verify instead.`);
  return file && new Uint8Array(await file.arrayBuffer());
}

const then = (r) => (r.at ? `had a value after record ${number(r.at)}` : 'have a value');

const claims = {
  record: (r) => `This is record ${number(r.seq)} of the log.`,
  present: () => 'This is the newest version of the key.',
  absent: () => 'The key has no value.',
  past: (r) => (r.version ? `This was the newest version of the key after record ${number(r.at)}.` : `The key had not been written as of record ${number(r.at)}.`),
  history: (r) => `These are all versions of the key${r.at ? ` up to record ${number(r.at)}` : ''}. Their order is the log's own claim.`,
  list: (r) => (r.more ? `These are the first or last keys in the range that ${then(r)}. There may be more.` : `These are all keys in the range that ${then(r)}.`),
  count: (r) => `${number(r.count)} keys in the range ${then(r)}. The count is the log's own claim.`,
  consistency: (r) => `The first ${number(r.size)} records have the root hash ${r.root}.`,
  op: () => 'The transaction contains this operation.',
  signed: () => 'The transaction is in the log and carries a signature. This page does not check who signed it. To check that, run graven verify with --signer.',
  handover: (r) => `The log's verifier key is now ${r.logKey}.${(r.predecessors ?? []).map((loss) => ` It took a new origin after a loss: ${describeLoss(loss)}.`).join('')}`,
  transition: () => 'Applying this group of records to the previous state gives the state that its commit declares.',
  rows: (r) => `These are ${r.whole ? 'all rows' : 'only the rows in one range of keys'} of the table ${r.table}${r.at ? `, as it was after record ${number(r.at)}` : ''}.`,
};

/** What can be said of a checkpoint beside the one that this browser keeps, without asking anybody. */
function beside(checkpoint, known) {
  if (!known) return 'This browser has seen no other checkpoint for this verifier key.';
  return known.size === checkpoint.size ? 'This is the newest checkpoint that this browser has seen.' : `This browser has seen the log at ${number(known.size)} records. This page works offline and cannot check that both checkpoints belong to the same history.`;
}

/** Fails if the log was caught before, or this checkpoint shows a second history, which is then remembered. */
async function oneHistory(checkpoint, { alarm: raised, checkpoint: known }) {
  try {
    if (raised) throw new ProofError(raised.code, raised.message);
    if (known?.size === checkpoint.size && known.root !== checkpoint.root) await memory.accept(checkpoint);
  } catch (error) {
    throw Object.assign(error, { evidence: evidence(memory.known(checkpoint.origin)) });
  }
}

async function check(file, value) {
  const typed = $('vkey').value.trim() && pastedKey($('vkey').value);
  const origin = originOf(file);
  const known = memory.known(origin);
  const vkey = typed || known?.vkey;
  if (!vkey) throw new Error(`The file names the log ${origin}, but this browser does not know its verifier key. Enter the verifier key above.`);
  const r = verify(file, [vkey, ...witnesses.keys()], { within, newOrigins });
  if (known?.vkey === vkey) await oneHistory(r.checkpoint, known);
  if (value && !('version' in r)) throw new Error('A document can only be compared with a proof about a single key. Reload the page to verify this file without a document.');
  if (value && (!r.version?.live || idOf(value) !== r.version.value)) throw new ProofError('proof', `The proof is valid, but the document does not match the proven value. The document's hash is ${idOf(value)}.`);
  const own = typed || given.get(origin);
  const rows = h('div', {});
  const versions = r.entries ?? r.versions ?? (r.version && [r.version]);
  if (r.rows) await growing(rows, 'Rows', r.columns.map(foreign), r.rows.map((cells) => cells.map((cell) => (cell === null ? quiet('NULL') : foreign(cell)))).values(), 100);
  else if (versions) await growing(rows, 'Versions', ['Key', 'Version', 'Record', 'Size', 'Value hash'], versions.map((v) => [foreign(v.key), number(v.n), number(v.seq), v.live && size(v.size), v.live ? h('code', {}, v.value) : 'deleted']).values(), 100);
  return [
    h('p', { class: own ? 'good' : 'doubt' }, `✓ Verified in this browser, using the verifier key that ${own ? 'you entered' : 'the server supplied on your first visit'}. `, foreign(claims[r.kind](r)), value && ' The document matches the proven value.'),
    known && known.vkey !== vkey && h('p', { class: 'problem' }, 'This browser has a different verifier key for this log: ', code(known.vkey)),
    facts({ Subject: code(r.subject), Log: foreign(origin), Checkpoint: `${number(r.checkpoint.size)} records. ${beside(r.checkpoint, known?.vkey === vkey && known.checkpoint)}` }),
    rows, r.line && pre(r.line), h('h2', {}, 'Signatures'), signatures(r.checkpoint),
    h('p', { class: 'quiet' }, 'This proof does not show that its checkpoint is the newest, that others were shown the same log, or that the log computed its state correctly from all its records.'),
    r.kind === 'record' ? merklePath(r) : r.steps && statePath(r),
  ];
}

const show = latest(async () => {
  document.body.classList.remove('alarmed');
  fill($('alarm'));
  fill($('result'));
  const name = $('file').files[0]?.name;
  try {
    const file = (await bytesOf($('file'), 128 << 20)) ?? ($('pasted').value.trim() && $('pasted').value);
    if (file) fill($('result'), await check(file, await bytesOf($('document'), 256e6)));
  } catch (error) {
    if (!isLie(error)) throw error;
    if (name && error.code === 'format') error.message = `${name}: ${error.message}`;
    alarm(error); // and the form stays, for the next file
  }
});

async function changed(input) {
  if (input === $('file')) $('pasted').value = '';
  if (input === $('vkey-file')) {
    fill($('result'));
    await fillFromFile(input, $('vkey'), keyInFile);
  }
  return show();
}

start(() => {
  $('form').onsubmit = action(show);
  // A proof comes from the file or from the text area, whichever was used last.
  $('pasted').oninput = () => ($('file').value = '');
  $('form').onchange = action(({ target }) => changed(target));
  document.ondragover = (event) => event.preventDefault();
  document.ondrop = action(({ dataTransfer, target }) => {
    const input = target === $('document') || target === $('vkey-file') ? target : $('file');
    input.files = dataTransfer.files;
    return changed(input);
  });
});
