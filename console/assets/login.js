import { listVaults, session } from './lib/api.js';
import { enterKey } from './lib/enter.js';
import { action, query, start } from './lib/page.js';
import { $ } from './lib/show.js';

start(() => {
  $('form').onsubmit = action(async () => {
    const token = $('token').value.trim();
    if (/[^!-~]/.test(token)) throw new Error('An access token contains only ASCII characters and no spaces. Copy it again.');
    if ($('vkey').value.trim() && !enterKey($('vkey').value)) return;
    session.begin(token, $('purpose').value.trim());
    await listVaults().catch((error) => {
      session.end();
      throw error.code === 'unauthenticated' ? new Error('The server does not recognise this access token.') : error;
    });
    location.replace(/^[a-z]+(\?|$)/.test(query.next ?? '') ? query.next : 'overview'); // a page of the console, and no other
  });
});
