import { listVaults, session } from './lib/api.js';
import { enterKey } from './lib/enter.js';
import { fillFromFile, keyInFile, tokenInFile } from './lib/keyfile.js';
import { action, query, start } from './lib/page.js';
import { $ } from './lib/show.js';

const nameOf = (c) => (/\s/.test(c) ? 'a space or a line break' : `U+${c.codePointAt(0).toString(16).toUpperCase().padStart(4, '0')}`);

start(() => {
  $('token-file').onchange = action(() => fillFromFile($('token-file'), $('token'), tokenInFile));
  $('vkey-file').onchange = action(() => fillFromFile($('vkey-file'), $('vkey'), keyInFile));
  $('form').onsubmit = action(async () => {
    const token = $('token').value.trim();
    const wrong = /[^!-~]/u.exec(token);
    if (wrong) throw new Error(`An access token contains only ASCII characters and no spaces, but character ${wrong.index + 1} is ${nameOf(wrong[0])}. Copy it again.`);
    if ($('vkey').value.trim() && !enterKey($('vkey').value)) return;
    session.begin(token, $('purpose').value.trim());
    await listVaults().catch((error) => {
      session.end();
      throw error.code === 'unauthenticated' ? new Error('The server does not recognise this access token.') : error;
    });
    location.replace(/^[a-z]+(\?|$)/.test(query.next ?? '') ? query.next : 'overview'); // a page of the console, and no other
  });
});
