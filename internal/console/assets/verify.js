// The Verify page: evidence of any kind, verified without the server. Red is for evidence that fails a check. All else
// that keeps it from being verified is amber; see verifier/evidence/gaps.js.
import { checkFile, checkFolder, mayBeEvidence } from './verify/file.js';
import { retract, takeKeyFile } from './verify/form.js';
import { judge, outcomeView } from './verify/result.js';
import { action, alarm, button, isLie, latest, start } from './lib/page.js';
import { $, fill, foreign } from './lib/show.js';

let evidence; // a function that verifies it, given Gaps and an AbortSignal
let running = new AbortController();

/** Takes back the verdict, which belongs to the inputs as they were. */
function withdraw() {
  running.abort();
  document.body.classList.remove('alarmed');
  for (const id of ['alarm', 'result', 'progress']) fill($(id));
}

const verify = latest(async () => {
  withdraw();
  for (const remove of document.querySelectorAll('.remove')) remove.hidden = !remove.previousElementSibling.control.value;
  const { signal } = (running = new AbortController());
  try {
    const outcome = evidence && (await judge((gaps) => evidence(gaps, signal)));
    if (outcome && !signal.aborted) fill($('result'), outcomeView(outcome));
  } catch (error) {
    if (signal.aborted) return;
    if (!isLie(error)) throw error;
    alarm(error); // and the form stays, for the next file
  } finally {
    fill($('progress'));
  }
});

/** On a phone, the verdict is below the form. */
const showVerdict = () => setTimeout(() => document.querySelector('#alarm:not(:empty), #problem:not(:empty), #result > p')?.scrollIntoView({ block: 'nearest' }));

function choose(name, check, pasted = false) {
  withdraw();
  retract(Boolean(evidence));
  if (!pasted) $('pasted').value = '';
  evidence = check;
  fill($('chosen'), evidence && ['Evidence: ', foreign(name)]);
}

const chooseFile = (file, pasted) => choose(file?.name, file && ((gaps, signal) => checkFile(file, gaps, signal)), pasted);
const chooseFolder = (name, folder) => choose(name, (gaps, signal) => checkFolder(folder, name, gaps, signal));

async function changed(field) {
  withdraw();
  if (field === $('file') && field.files.length > 0) chooseFile(field.files[0]);
  if (field === $('folder') && field.files.length > 0) chooseFolder(field.files[0].webkitRelativePath.split('/')[0], [...field.files]);
  if (field === $('file') || field === $('folder')) field.value = ''; // so that the same one can be chosen again after it has changed
  await judge(() => takeKeyFile(field));
  return verify();
}

async function dropped({ dataTransfer, target }) {
  withdraw();
  const field = target.closest?.('fieldset')?.querySelector('[type=file]') ?? $('file');
  if (dataTransfer.files.length > 1 && !field.multiple) throw new Error(`You dropped ${dataTransfer.files.length} files. Drop one at a time.`);
  const entry = dataTransfer.items[0]?.webkitGetAsEntry();
  if (entry?.isDirectory) {
    chooseFolder(entry.name, entry);
    return verify();
  }
  if (field !== $('file')) return changed(Object.assign(field, { files: dataTransfer.files }));
  const [file] = dataTransfer.files;
  if (!$('document').closest('fieldset').hidden && file && !(await mayBeEvidence(file))) {
    const held = new DataTransfer(); // the event's own is empty by now
    held.items.add(file);
    return changed(Object.assign($('document'), { files: held.files }));
  }
  chooseFile(file);
  return verify();
}

start(() => {
  for (const field of document.querySelectorAll('fieldset [type=file]:not([id$=-file])')) {
    const remove = button('Remove', () => {
      field.focus();
      return changed(Object.assign(field, { value: '' }));
    });
    field.closest('label').after(Object.assign(remove, { className: 'remove', ariaLabel: `Remove: ${field.closest('fieldset').firstElementChild.textContent}` }));
  }
  $('choose-file').onclick = () => $('file').click();
  $('choose-folder').onclick = () => $('folder').click();
  $('form').onsubmit = action(async () => {
    if (!evidence) throw new Error('Choose the evidence first.');
    await verify().finally(showVerdict);
  });
  $('form').oninput = ({ target }) => {
    if (target !== $('pasted')) return withdraw();
    chooseFile(target.value.trim() ? new File([target.value], 'The pasted text') : undefined, true);
    action(verify)();
  };
  $('form').onchange = action(({ target }) => changed(target).finally(() => target.type === 'file' && showVerdict()));
  document.addEventListener('dragover', (event) => event.dataTransfer.types.includes('Files') && event.preventDefault());
  document.addEventListener('drop', (event) => event.dataTransfer.types.includes('Files') && action(dropped)(event).then(showVerdict));
});
