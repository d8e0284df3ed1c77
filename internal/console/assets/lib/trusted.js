// What this browser remembers. The verifier keeps keys and checkpoints by origin. Here is which log
// each vault is, and which keys the viewer has brought himself.
import { Memory } from '../../verifier/index.js';
import { parseKey } from '../../verifier/note.js';
import { pastedKey } from './keyfile.js';
import { storage } from './scope.js';

export const memory = new Memory(storage);

const base = new URL('..', location.href).pathname;

/** A map in the storage, with an item for each entry, so that tabs do not write over each other. */
function stored(name) {
  const prefix = `graven console ${name} `;
  return {
    get: (key) => storage.getItem(prefix + key),
    set: (key, value) => storage.setItem(prefix + key, value),
    delete: (key) => storage.removeItem(prefix + key),
    keys: () => Array.from({ length: storage.length }, (_, i) => storage.key(i)).filter((key) => key?.startsWith(prefix)).map((key) => key.slice(prefix.length)).sort(),
  };
}

export const origins = stored(`${base} vault`); // by the name of a vault
export const names = stored('name'); // what a log's first record calls its vault, by origin
export const given = stored('given'); // the viewer's key, by origin
export const witnesses = stored('witness'); // its keys are their verifier keys

/** Files by their names: what is known of a log, and its alarm, or else the file that has failed. */
export const evidence = ({ alarm, vkey, checkpoint }, file) => ({
  'log.vkey': `${vkey}\n`, 'known.checkpoint': alarm?.known ?? checkpoint?.note, 'shown.checkpoint': alarm?.shown, 'shown.proof': alarm ? alarm.proof : file,
});

/** Takes a key from the viewer. */
export function trust(text) {
  const vkey = pastedKey(text); // a wrong one of a witness would make every proof fail
  const { name, type } = parseKey(vkey);
  if (type === 4) {
    witnesses.set(vkey, '');
    return;
  }
  if (given.get(name) !== vkey) memory.trust(vkey); // else the log may have handed over since
  given.set(name, vkey);
}

export function forget(origin) {
  memory.forget(origin);
  given.delete(origin);
  names.delete(origin);
  origins.keys().filter((name) => origins.get(name) === origin).forEach(origins.delete);
}
