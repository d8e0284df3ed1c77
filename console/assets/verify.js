// A proof file, verified without the server.
import { ProofError, idOf, originOf, verify } from '../verifier/index.js';
import { merklePath, statePath } from './lib/draw.js';
import { action, alarm, growing, isLie, latest, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, pre, quiet, signatures, size } from './lib/show.js';
import { evidence, given, memory, witnesses } from './lib/trusted.js';

async function bytesOf(input, most) {
  if (input.files.length > 1) throw new Error(`These are ${input.files.length} files. Drop one at a time.`);
  const [file] = input.files;
  if (file?.size > most) throw new Error(`${file.name} has ${size(file.size)}; this page takes ${size(most)}. Use graven verify.`);
  return file && new Uint8Array(await file.arrayBuffer());
}

const then = (r) => (r.at ? `had a value after record ${number(r.at)}` : 'have a value');

const claims = {
  record: (r) => `This is record ${number(r.seq)} of the log.`,
  present: () => 'This is the newest version of the key.',
  absent: () => 'The key has no value.',
  past: (r) => (r.version ? `This was the newest version of the key after record ${number(r.at)}.` : `The key had no version after record ${number(r.at)}.`),
  history: (r) => `These are all versions of the key${r.at ? ` up to record ${number(r.at)}` : ''}, as the log links them.`,
  list: (r) => (r.more ? `These are keys at one end of the range that ${then(r)}; there may be more.` : `These are all keys of the range that ${then(r)}.`),
  count: (r) => `${number(r.count)} keys of the range ${then(r)}, as the log counts them.`,
  consistency: (r) => `The first ${number(r.size)} records have the root ${r.root}.`,
  op: () => 'The transaction has this op.',
  signed: () => "The transaction is in the log and bears a signature. That it is the actor's is not checked here: see graven verify --signer.",
  handover: (r) => `The log's key is now ${r.logKey}.`,
  transition: () => 'The group leads from the state before it to the one that its commit names.',
  rows: (r) => `These are ${r.whole ? 'all rows' : 'only the rows in one range of keys'} of the table ${r.table}${r.at ? `, as it was after record ${number(r.at)}` : ''}.`,
};

/** What can be said of a checkpoint beside the one that this browser keeps, without asking anybody. */
function beside(checkpoint, known) {
  if (!known) return 'This browser has seen no other checkpoint under this key.';
  return known.size === checkpoint.size ? 'It is the newest that this browser has seen.' : `This browser has seen the log at ${number(known.size)} records. That both are of one history is not checked offline.`;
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
  const typed = $('vkey').value.trim().split(/\s/)[0];
  const origin = originOf(file);
  const known = memory.known(origin);
  const vkey = typed || known?.vkey;
  if (!vkey) throw new Error(`The file says that it is of the log ${origin}, whose key this browser does not know. Enter it above.`);
  const r = verify(file, [vkey, ...witnesses.keys()]);
  if (known?.vkey === vkey) await oneHistory(r.checkpoint, known);
  if (value && !('version' in r)) throw new Error('A document can be held against a proof of one key alone. Load the page again to go on without it.');
  if (value && (!r.version?.live || idOf(value) !== r.version.value)) throw new ProofError('proof', `The proof is sound, and the document is not its value: it has ${idOf(value)}.`);
  const own = typed || given.get(origin);
  const rows = h('div', {});
  const versions = r.entries ?? r.versions ?? (r.version && [r.version]);
  if (r.rows) await growing(rows, 'Rows', r.columns.map(foreign), r.rows.map((cells) => cells.map((cell) => (cell === null ? quiet('NULL') : foreign(cell)))).values(), 100);
  else if (versions) await growing(rows, 'Versions', ['Key', 'Version', 'Record', 'Size', 'Value'], versions.map((v) => [foreign(v.key), number(v.n), number(v.seq), v.live && size(v.size), v.live ? h('code', {}, v.value) : 'deleted']).values(), 100);
  return [
    h('p', { class: own ? 'good' : 'doubt' }, `✓ Verified in this browser, by the key that ${own ? 'you gave' : 'the server named first'}. `, foreign(claims[r.kind](r)), value && ' The document is its value.'),
    known && known.vkey !== vkey && h('p', { class: 'problem' }, 'This browser knows that log by another key: ', code(known.vkey)),
    facts({ About: code(r.subject), Log: foreign(origin), Checkpoint: `${number(r.checkpoint.size)} records. ${beside(r.checkpoint, known?.vkey === vkey && known.checkpoint)}` }),
    rows, r.line && pre(r.line), h('h2', {}, 'Signatures'), signatures(r.checkpoint),
    h('p', { class: 'quiet' }, 'Not proven: that nothing newer exists, that others were shown the same log, and that its state follows from all its records.'),
    r.kind === 'record' ? merklePath(r) : r.steps && statePath(r),
  ];
}

const show = latest(async () => {
  document.body.classList.remove('alarmed');
  fill($('alarm'));
  fill($('result'));
  try {
    const file = await bytesOf($('file'), 128 << 20);
    if (file) fill($('result'), await check(file, await bytesOf($('document'), 256e6)));
  } catch (error) {
    if (!isLie(error)) throw error;
    alarm(error); // and the form stays, for the next file
  }
});

start(() => {
  $('form').onsubmit = $('form').onchange = action(show);
  document.ondragover = (event) => event.preventDefault();
  document.ondrop = action(({ dataTransfer, target }) => {
    (target === $('document') ? target : $('file')).files = dataTransfer.files;
    return show();
  });
});
