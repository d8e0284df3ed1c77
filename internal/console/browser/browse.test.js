// What an auditor does without a terminal: search, browse, filter and download.
import assert from 'node:assert/strict';
import { appendFileSync, readFileSync, readdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { assertAccessible, assertUsableAt } from './accessible.js';
import { pdf, serve, sh, story, token } from './kit.js';

const vkey = sh('graven init --store browse --origin ledger.example/browse');
const graven = (words, input) => sh(`graven --store browse ${words}`, input);
const oddColumn = `x"; DROP TABLE people; --`;
graven('retention set people --encrypt');
graven('sql', `CREATE TABLE orders (id int PRIMARY KEY, customer text, price numeric(8,2), paid boolean, "${oddColumn.replace('"', '""')}" text);
  INSERT INTO orders SELECT i, (ARRAY['Acme', 'MÜLLER (Bau)', 'O''Neil\\'])[i % 3 + 1], i * 1.25 - 5, i % 2 = 0, (ARRAY['=1+1', 'a;"b"', '', NULL])[i % 4 + 1] FROM generate_series(1, 600) i;
  CREATE TABLE people (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who'); INSERT INTO people VALUES (1, 'c-1'), (2, 'c-2');`);
const ordersCSV = graven("sql -o csv 'SELECT * FROM orders ORDER BY id'");
const [ada, bob, auditor, clerk] = ['ada --role append', 'bob --role append,read', 'regulator --role audit', 'clerk --role read,prove --prefix contracts/'].map((words) => graven(`grant ${words}`));
const server = await serve('browse');
const secure = { site: server.url.replace('127.0.0.1', 'localhost') }; // only there does the browser offer WebCrypto

async function send(as, method, path, body, headers) {
  const answer = await fetch(server.url + path, { method, body, headers: { Authorization: `Bearer ${as}`, 'Content-Type': 'application/json', ...headers } });
  const said = await answer.json();
  assert.ok(answer.ok, said.message);
  return said;
}
const write = (as, key, body, type, headers) => send(as, body === undefined ? 'DELETE' : 'PUT', `/values/main/${encodeURIComponent(key)}`, body, { 'Content-Type': type, ...headers });
const contract = 'contracts/Müller Lease.pdf';
const page1 = '<script>alert(1)</script>';
const draft = await write(ada, contract, pdf('Draft'), 'application/pdf');
await write(bob, contract, pdf('Signed'), 'application/pdf', { 'Graven-Reason': 'Signed by both parties <b>today</b>' });
await write(ada, 'contracts/old.txt', 'obsolete', 'text/plain');
await write(bob, 'contracts/old.txt', undefined, 'text/plain', { 'Graven-Reason': 'Filed by mistake' });
await write(ada, 'contracts/page', page1, 'text/html');
for (const who of ['c-1', 'c-2']) await write(ada, `contracts/${who}.txt`, `about ${who}`, 'text/plain', { 'Graven-Class': 'people', 'Graven-Data-Subject': who, 'Graven-Reason': `Asked by ${who}` });
await write(ada, 'rates.csv', 'name;rate\r\n"<b>A;""1""";1,5\r\nB;', 'text/csv');
await write(ada, '=lease\u202efdp.exe', 'x', 'text/plain');
await send(bob, 'POST', '/graven.v1.LedgerService/Commit', JSON.stringify({ vault: 'main', ops: Array.from({ length: 1100 }, (_, i) => ({ put: { key: `scans/${1000 + i}.txt`, text: 'scan' } })) }));
await send(token, 'POST', '/graven.v1.RetentionService/Shred', JSON.stringify({ vault: 'main', dataSubject: 'c-2' }));
const firstDay = draft.time.slice(0, 10);

const cells = (page, selector) => page.locator(`${selector} tbody tr`).evaluateAll((rows) => rows.map((row) => [...row.cells].map((cell) => cell.textContent)));
const columns = async (page, selector, ...chosen) => (await cells(page, selector)).map((row) => chosen.map((i) => row[i]).join('|'));

/** Does something that loads a page. */
async function leave({ page, calm }, act) {
  await Promise.all([page.waitForEvent('load'), act()]);
  await calm();
}
const follow = (kit, name) => leave(kit, () => kit.page.locator('main').getByRole('link', { name, exact: true }).first().click());

async function download({ page, press, calm }, name) {
  const [file] = await Promise.all([page.waitForEvent('download'), press(name)]);
  await calm();
  return { name: file.suggestedFilename(), path: await file.path(), text: readFileSync(await file.path(), 'utf8') };
}

async function inspect({ page, picture }, name) {
  for (const [colorScheme, width] of [['dark', 340], ['light', 1200]]) {
    await assertUsableAt(page, name, width, colorScheme);
    await picture(width < 500 ? `${name}-narrow` : name);
  }
}

story('browse: find a document, see who changed it and why, and verify its package offline', async (kit) => {
  const { page, context, resume, visit, text, press, sees } = kit;
  await resume(secure, vkey, auditor);
  await visit('search?vault=main');
  await page.getByLabel('Name contains').fill('léase MULL');
  await leave(kit, () => page.keyboard.press('Enter'));
  assert.deepEqual(await columns(page, '#hits', 0, 1, 3, 5), [`${contract}|changed|bob|2 (newest)`, `${contract}|created|ada|1`]);
  assert.match(await text('#summary'), /2 matches✓ Each match below is verified.*omits no match is unverified/);
  await inspect(kit, 'search-by-name');

  await follow(kit, contract);
  assert.match(await text('#change'), /^Changed bybobWhen20\d\d-.*WhySigned by both parties <b>today<\/b>$/);
  assert.deepEqual(await columns(page, '#history', 3, 4), ['bob|Signed by both parties <b>today</b>', 'ada|']);
  const saved = await download(kit, 'Save');
  assert.deepEqual([saved.name, saved.text], ['Müller Lease.pdf', pdf('Signed')]);

  await press('Download audit package…');
  await page.fill('#package-first', firstDay);
  await page.fill('#package-last', '2001-01-01');
  await press('Download zip');
  await sees('#problem', 'is before the first day');
  await page.fill('#package-last', '2999-01-01');
  const archive = await download(kit, 'Download zip');
  assert.equal(archive.name, `Müller Lease.pdf-audit-package-from-${firstDay}-to-2999-01-01.zip`);
  await sees('#saved a[href^=verify]', 'Verify a file');
  await inspect(kit, 'who-and-why');
  sh(`python3 -m zipfile -e ${archive.path} browse-package`);
  sh(`graven verify browse-package --vkey '${vkey}'`);
  const files = readdirSync('browse-package/files', { recursive: true }).filter((name) => name.endsWith('.pdf')).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  assert.deepEqual(files.map((name) => readFileSync(`browse-package/files/${name}`, 'utf8')), [pdf('Draft'), pdf('Signed')]);
  assert.match(sh('cat browse-package/trail.csv browse-package/files/*/*.txt'), /Signed by both parties/);

  await context.setOffline(true);
  const verdict = async () => {
    await page.goto(`${pathToFileURL('browse-package')}/index.html`);
    await page.fill('#key', vkey);
    await page.setInputFiles('#folder', resolve('browse-package'));
    return page.locator('body:is([data-state=verified], [data-state=failed])').getAttribute('data-state');
  };
  assert.equal(await verdict(), 'verified');
  appendFileSync(`browse-package/files/${files[1]}`, 'x');
  assert.equal(await verdict(), 'failed');
});

story('browse: search by author and date, whole results as CSV, and a server that lies', async (kit) => {
  const { page, resume, visit, press, sees, idle, red } = kit;
  await resume(server, vkey, auditor);
  await visit(`search?vault=main&actor=BO&first=${firstDay}&versions=current`);
  await press('More');
  await sees('#summary', 'The first 50 matches');
  assert.deepEqual((await columns(page, '#hits', 0)).slice(24, 26), ['scans/1023.txt', 'scans/1024.txt']);
  const lines = (await download(kit, 'Download CSV')).text.split('\r\n');
  assert.deepEqual([lines.length, lines[0]], [1103, '\ufeffkey,change,time (UTC),author,version,record,stored bytes,type,hash,content']);
  await sees('#saved .word', 'unverified');
  await visit('search?vault=main&name=.exe');
  assert.match((await download(kit, 'Download CSV')).text, /\r\n'=lease\u202efdp\.exe,created,20\d\d-\d\d-\d\d \d\d:\d\d:\d\d,ada,1,/);
  await visit('search?vault=main&name=lease&last=2001-01-01');
  await sees('#summary .doubt', 'nothing matches');
  await visit(`search?vault=main&hash=${sh('printf obsolete | sha256sum').slice(0, 64)}`);
  assert.match((await download(kit, 'Download CSV')).text, /hash\r\ncontracts\/old\.txt,[^,]+,ada,\d+,8,sha256:\w+\r\n$/);

  for (const forged of [{ actor: 'eve' }, { key64: btoa('contracts/none') }]) {
    await page.route('**/versions/**', async (route) => {
      const said = await send(token, 'GET', '/versions/main?name=page');
      await route.fulfill({ json: { ...said, versions: [{ ...said.versions[0], ...forged }] } });
    });
    await visit('search?vault=main&name=page', idle);
    await red('contradicts the log');
  }
});

story('browse: folders with dates, authors and deleted files', async (kit) => {
  const { page, resume, visit, text, press } = kit;
  await resume(secure, vkey, auditor);
  await visit('keys?vault=main&prefix=contracts/');
  const live = ['Müller Lease.pdf|bob', 'c-1.txt|ada', 'c-2.txt erased|ada', 'page|ada'];
  assert.deepEqual(await columns(page, '#entries', 0, 2), live);
  assert.equal(await page.locator('#entries time').count(), 4);
  await leave(kit, () => page.getByLabel('Show deleted documents').click());
  assert.deepEqual(await columns(page, '#entries', 0, 2), live.toSpliced(3, 0, 'old.txt deleted|bob'));
  assert.equal(await page.locator('#entries .word').count(), 0);
  const listing = await download(kit, 'Download CSV');
  assert.deepEqual([listing.name, listing.text.split('\r\n')[4].split(',').slice(0, 2)], ['contracts.csv', ['contracts/old.txt', 'deleted']]);
  assert.deepEqual(listing.text.split('\r\n').slice(0, 5).map((line) => line.split(',').at(-1)), ['content', 'kept', 'kept', 'erased', '']);
  await inspect(kit, 'folder');
  await press('Download audit package…');
  sh(`python3 -m zipfile -e ${(await download(kit, 'Download zip')).path} browse-folder; graven verify browse-folder --vkey '${vkey}'`);
  assert.match(sh('cat browse-folder/SHA256SUMS'), /-contracts_Müller_Lease\.pdf$/m);
  assert.deepEqual([...new Set(readFileSync('browse-folder/trail.csv', 'utf8').match(/\b(contracts|scans)\//g))], ['contracts/']);

  await follow(kit, 'old.txt');
  assert.match(await text('#change'), /^Deleted bybob.*Filed by mistake$/);
  await visit('key?vault=main&key=contracts/page');
  assert.match(await text('#change'), /^Created byada.*No reason was given\.$/);
  assert.equal(await text('#value pre'), page1);
  const html = await download(kit, 'Save');
  assert.deepEqual([html.name, html.text], ['page.html', page1]);
  await visit('key?vault=main&key=rates.csv');
  assert.deepEqual(await cells(page, '#value'), [['<b>A;"1"', '1,5'], ['B', '']]);
  await visit(`key?vault=main&key=${encodeURIComponent('=lease\u202efdp.exe')}`);
  assert.equal((await download(kit, 'Save')).name, '=lease_fdp.exe');
});

story('browse: the log and the menu', async (kit) => {
  const { page, resume, visit, text, press, picture } = kit;
  await resume(secure, vkey, auditor);
  await visit('log?vault=main&prefix=contracts/c-2');
  assert.match((await columns(page, '#records', 3))[0], /^The reason was erased\. Record/);
  assert.match(await text('#range'), /^All matching writes and deletes/);
  assert.deepEqual(await page.locator('#scope a:visible').allTextContents(), ['Legal holds', 'Erasures']);
  await visit('log?vault=main');
  assert.equal(await page.isVisible('#scope'), false);
  assert.ok(!(await columns(page, '#records', 1)).includes('The vault committed the preceding records'));
  await leave(kit, () => page.getByLabel('Show bookkeeping').click());
  assert.equal((await columns(page, '#records', 1))[0], 'The vault committed the preceding records');
  await inspect(kit, 'log-commits');

  await page.setViewportSize({ width: 340, height: 700 });
  assert.equal(await page.locator('#menu').isVisible(), false);
  await press('Menu');
  await assertAccessible(page, 'menu');
  await picture('menu');
  assert.deepEqual(await page.locator('#menu a').allTextContents(), ['Overview', 'Documents', 'Tables', 'Events', 'Activity', 'Compliance', 'Verify a file', 'Technical']);
  await page.getByRole('link', { name: 'Technical' }).click();
  await page.waitForURL(/trust/);
});

story('browse: a grant for a prefix finds its own documents, and is told what is unverified', async (kit) => {
  const { page, resume, visit, text, press, sees, calm } = kit;
  await resume(secure, vkey, clerk);
  await visit('search?vault=main&name=lease');
  assert.deepEqual(await columns(page, '#hits', 0, 1, 3), [`${contract}|changed|hidden from you`, `${contract}|created|hidden from you`]);
  assert.deepEqual(await page.locator('#hits th:has(.word)').allTextContents(), ['Time unverified', 'Author unverified']);
  await sees('#summary', 'only the keys that begin with contracts/');

  await visit('keys?vault=main&deleted=1', () => page.waitForURL(/prefix=contracts/));
  await calm();
  assert.equal((await columns(page, '#entries', 0, 2))[3], 'old.txt deleted|hidden from you');
  await sees('#entries th', 'Author unverified');
  assert.equal((await download(kit, 'Download CSV')).text.split('\r\n').length, 7);
  await follow(kit, 'Müller Lease.pdf');
  assert.match(await text('#change'), /^Changed byhidden from you unverified.*unverified.*both parties <b>today<\/b> unverified$/);
  await press('Show changes');
  await sees('#difference', 'The two versions differ');
  await press('Show', 1);
  await calm();
  assert.equal((await download(kit, 'Save')).text, pdf('Draft'));
  await press('Download audit package…');
  await press('Download zip');
  await sees('#saved .problem', 'requires the role audit');
  await kit.picture('prefix-grant');
  await visit('key?vault=main&key=contracts/c-1.txt');
  assert.equal((await download(kit, 'Save')).text, 'about c-1');
  await visit('key?vault=main&key=contracts/c-2.txt');
  await sees('#value', /Erased\..*unverified/);
});

async function filter(kit, column, test, value) {
  const { page } = kit;
  await page.selectOption('#filter-column', column);
  await page.selectOption('#filter-test', test);
  if (value) await page.fill('#filter-value', value);
  await leave(kit, () => page.getByRole('button', { name: 'Add filter' }).click());
}

story('browse: tables filter and sort without SQL, and download as CSV', async (kit) => {
  const { page, resume, visit, text, sees, idle } = kit;
  await resume(secure, vkey, auditor);
  await visit('tables?vault=main&table=orders');
  const whole = await download(kit, 'Download CSV');
  assert.deepEqual([whole.name, whole.text], ['orders.csv', `\ufeff${ordersCSV}\r\n`]);
  await sees('#saved', '600 rows. ✓ This browser verified each');

  await filter(kit, 'customer', 'contains', 'müller (b');
  await follow(kit, 'price');
  await follow(kit, 'price');
  assert.match(await text('#range'), /^Rows 1 to 50 of 200 rows.*unverified/);
  assert.deepEqual((await cells(page, '#rows'))[0], ['Verify', '598', 'MÜLLER (Bau)', '742.50', 't', '']);
  await follow(kit, 'Next');
  assert.equal((await columns(page, '#rows', 1))[0], '448');
  const [head, ...rows] = ordersCSV.split('\r\n');
  // A result that is too large for the server is fetched in smaller pages.
  await page.route('**/sql/main', (route) => (/LIMIT (\d+)/.exec(route.request().postData())[1] >= 200
    ? route.fulfill({ status: 429, headers: { 'Graven-Refusal': 'result-too-large' }, json: { message: 'the result exceeds 16777216 bytes' } }) : route.continue()));
  assert.equal((await download(kit, 'Download CSV')).text, `\ufeff${[head, ...rows.filter((row) => row.includes('Bau')).reverse()].join('\r\n')}\r\n`);
  await page.unrouteAll();
  await filter(kit, oddColumn, 'is', 'a;"b"');
  await sees('#range', /^50 rows/);
  await inspect(kit, 'filter');
  await follow(kit, 'Remove');
  await filter(kit, 'customer', 'is', "O'Neil\\");
  assert.equal((await columns(page, '#rows', 1, 2))[0], "593|O'Neil\\");
  await filter(kit, 'price', 'is at least', "1' OR '1'='1");
  await sees('#rows .problem', 'invalid input syntax');
  await visit(`tables?vault=main&table=orders&filter=${encodeURIComponent('[["id","= 1 OR",""]]')}`, idle);
  await sees('#problem', 'malformed');
});

story('browse: a table with an erased row downloads as CSV and as a package', async (kit) => {
  const { page, resume, visit, press, sees } = kit;
  await resume(secure, vkey, auditor);
  await visit(`tables?vault=main&table=people&at=${draft.seq}`);
  assert.equal((await download(kit, 'Download CSV')).text, '\ufeffid,who\r\n1,c-1\r\n');
  await sees('#saved .problem', 'omits 1 row');
  await filter(kit, 'who', 'is not empty');
  await sees('#rows', '1 erased row');
  await press('Download audit package…');
  await page.fill('#package-first', '2001-01-01');
  sh(`python3 -m zipfile -e ${(await download(kit, 'Download zip')).path} browse-table; graven verify browse-table --vkey '${vkey}'`);
  assert.match(sh('cat browse-table/report.txt browse-table/files/*/*'), /selection {"tables":\["people"\],"from":"2001-01-01T.*"c-1"/s);
  await follow(kit, 'Verify');
  await sees('#values', 'c-1');
});
