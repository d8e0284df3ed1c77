import { enterKey } from './lib/enter.js';
import { fillFromFile, keyInFile } from './lib/keyfile.js';
import { action, button, saveButton, start } from './lib/page.js';
import { $, code, facts, fill, foreign, h, number, table } from './lib/show.js';
import { forget, given, memory, witnesses } from './lib/trusted.js';

function card(origin) {
  const { vkey, checkpoint, alarm } = memory.known(origin);
  const remove = () => {
    if (confirm('If you forget this log, the browser will accept whichever verifier key and history the server shows next. Save the checkpoint first. Forget this log?')) forget(origin);
    show();
  };
  return h('div', { class: 'card' },
    h('h2', {}, foreign(origin)),
    alarm && h('p', { class: 'problem' }, '✗ ', foreign(alarm.message)),
    facts({ 'Verifier key': code(vkey), Source: given.get(origin) ? 'entered by you' : 'supplied by the server on your first visit', Checkpoint: checkpoint && [`${number(checkpoint.size)} records, root hash `, code(checkpoint.root)] }),
    h('p', {}, checkpoint && saveButton('Save the checkpoint', 'known.checkpoint', checkpoint.note), button('Forget', remove)));
}

function show() {
  fill($('logs'), memory.origins().length > 0 ? memory.origins().map(card) : h('p', { class: 'quiet' }, 'None.'));
  fill($('witnesses'), table('Witnesses', ['Verifier key', 'Action'], witnesses.keys().map((vkey) => [code(vkey), button('Forget', () => {
    witnesses.delete(vkey);
    show();
  })])));
}

start(() => {
  $('vkey-file').onchange = action(() => fillFromFile($('vkey-file'), $('vkey'), keyInFile));
  $('form').onsubmit = action(() => {
    if (enterKey($('vkey').value)) $('form').reset();
    show();
  });
  show();
});
