// What all pages do: begin, react, and say what went wrong.
import { ProofError } from '../../verifier/index.js';
import { ApiError, ask, session } from './api.js';
import { guardForms, showQuestion } from './forms.js';
import { explainRefusal, ownPrefix } from './refusal.js';
import { $, fill, foreign, formatKey, h, hides, link, pre, table, utf8 } from './show.js';
import { logOut } from './tabs.js';

export const query = Object.fromEntries(new URLSearchParams(location.search));

/** A whole number of the address, or undefined. */
export function queryNumber(name) {
  if (query[name] && !/^\d{1,15}$/.test(query[name])) throw new Error(`The URL parameter "${name}" must be a record number, but it is ${query[name]}.`);
  return query[name] ? Number(query[name]) : undefined;
}

/** Changes a part of the address, so that a link leads to what is shown. */
export function remember(name, value) {
  const url = new URL(location);
  if (value === undefined) url.searchParams.delete(name);
  else url.searchParams.set(name, value);
  history.replaceState(null, '', url);
}

/** Whether an error says that something is false, and not only that it could not be had. */
export const isLie = (error) => error instanceof ProofError && !['version', 'unverified'].includes(error.code);

/** Something that must not be relied on, although nothing shows that it is false. It is amber, with a paragraph for each argument. */
export class Unverified extends Error {
  /** @param {string[]} paragraphs */
  constructor(...paragraphs) {
    super(paragraphs.join(' '));
    this.paragraphs = paragraphs;
  }
}

const headlines = {
  rollback: 'Possible rollback: the server shows fewer records than this log signed before',
  fork: 'This log has signed two histories that contradict each other',
  damaged: 'This log contradicts itself',
};

/** @type {(() => void)[]} */
const withdrawn = []; // each puts one mark back

/** Takes the green and the tick off all that the page shows as verified. Texts from the vault stay as they are. */
function withdrawTicks() {
  for (const element of $('main').querySelectorAll('.good:not(#verdict)')) {
    element.classList.replace('good', 'doubt');
    withdrawn.push(() => element.classList.replace('doubt', 'good'));
  }
  for (const texts = document.createTreeWalker($('main'), NodeFilter.SHOW_TEXT); texts.nextNode(); ) {
    const text = texts.currentNode;
    if (!text.data.startsWith('✓') || text.parentElement.closest('.foreign, pre, code, .event, textarea')) continue;
    const whole = text.data;
    text.data = whole.slice(1).trimStart();
    withdrawn.push(() => (text.data = whole));
  }
}

// While an error is on the page, no tick is, including any that is drawn later.
const whileFailed = new MutationObserver(() => {
  if ($('alarm').hasChildNodes() || $('problem').hasChildNodes()) return withdrawTicks();
  whileFailed.disconnect();
  $('verdict').hidden = false;
  withdrawn.splice(0).forEach((restore) => restore());
});

function markFailed() {
  $('verdict').hidden = true;
  whileFailed.observe($('main'), { childList: true, subtree: true });
}

/** Turns the page red. `error.evidence` has files by their names. */
export function alarm(error) {
  markFailed();
  document.body.classList.add('alarmed');
  const files = Object.entries(error.evidence ?? {}).filter(([, content]) => content);
  fill($('alarm'),
    h('h2', {}, '✗ ', headlines[error.code] ?? 'Verification failed'),
    h('p', {}, foreign(error.message)),
    files.length > 0 && [
      h('p', {}, 'Save these files as evidence, and share them with everyone who relies on this log. The ', link('trust', {}, 'Trust'), ' page shows what this browser remembers about the log.'),
      h('p', {}, files.map(([name, content]) => saveButton(`Save ${name}`, name, content))),
    ]);
}

/** Shows an error in amber. */
export function warn(error) {
  markFailed();
  fill($('problem'), error instanceof Unverified ? [h('h2', {}, 'Not verified'), error.paragraphs.map((text) => h('p', {}, foreign(text)))] : foreign(error.message));
}

export const isRefusal = (error) => error instanceof ApiError && error.code === 'permission_denied';

/** Shows a refusal in amber, as what the viewer's grant covers and what it lacks. */
async function warnOfRefusal(error) {
  const { vault } = document.body.dataset;
  const said = error.message.replace(/^The server [a-z ]+: (denied: )?/, '');
  const rights = vault && (await ask('Your rights', null, `/access/${vault}/self`).then((answer) => answer.json()).catch(() => null));
  const explanation = rights && explainRefusal(said, rights, /\/(record|tables|row|approvals|checkpoints|charts)$/.test(location.pathname));
  if (!explanation && !error.refusal) return warn(error);
  const folder = explanation && !location.pathname.endsWith('/keys') && ownPrefix(rights);
  markFailed();
  fill($('problem'), h('h2', {}, 'Your access does not include this'), h('p', {}, foreign(explanation || `The server gives this reason: ${said}`)),
    folder ? h('p', {}, link('keys', { prefix: formatKey(utf8(folder)) }, 'Go to your documents'), '.') : null);
}

const stopped = () => document.body.classList.contains('stopped');

async function fail(error) {
  if (isLie(error)) {
    document.body.classList.add('stopped');
    alarm(error);
  } else if (error instanceof ApiError && error.code === 'unauthenticated' && !(session.open() && $('alarm').hasChildNodes())) { // no server leads away from an alarm
    location.replace(`login?${new URLSearchParams({ next: location.pathname.split('/').pop() + location.search + location.hash })}`);
  } else if (isRefusal(error) && (error.refusal?.includes('needs-grant') ?? true)) { // the end of a stream names no reason
    await warnOfRefusal(error);
  } else {
    warn(error);
  }
}

let busy = 0;

/** Makes a listener of a function, whose errors reach the viewer. */
export const action = (work) => async (event) => {
  event?.preventDefault();
  fill($('problem'));
  $('main').ariaBusy = String(++busy > 0);
  try {
    await work(event);
  } catch (error) {
    await fail(error);
  }
  $('main').ariaBusy = String(--busy > 0);
};

/** Does work that the viewer has not asked for. Its errors reach the viewer, and it leaves earlier ones on the page. */
export async function inBackground(work) {
  try {
    await work();
  } catch (error) {
    await fail(error);
  }
}

// These pages have a form for another request, or a part that was allowed. The others would show only empty headings.
const usableAfterRefusal = /\/(compare|events|search|tables|checkpoints)$/;

/** Begins a page. */
export function start(work) {
  guardForms();
  $('logout').hidden = !session.open();
  $('logout').onclick = logOut;
  addEventListener('pageshow', (event) => event.persisted && location.reload()); // it may be behind a logout, or an alarm
  action(async () => {
    try {
      showQuestion(query);
      await work();
    } catch (error) {
      if (isRefusal(error) && !usableAfterRefusal.test(location.pathname)) $('content').hidden = true;
      throw error;
    }
  })();
  const odd = [...new URLSearchParams(location.search).values()].find(hides); // a form would show a harmless question, and the page the answer to another
  if (odd) $('verdict').after(h('p', { class: 'problem' }, 'The URL asks for ', foreign(odd), ', which contains characters that are invisible in the form.'));
}

/** Does something again and again while the page can be seen, and is not red. */
export async function every(milliseconds, work) {
  for (let failed = false; !stopped(); ) {
    await new Promise((go) => setTimeout(go, failed ? 2000 : milliseconds));
    if (document.hidden) continue;
    try {
      await work();
      if (failed) fill($('problem'));
      failed = false;
    } catch (error) {
      failed = true;
      await fail(error);
    }
  }
}

/** What a promise gives, or undefined if the viewer may not have it. */
export const ifAllowed = (promise) => promise.catch((error) => (error.code === 'permission_denied' ? undefined : Promise.reject(error)));

/** Makes a function run once at a time. Of calls that come meanwhile the last one counts. */
export function latest(work) {
  let turn = Promise.resolve();
  let newest;
  return (...args) => {
    newest = args;
    turn = turn.catch(() => {}).then(() => newest === args && work(...args));
    return turn;
  };
}

/** Makes a listener that ignores events while it works. Disabling its button would take the focus away. */
export function oneAtATime(work) {
  let working = false;
  const run = action(work);
  return async (event) => {
    event?.preventDefault();
    if (working) return;
    working = true;
    await run(event).finally(() => (working = false));
  };
}

export const button = (text, work) => Object.assign(h('button', { type: 'button' }, text), { onclick: oneAtATime(work) });

export const saveButton = (text, name, content) => button(text, () => {
  const href = URL.createObjectURL(new Blob([content], { type: 'application/octet-stream' }));
  h('a', { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
});

/** A proof's file, to be read and taken along. It names neighbouring keys, so a viewer who is `limited` to a folder can only save it. */
export const proofFile = ({ file }, limited = false) => h('details', {},
  h('summary', {}, 'Proof file'), h('p', {}, saveButton('Save the proof', 'graven.proof', file)), !limited && pre(file.length > 30_000 ? `${file.slice(0, 30_000)}…` : file));

/** A table of what an iterator yields, `step` rows at a time. */
export async function growing(element, label, heads, iterator, step = 10) {
  const rows = [];
  let next = await iterator.next();
  const more = async () => {
    try {
      for (let n = 0; n < step && !next.done; n++, next = await iterator.next()) rows.push(next.value);
    } catch (error) { // which has ended the iterator
      fill(element, table(label, heads, rows), h('p', { class: 'problem' }, 'This table is incomplete. Reload the page.'));
      throw error;
    }
    fill(element, table(label, heads, rows), !next.done && h('p', {}, button('More', async ({ target }) => {
      target.remove();
      await more();
      (element.querySelector(':scope > p > button') ?? element.firstChild).focus();
    })));
  };
  await more();
}
