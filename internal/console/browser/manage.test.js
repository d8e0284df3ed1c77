// Signing in through a provider, and the pages that change a vault.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { assertUsableAt } from './accessible.js';
import { serve, sh, start, story, token } from './kit.js';
import { provider } from './provider.js';

const issuer = await provider('graven', 'the-secret');
writeFileSync('client-secret', 'the-secret\n', { mode: 0o600 });
const vkey = sh('graven init --store office --origin ledger.example/office');
const local = (words, input) => sh(`graven --store office ${words}`, input);
local('retention set people --encrypt');
local('retention bind people --prefix staff/ --subject-segment 2');
local('retention set invoices --keep 20d');
local('retention set notes --keep 1y --mode governance');
local('retention set scans --keep 1y --mode governance --encrypt');
local('put old-scans/1 - --class scans', 'a scan');
local('retention set brief --keep 1s');
local('put invoices/17.txt - --class invoices', 'seventeen');
local('put drafts/old.txt - --class brief', 'old');
local('retention set brief --close');
local('put contracts/lease.txt - --type text/plain --actor dana --reason "signed by both parties"', 'the lease');
for (const [key, person] of [['letters/1', 'c-1'], ['letters/2', 'c-1'], ['letters/3', 'c-2']]) local(`put ${key} - --class people --data-subject ${person}`, `about ${person}`);
for (const name of ['olga', 'carol']) local(`grant ${name} --role admin --oidc "${issuer} ${name}"`);
const [auditor, reader, scanner] = ['audrey --role audit --expires 3d', 'rita --role read', 'sam --role append --prefix scans/'].map((words) => local(`grant ${words}`));
local('sql', "CREATE TABLE orders (id int PRIMARY KEY, due date); INSERT INTO orders VALUES (1, 'infinity')"); // version 3 of the tables' format
const spare = JSON.parse(local('grant carol --role admin -o json')).credential;
local('retention approvers olga carol');
const served = await start('serve', '--store', 'office', '--listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s', '--oidc-issuer', issuer, '--oidc-audience', 'graven', '--oidc-client-secret-file', 'client-secret');
const url = served.url.replace('127.0.0.1', 'localhost');
const server = { site: url };
const remote = (words) => sh(`graven --server ${served.url} --vkey '${vkey.split('\n')[0]}' ${words}`);

async function accessible({ page, picture }, name) {
  for (const width of [380, 1200]) await assertUsableAt(page, name, width);
  await picture(name);
}

/** Opens a page in a tab without a session, and signs in on the way. */
async function signIn({ page, idle }, name, address) {
  if (await page.locator('#logout').isVisible()) await Promise.all([page.waitForURL(/login/), page.click('#logout')]);
  await page.goto(address.startsWith('http') ? address : `${url}/console/${address}`, { waitUntil: 'commit' });
  await page.waitForURL(/login\?next/);
  await idle();
  await page.fill('#vkey', vkey);
  await page.click('#provider');
  await page.getByRole('link', { name }).click();
}

async function arrive(kit, name, address) {
  await signIn(kit, name, address);
  await kit.page.waitForURL((to) => to.origin === url && !to.pathname.endsWith('login'));
  await kit.calm();
}

story('a sign-in that fails says why, and leaves no session', async (kit) => {
  const { page, sees } = kit;
  await signIn(kit, 'stranger', 'overview');
  await sees('#problem', `grant access to this identity: ${issuer} stranger`);
  await accessible(kit, 'signin');
  await signIn(kit, 'Cancel', 'overview');
  await sees('#problem', 'did not sign you in: access_denied');

  await page.click('#provider');
  const answer = new URL(await page.getByRole('link', { name: 'olga' }).getAttribute('href'));
  answer.searchParams.set('state', 'of another tab');
  await page.goto(answer.href);
  await sees('#problem', 'did not begin in this tab');
  assert.equal(page.url(), `${url}/console/login`);
  assert.deepEqual(await page.evaluate(() => [sessionStorage.length, document.cookie]), [0, '']);
});

story('a document is found, held and packaged, and its hold is released only after a second person has approved', async (kit) => {
  const { page, press, text, calm } = kit;
  const leave = async (act) => {
    await Promise.all([page.waitForEvent('load'), act()]);
    await calm();
  };
  await arrive(kit, 'olga', 'search?vault=main');
  await page.fill('#by-name [name=name]', 'LEASE');
  await leave(() => page.keyboard.press('Enter'));
  await leave(() => page.getByRole('link', { name: 'contracts/lease.txt' }).click());
  assert.match(await text('#change'), /Created bydana.*signed by both parties/);
  await leave(() => page.getByRole('link', { name: 'Place a legal hold' }).click());
  await page.fill('#matter', 'case 17');
  await page.fill('#reason', 'a dispute');
  await press('Place the hold');
  await calm();
  assert.match(await text('#done .good'), /case 17 is in force for key "contracts\/lease.txt". Record \d+ proves it/);
  assert.match(remote('hold list'), /case 17.*contracts\/lease.txt.*olga/);
  await accessible(kit, 'holds');

  const [download] = await Promise.all([page.waitForEvent('download'), press('Download zip')]);
  sh(`python3 -m zipfile -e '${await download.path()}' office-package`);
  assert.equal(download.suggestedFilename(), 'case 17-audit-package.zip');
  assert.match(sh('cat office-package/report.txt office-package/trail.csv'), /selection \{"hold":"case 17"\}.*,contracts\/lease.txt,/s);
  const offline = await kit.context.newPage();
  await kit.context.setOffline(true);
  await offline.goto(`${pathToFileURL('office-package')}/index.html`);
  await offline.fill('#key', vkey);
  await offline.setInputFiles('#folder', resolve('office-package'));
  assert.equal(await offline.locator('body:is([data-state=verified], [data-state=failed])').getAttribute('data-state'), 'verified');
  await kit.context.setOffline(false);
  await offline.close();

  await leave(() => page.getByRole('link', { name: 'Legal holds', exact: true }).click());
  const release = async () => {
    await press('Release');
    await page.fill('#release-reason', 'settled');
    await press('Release the hold');
    await calm();
  };
  await release();
  assert.match(await text('#done'), /Nothing was changed.*link to carol,/);

  await arrive(kit, 'carol', await text('#done a'));
  assert.match(await text('#explained'), /Release hold case 17 on key "contracts\/lease.txt".*a dispute/);
  await accessible(kit, 'approvals');
  await press('Approve');
  assert.match(await text('#done .good'), /Approved: Release hold case 17/);

  await arrive(kit, 'olga', 'holds?vault=main');
  await release();
  assert.match(await text('#done .good'), /case 17 on key "contracts\/lease.txt" is released/);
  assert.doesNotMatch(remote('hold list'), /case 17/);
});

story('a hold that may miss its target is refused', async ({ page, press, text, calm, resume, visit }) => {
  await resume(server, vkey);
  await visit('holds?vault=main&prefix=contrcts/');
  const explain = async () => {
    await page.fill('#matter', 'misspelled');
    await page.fill('#reason', 'a slip');
  };
  await explain();
  await press('Place the hold');
  assert.match(await text('#problem'), /check the spelling, or select “Nothing has this name yet”/);
  await page.check('#future');
  await press('Place the hold');
  assert.match(await text('#done'), /proves it.$/);
  for (const [kind, name, refusal] of [['prefix', 'deeds/*', /no wildcards/], ['data-subject', 'C-2', /check the spelling/], ['data-subject', 'c-2'], ['table', 'order', /check the spelling/], ['table', 'public.Orders']]) {
    await explain();
    await page.selectOption('#kind', kind);
    await page.fill('#name', name);
    await press('Place the hold');
    if (!refusal) await calm();
    assert.match(await text(refusal ? '#problem' : '#done'), refusal ?? /proves it.$/);
  }
  assert.match(remote('hold list'), /table "?orders\b/);
  await page.goto(`${url}/console/tables?vault=main&table=orders`);
  await calm();
  assert.match(await text('#rows'), /infinity/);
});

story('a refused form removes the previous success', async ({ page, press, text, resume, visit }) => {
  remote('put withdrawn token');
  remote('delete withdrawn');
  await resume(server, vkey, token);
  await visit('holds?vault=main&key=withdrawn');
  for (const [i, [refused, byBrowser]] of [['24/7', true], ['x'.repeat(129), false]].entries()) {
    await page.fill('#matter', `ok-${i}`);
    await page.fill('#reason', 'a dispute');
    await press('Place the hold');
    assert.match(await text('#done'), /is in force.*proves it.$/);
    await page.fill('#matter', refused);
    await page.fill('#reason', 'a dispute');
    await press('Place the hold');
    assert.deepEqual([await text('#done'), await page.isVisible('#matter:invalid'), await text('#problem') === ''], ['', byBrowser, byBrowser]);
  }
});

story('the end of a period is never shown too early', async ({ page, text, resume, visit }) => {
  await resume(server, vkey, token);
  await visit('key?vault=main&key=invoices/17.txt');
  const end = /until (\S+)T(\S+)Z/.exec(await text('#kept')).slice(1).join(' ');
  assert.match(await text('#kept'), new RegExp(`Kept until ${end}`));
  await visit('expiry?vault=main');
  assert.match(await text('#soon'), new RegExp(`${end}.*${end}`));
  assert.match(await text('#plan tbody'), /^drafts\/11$/);
  assert.deepEqual(await page.evaluate(async () => {
    const { roundUp, utc } = await import(new URL('lib/show.js', document.querySelector('script[type=module]').src));
    return ['', '.000', '.000000001'].map((fraction) => utc(roundUp(`2030-12-31T23:59:59${fraction}Z`)));
  }), ['2030-12-31 23:59:59 UTC', '2030-12-31 23:59:59 UTC', '2031-01-01 00:00:00 UTC']);
});

story('a person is erased after a preview and an approval', async (kit) => {
  const { page, press, text, calm } = kit;
  const preview = async (person) => {
    await page.fill('#person', person);
    await press('Preview');
    await page.fill('#reason', 'request 4');
  };
  const confirm = async (person) => {
    await page.fill('#again', person);
    await press('Erase for good');
  };
  await arrive(kit, 'olga', 'erase?vault=main');
  await preview('c-1');
  assert.match(await text('#preview'), /Would be erased: 2 values.*letters\/2.*Current rows or values.*letters\/22/);
  await accessible(kit, 'erase');
  await confirm('c-2');
  assert.match(await text('#problem'), /names differ/);
  remote('put letters/4 token --class people --data-subject c-1');
  await confirm('c-1');
  assert.match(await text('#problem') + await text('#preview'), /has changed since the preview.*3 values/);
  await confirm('c-1');
  const request = await text('#done a');
  assert.doesNotMatch(request, /c-1/);

  await arrive(kit, 'carol', request);
  await page.fill('#person', 'c-2');
  await press('Show the request');
  assert.match(await text('#problem'), /about another person/);
  assert.equal(await page.locator('#approve').isVisible(), false);
  await page.fill('#person', 'c-1');
  await press('Show the request');
  await press('Approve');
  await calm();
  assert.equal(remote('get letters/1'), 'about c-1');

  await arrive(kit, 'olga', 'erase?vault=main');
  await preview('c-1');
  await confirm('c-1');
  await calm();
  assert.match(await text('#done .good'), /erasure of 3 values is recorded/);
  assert.deepEqual(await page.locator('#erased td:first-child').allTextContents(), ['letters/1', 'letters/2', 'letters/4']);
  assert.throws(() => remote('get letters/1'), /erased/);
  assert.equal(remote('get letters/3'), 'about c-2');
});

story('an override is approved from the message of the command, and withdrawn', async (kit) => {
  const { page, press, text } = kit;
  const shorten = () => remote('retention set notes --keep 1d --override --reason shorter 2>&1 || true');
  await arrive(kit, 'carol', 'approvals?vault=main');
  await page.fill('#message', shorten());
  await press('Show the request');
  assert.match(await text('#explained'), /Now.*"keep": "1y".*After the change.*"keep": "1d".*makes no existing data due/s);
  await press('Approve');
  await page.locator('tr', { hasText: 'class/notes' }).getByRole('button').click();
  await kit.sees('#done .good', 'Withdrawn: Weaken the rule class/notes');
  assert.match(shorten(), /requires a second actor's approval/);
});

story('an approver sees what becomes due, and that an approval has ended', async (kit) => {
  const { page, press, text } = kit;
  const shorten = () => remote('retention set scans --keep 1d --override --reason shorter 2>&1 || true');
  await arrive(kit, 'carol', 'approvals?vault=main');
  await page.fill('#message', shorten());
  await press('Show the request');
  assert.match(await text('#explained'), /Due sooner than before.*old-scans\//s);
  await press('Approve');
  const row = page.locator('tr', { hasText: 'class/scans' });
  assert.doesNotMatch(await row.innerText(), /No longer counts/);
  remote(`grant revoke ${spare}`);
  await page.reload();
  assert.match(await row.innerText(), /No longer counts/);
  assert.match(shorten(), /requires a second actor's approval/);
});

story('an upload is verified, and replaces nothing by accident', async (kit) => {
  const { page, press, text, login, visit, red } = kit;
  const upload = async (content) => {
    await page.setInputFiles('#file', { name: 'Prüfung 1.txt', mimeType: 'text/plain', buffer: Buffer.from(content) });
    await press('Upload');
  };
  await login(server, vkey, token);
  await visit('upload?vault=main&prefix=staff/e-7/');
  assert.match(await text('#protection'), /stored encrypted, as the data of the person e-7. Its class people has no retention period.$/);
  await page.fill('#name', './Staff/e-7/');
  assert.match(await text('#protection'), /in clear text. Its class main .*narrowly misses the encrypted folder staff\//);
  await upload('misfiled');
  assert.match(await text('#problem'), /would be stored in clear text, because it narrowly misses/);
  await visit('upload?vault=main&prefix=reports/');
  await page.fill('#reason', 'geprüft');
  await upload('first');
  assert.match(await text('#done .good'), /reports\/Prüfung 1.txt is stored.*exactly your file/);
  await accessible(kit, 'upload');
  await upload('second');
  assert.match(await text('#problem'), /was not stored, because this name exists/);
  assert.equal(remote('get "reports/Prüfung 1.txt"'), 'first');
  await page.check('#replace');
  await page.click('summary:has-text("Retention class")');
  await page.fill('#class', 'people');
  await page.fill('#person', 'c-9');
  await upload('second');
  assert.match(await text('#done .good'), /exactly your file/);
  assert.match(remote('history "reports/Prüfung 1.txt"'), /geprüft/);

  await visit(`upload?vault=main&key=${encodeURIComponent('reports/Prüfung 1.txt')}`);
  await upload('without its person');
  assert.match(await text('#done .good'), /exactly your file/);
  assert.equal(remote('retention show "reports/Prüfung 1.txt"').match(/^subject +pseudonym/gm).length, 2);

  await page.route('**/values/main?*', (route) => route.continue(route.request().method() === 'PUT' ? { postData: 'forge' } : {}));
  await page.check('#replace');
  await upload('third');
  await red('other bytes than the file');
  await page.unrouteAll();

  sh('graven sync office office-mirror');
  await login(await serve('office-mirror'), vkey, token);
  await visit('upload?vault=main');
  await upload('to a mirror');
  assert.match(await text('#problem'), /read-only: the vault is a mirror/);

  await login(server, vkey, scanner);
  await visit('upload?vault=main');
  await upload('scan');
  assert.match(await text('#done .doubt'), /scans\/Prüfung 1.txt is stored.*unverified/);
});

story('an auditor sees who has access and what expires, and is offered no change', async (kit) => {
  const { page, text, login, visit } = kit;
  await login(server, vkey, auditor);
  await visit('access?vault=main');
  assert.deepEqual(await page.locator('#grants td:first-child').allTextContents(), ['audrey', 'carol', 'olga', 'rita', 'sam']);
  assert.match(await text('#grants'), /audreyauditthe whole vault.*soonaccess token.*samappendnames that begin with scans\//);
  await accessible(kit, 'access');
  await visit('expiry?vault=main');
  assert.match(await text('#soon tbody'), /^invoices\/invoices10/);
  assert.match(await text('#ended tbody'), /^drafts\/brief10/);
  assert.deepEqual(await page.locator('#soon-documents a, #ended-documents a').allTextContents(), ['invoices/17.txt', 'drafts/old.txt']);
  await accessible(kit, 'expiry');
  await visit('expiry?vault=main&days=5');
  assert.equal(await text('#soon'), 'None.');
  for (const name of ['holds', 'erase', 'upload', 'approvals']) {
    await visit(`${name}?vault=main`);
    assert.equal(await page.locator('main form:visible, td button').filter({ hasNotText: /^Download zip$/ }).count(), 0);
  }
  await login(server, vkey, reader);
  await visit('access?vault=main');
  assert.match(await text('#grants'), /requires the audit or admin role/);
});

story('a tenant\'s console signs in with a secret that only the supervisor can read', async (kit) => {
  const { page, idle, sees } = kit;
  sh(`mkdir offices; graven init --store offices/acme; graven --store offices/acme grant olga --role audit --oidc "${issuer} olga"`);
  const gateway = await start('serve', '--tenants', 'offices', '--listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s', '--oidc-issuer', issuer, '--oidc-audience', 'graven', '--oidc-client-secret-file', 'client-secret');
  sh(`curl -sf -m 60 --retry 60 --retry-delay 1 --retry-all-errors ${gateway.url}/t/acme/readyz`); // the worker starts after the address is printed
  await page.goto(`${gateway.url.replace('127.0.0.1', 'localhost')}/t/acme/console/login?next=access%3Fvault%3Dmain`);
  await idle();
  await page.click('#provider');
  await page.getByRole('link', { name: 'olga' }).click();
  await sees('#you', 'olga');
  await gateway.stop();
});

story('a page of another site can neither write nor sign in', async ({ page }) => {
  await page.goto(`${issuer}/keys`);
  for (const path of ['/graven.v1.RetentionService/PlaceHold', '/sql/main', '/console/signin']) {
    const [answer] = await Promise.all([page.waitForResponse(url + path), page.evaluate((action) => {
      const frame = Object.assign(document.createElement('iframe'), { name: action });
      const form = Object.assign(document.createElement('form'), { method: 'POST', action, target: action, enctype: 'text/plain' });
      document.body.append(frame, form);
      form.submit();
    }, url + path)]);
    assert.equal(answer.status(), 403, path);
  }
});
