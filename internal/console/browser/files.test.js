// An office's real files, and readers who are limited to a folder.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { assertUsableAt } from './accessible.js';
import { pdf, serve, sh, story } from './kit.js';

const vkey = sh('graven init --store practice --origin ledger.example/practice');
const graven = (words, input) => sh(`graven --store practice ${words}`, input);
const letter = 'Frau Müller,\r\n\r\n1.200 €\rnetto\u202e\r\n';
const western = Buffer.from('Name;Betrag\r\nM\xfcller;12,50 \x80\r\n"O\x92Neill\r\n& Sohn";3\r\n', 'latin1');
graven('put letters/offer.txt -', Buffer.from(`\ufeff${letter}`, 'utf16le'));
graven('put letters/offer.txt -', letter.replaceAll('\r\n', '\n'));
graven('put letters/fees.csv -', western);
graven('put "letters/O’Neill – Offer.docx" -', 'PK\x03\x04\0');
for (const text of ['Rent: 900', 'Rent: 950']) graven('put contracts/Müller.pdf - --reason signed', pdf(text));
graven('put "events/party/Screenshot at 9.41\u202fAM.png" -', 'cake');
graven('events add doors -', ['01', '02', '03'].map((hour) => `{"time":"2026-01-01T${hour}:00:00Z"}\n`).join(''));
graven('retention set people --encrypt');
graven('retention bind people --prefix letters/staff/ --subject-segment 3');
graven('put letters/staff/e-7/note.txt -', 'confidential');
const grant = (roles) => JSON.parse(graven(`grant ${roles.replaceAll(',', '-')}-clerk --role ${roles} --prefix letters/ -o json`)).token;
const tokens = Object.fromEntries(['read', 'read,prove', 'audit'].map((roles) => [roles, grant(roles)]));
graven('sql "CREATE TABLE orders (id int PRIMARY KEY, item text)"');
writeFileSync('orders.csv', `id,item\n${Array.from({ length: 2000 }, (_, i) => `${i},pears\n`).join('')}`);
graven('load orders orders.csv --actor ann');
const server = await serve('practice');

const documentPage = (key) => `key?vault=main&key=${encodeURIComponent(key)}`;

/** By the keyboard, because a click right after scrolling can land in the frame of a PDF. */
async function download({ page }, name) {
  const [file] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name, exact: true }).press('Enter')]);
  await file.saveAs(file.suggestedFilename());
  return file.suggestedFilename();
}

story('real files are readable, and are saved byte for byte', async (kit) => {
  const { page, resume, visit, text, press, sees } = kit;
  await resume(server);
  await visit(documentPage('letters/offer.txt'));
  await press('Show', 1);
  await sees('#value', 'UTF-16LE');
  assert.equal(await text('#value pre'), 'Frau Müller,\n\n1.200 €U+000DnettoU+202E\n');
  await press('Show changes');
  assert.match(await text('#difference'), /The text is the same.*from UTF-16LE with a byte order mark to UTF-8.*from Windows \(CR LF\) to Unix \(LF\)/);

  await visit(documentPage('letters/fees.csv'));
  assert.deepEqual(await page.locator('#value td').allTextContents(), ['M\ufffdller', '12,50 \ufffd', 'O\ufffdNeill\n& Sohn', '3']);
  assert.match(await text('#value'), /not valid UTF-8/);
  assert.deepEqual(readFileSync(await download(kit, 'Save')), western);

  await visit(documentPage('contracts/Müller.pdf'));
  await press('Show changes');
  assert.match(await text('#difference'), /The two versions differ.*Save version 1.*Save version 2/);
  assert.equal(await download(kit, 'Save version 1'), 'Müller (version 1).pdf');
  assert.equal(readFileSync('Müller (version 1).pdf', 'utf8'), pdf('Rent: 900'));
  await visit(documentPage('contracts/Müller.pdf'));
  await page.press('#package-open', 'Enter');
  const archive = await download(kit, 'Download zip');
  assert.match(sh(`python3 -m zipfile -l '${archive}'`), /contracts_Müller\.pdf/);
  await visit('verify');
  await page.setInputFiles('#file', archive);
  await sees('main', '(1 document, with its versions and notes in 4 files)');
});

story('real files are found as people type their names', async ({ page, resume, visit, idle, text }) => {
  await resume(server);
  for (const name of ["o'neill", '*.docx', '"neill - offer"']) {
    await visit(`search?vault=main&name=${encodeURIComponent(name)}`);
    assert.deepEqual(await page.locator('#hits td:first-child').allTextContents(), ['letters/O’Neill – Offer.docx']);
  }
  await visit('search?vault=main&name=%229.41+am%22');
  assert.equal(await text('#hits td'), 'events/party/Screenshot at 9.41\u202fAM.png');
  await page.route('**/versions/main?*', (route) => route.continue({ url: route.request().url().replace('patterns=true', '') })); // as an older node reads it
  await visit('search?vault=main&name=*.docx', idle);
  assert.match(await text('#problem'), /can search only for plain words/);
  assert.equal(await text('#summary'), '');
});

story('real files are counted alike, and a load reads as its rows', async (kit) => {
  const { resume, visit, sees, text } = kit;
  await resume(server);
  await visit('overview');
  assert.equal(await text('.tiles a'), 'Documents 6');
  await sees('.recent li', /^ann added 2,000 rows to the table orders \d/);
  assert.equal((await text('main')).match(/lacks a key backup|keyring have no backup/g).length, 1);
  await visit('keys?vault=main');
  await sees('#range', '6 of 6 documents, 3 of 3 batches of events');
  await sees('#entries', '1 document, 3 batches of events');
  await visit('log?vault=main');
  await sees('#records td', /^ann added 2,000 rows to the table orders$/);

  await visit('events?vault=main&stream=doors');
  assert.equal(await download(kit, 'Save the proof'), 'doors-proof.zip');
  assert.match(sh(`graven verify doors-proof.zip --vkey '${vkey}'`), /matches {4}3\n/);
  assert.equal(sh('python3 -m zipfile -e doors-proof.zip doors; ls doors'), 'doors-proof');
});

story('a new version takes its person from the folder', async ({ page, resume, visit, press, sees }) => {
  await resume(server);
  await visit('upload?vault=main&key=letters/staff/e-7/note.txt');
  await page.setInputFiles('#file', { name: 'note.txt', mimeType: 'text/plain', buffer: Buffer.from('confidential') });
  await press('Upload');
  await sees('#done', 'note.txt is stored in record');
});

story('a folder grant without proofs reads its documents as unverified', async (kit) => {
  const { page, login, visit, sees, text, press } = kit;
  await login(server, vkey, tokens.read);
  await visit('keys?vault=main', () => sees('#entries', 'letters/fees.csv'));
  assert.match(await text('#verdict.doubt'), /^Not verified.*but not this list.*add the role prove/);
  await visit(documentPage('letters/staff/e-7/note.txt'));
  assert.equal(await text('#value pre'), 'confidential');
  await visit(documentPage('letters/offer.txt'));
  await press('Show changes');
  await sees('#difference', 'The text is the same');
  assert.match(await text('#verdict.doubt'), /^Not verified.*but not this document/);
  assert.doesNotMatch(await page.locator('main').innerText(), /✓|is verified|were verified/);
  await assertUsableAt(page, 'an unproven document', 380);
});

story('a server that refuses proofs gets no green page', async ({ page, login, visit, text }) => {
  await login(server, vkey);
  await page.route('**/Prove', (route) => (route.request().postDataJSON().subject.startsWith('size:') ? route.fallback() : route.fulfill({ status: 403, json: { code: 'permission_denied' } })));
  await visit(documentPage('letters/offer.txt'));
  assert.match(await text('#verdict'), /^Not verified/);
  assert.equal(await page.locator('main .good').count(), 0);
});

async function assertNoRawErrors({ page, login, visit, idle }, roles) {
  await login(server, vkey, tokens[roles]);
  for (const path of ['key?key=contracts/x', 'keys?prefix=contracts/', 'search?actor=ann', 'tables?', 'events?stream=doors', 'log?', 'reads?', 'record?seq=2', 'approvals?', 'checkpoints?', 'storage?', 'charts?']) {
    await visit(`${path}&vault=main`, idle);
    assert.doesNotMatch(await page.locator('main').innerText(), /denied|returned an error|gives this reason|main\.reads" does not/, `${roles}: ${path}`);
  }
}

story('a folder grant to read sees no raw error', async (kit) => assertNoRawErrors(kit, 'read'));
story('a folder grant to audit sees no raw error', async (kit) => assertNoRawErrors(kit, 'audit'));

story('a folder grant with proofs sees what was verified, and no raw error', async (kit) => {
  const { visit, press, sees, text } = kit;
  await assertNoRawErrors(kit, 'read,prove');
  assert.match(await text('#problem'), /You have the roles read and prove for the folder “letters\/”. This needs access to the whole vault/);
  await visit('overview');
  await press('Show the summary');
  assert.equal(await text('.tiles'), 'Documents that you may see 4');
  await visit('compare?vault=main', () => sees('#changes', 'fees.csv'));
  assert.match(await text('#verdict.doubt'), /^✓ Verified.*Your access covers only a part of the vault/);
});

story('a new tab takes the login of an open one, until that logs out', async ({ page, context, login }) => {
  await login(server, vkey);
  const tab = await context.newPage();
  await tab.goto(`${server.site}/console/keys?vault=main`);
  await tab.locator('#verdict.good').waitFor();
  assert.doesNotMatch(JSON.stringify(await context.storageState()), /the-token/);
  await page.getByRole('button', { name: 'Log out' }).click();
  await tab.waitForURL(/login$/);
  assert.equal(await tab.evaluate(() => sessionStorage.length), 0);
});
