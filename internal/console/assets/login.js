import { listVaults, session } from './lib/api.js';
import { enterKey } from './lib/enter.js';
import { fillFromFile, keyInFile, tokenInFile } from './lib/keyfile.js';
import { action, query, start } from './lib/page.js';
import { $ } from './lib/show.js';
import { beginSignIn, finishSignIn, identityOf } from './lib/signin.js';
import { borrowLogin } from './lib/tabs.js';

const nameOf = (c) => (/\s/.test(c) ? 'a space or a line break' : `U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}`);

const takeKey = () => !$('vkey').value.trim() || enterKey($('vkey').value);

async function logIn({ token, purpose, next }, unknown) {
  session.begin(token, purpose);
  await listVaults().catch((error) => {
    session.end();
    throw error.code === 'unauthenticated' ? new Error(unknown) : error;
  });
  location.replace(/^[a-z]+(\?|$)/.test(next ?? '') ? next : 'overview'); // a page of the console, and no other
}

start(async () => {
  const wishes = () => ({ purpose: $('purpose').value.trim(), next: query.next });
  $('token-file').onchange = action(() => fillFromFile($('token-file'), $('token'), tokenInFile));
  $('vkey-file').onchange = action(() => fillFromFile($('vkey-file'), $('vkey'), keyInFile));
  $('provider').onclick = action(() => takeKey() && beginSignIn(wishes()));
  $('form').onsubmit = action(async () => {
    const token = $('token').value.trim();
    const wrong = /[^!-~]/u.exec(token);
    if (wrong) throw new Error(`An access token contains only ASCII characters and no spaces, but character ${wrong.index + 1} is ${nameOf(wrong[0])}. Copy it again.`);
    if (takeKey()) await logIn({ token, ...wishes() }, 'The server does not recognise this access token.');
  });
  $('login').disabled = false; // a submission before this script has loaded would only empty the form
  // A tab that has a login is here because the server has refused it. Someone who has begun to type wants another one.
  if ('next' in query && !session.open()) borrowLogin((login) => $('token').value || action(() => logIn({ ...login, next: query.next }, 'The login of your other tab has ended. Log in again.'))());
  if (query.state) {
    const signedIn = await finishSignIn(query);
    await logIn(signedIn, `You are signed in, but have no access here yet. Ask an administrator to grant access to this identity: ${identityOf(signedIn.token)}`);
  }
});
