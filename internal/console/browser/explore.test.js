// Tables, folders, search and comparison.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { assertUsableAt } from './accessible.js';
import { edited, serve, sh, story, tamperWith, token } from './kit.js';

const deep = Boolean(process.env.GRAVEN_DEEP); // every page that is loaded costs half a second
const vkey = sh('graven init --store shop --origin ledger.example/shop');
const server = await serve('shop');
const secure = { site: server.url.replace('127.0.0.1', 'localhost') }; // only there does the browser offer WebCrypto
const tamper = tamperWith(server);

async function post(path, message) {
  const answer = await fetch(server.url + path, { method: 'POST', body: JSON.stringify(message), headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' } });
  const said = await answer.json();
  assert.ok(answer.ok, said.message);
  return said;
}
const call = (method, message, service = 'Ledger') => post(`/graven.v1.${service}Service/${method}`, { vault: 'main', ...message });
const base64 = (it) => Buffer.from(it).toString('base64');
const put = (key, value) => ({ put: { key64: base64(key), bytes: base64(value) } });
const commit = async (ops, more) => Number((await call('Commit', { ops, ...more })).seq);
const grant = async (roles, prefix) => (await call('CreateGrant', { grant: { actor: roles.join('-'), roles, prefix } }, 'Admin')).token;
const query = async (text, vault = 'main') => (await post(`/sql/${vault}`, { sql: text })).rows;
/** Runs statements, and returns the last record that they wrote. */
async function sql(text, vault = 'main') {
  await query(text, vault);
  return (await query("SELECT max(seq) FROM graven.log WHERE kind = 'tx'", vault))[0][0];
}
const hashOf = (bytes) => `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
const range = (length, make) => Array.from({ length }, (_, i) => make(i));
const padded = (n) => String(n).padStart(4, '0');

const created = await sql(`CREATE TABLE orders (id int PRIMARY KEY, customer text, price numeric(8,2), note text);
  INSERT INTO orders SELECT i, (ARRAY['Acme', 'Globex', 'Initech'])[i % 3 + 1], i * 1.25, NULL FROM generate_series(1, 120) i;
  CREATE TABLE accounts (id bigint PRIMARY KEY, balance int); INSERT INTO accounts SELECT i, 0 FROM generate_series(1, 1050) i;
  CREATE TABLE drafts (note text); INSERT INTO drafts VALUES ('first');
  CREATE SCHEMA sales; CREATE TABLE sales."user" (name text PRIMARY KEY); INSERT INTO sales."user" VALUES ('ada');
  CREATE VIEW totals AS SELECT customer, sum(price) FROM orders GROUP BY customer`);
const contract = Buffer.alloc(5_000_001, 'a contract '); // two pieces
await server.put('contracts/2026/acme.txt', contract);
const before = await commit([
  ...range(1050, (i) => put(`events/${padded(i)}`, '')), ...range(55, (i) => [put(`users/${padded(i)}/a`, 'a'), put(`users/${padded(i)}/b`, 'b')]).flat(),
  put('config/limit', '{"limit":250}'), put('config/old', 'obsolete'), put('config/same', 'same'), put('readme', 'hello'), put('zones/eu', 'hello'), put('zones/us', 'us'),
]);
await commit([put('config/limit', '{"limit":900}'), { delete: { key: 'config/old' } }, put('config/new', 'fresh'), put('config/same', 'same'), put('readme', 'goodbye')]);
const updated = await sql("UPDATE orders SET price = 99, note = 'rush' WHERE id = 2; UPDATE accounts SET balance = 5 WHERE id IN (7, 1040)");
await sql("DELETE FROM orders WHERE id = 3; INSERT INTO orders VALUES (121, 'Acme', 1, NULL)");
const after = await sql('DROP TABLE drafts');
const [reader, limited] = [await grant(['read']), await grant(['read', 'prove'], 'config/')];

const cells = (page, selector) => page.locator(`${selector} tbody tr`).evaluateAll((rows) => rows.map((row) => [...row.cells].map((cell) => cell.textContent)));
const column = async (page, selector, n = 0) => (await cells(page, selector)).map((row) => row[n]);

/** Follows a link, and waits for the page that it loads. */
async function follow({ page, calm }, name, within = 'main') {
  await Promise.all([page.waitForEvent('load'), page.locator(within).getByRole('link', { name, exact: true }).first().click()]);
  await calm();
}

async function run({ page, press }, text) {
  await page.fill('#sql-text', text);
  await press('Run');
}

/** Takes a picture, and checks accessibility on a narrow, dark screen. */
async function inspect({ page, picture }, name) {
  await picture(name, name === 'compare');
  await assertUsableAt(page, name, 340, 'dark');
  await page.emulateMedia({ colorScheme: 'light' });
  await page.setViewportSize({ width: 1200, height: 800 });
}

story('tables: pages of rows, the past, and the history of a row', async (kit) => {
  const { page, resume, visit, sees, press, idle, text } = kit;
  await resume(server, vkey, reader);
  await visit('tables?vault=main');
  assert.deepEqual((await cells(page, '#rows')).map((row) => row.slice(0, 2)), [['accounts', '1,050'], ['orders', '120'], ['sales.user', '1']]);
  await follow(kit, 'orders');
  const first = await cells(page, '#rows');
  assert.deepEqual(first.map((row) => row.slice(1)), await query("SELECT id::text, customer, price::text, coalesce(note, 'NULL') FROM orders ORDER BY orders.id LIMIT 50"));
  await follow(kit, 'Next');
  assert.equal((await column(page, '#rows', 1))[0], '52');
  await follow(kit, 'Previous');
  assert.deepEqual(await cells(page, '#rows'), first);

  await kit.unfold();
  await page.fill('#slider', String(created));
  await sees('#range', `as of record ${created}.`);
  assert.deepEqual((await cells(page, '#rows')).slice(0, 2).map((row) => row[0]), ['1 version', '1 version']);
  assert.match(await page.inputValue('#sql-text'), new RegExp(`AS OF SYSTEM TIME ${created} `));
  await sees('#tables', 'drafts');
  await page.fill('#position', '2026-02-30');
  await press('Go');
  await sees('#problem', 'is not a record number or a time');
  await page.fill('#position', (await text('#moment time')).slice(0, 10)); // the end of that day
  await press('Go');
  assert.ok(!(await text('#range')).includes(`as of record ${created}.`));
  await page.fill('#position', String(updated));
  await press('Go');
  await page.fill('#seek-value', '2');
  await Promise.all([page.waitForEvent('load'), page.press('#seek-value', 'Enter')]);
  await idle();
  assert.deepEqual((await cells(page, '#rows')).slice(0, 2), [['2 versions', '2', 'Initech', '99.00', 'rush'], ['1 version', '3', 'Acme', '3.75', 'NULL']]);
  await inspect(kit, 'tables');

  await follow(kit, '2 versions');
  assert.deepEqual(await column(page, '#history', 3), ['update', 'insert']);
  assert.deepEqual(await page.locator('#history tbody tr:first-child :is(del, ins)').allTextContents(), ['- price = 2.50', '+ price = 99.00', '- note = NULL', "+ note = 'rush'"]);
  await inspect(kit, 'row');
});

story('tables: a history across renames, new columns and truncation', async ({ page, resume, visit, sees }) => {
  await post('/graven.v1.AdminService/CreateVault', { name: 'changing' });
  await resume(server);
  await visit('tables?vault=changing');
  await sees('#range', 'has no tables');
  if (deep) await visit('compare?vault=changing', () => sees('#range', 'no changes'));
  await sql('CREATE SCHEMA s', 'changing'); // from version 2 of the format on, TRUNCATE gives a table a new number
  const start = await sql("CREATE TABLE a (id int PRIMARY KEY, x text); INSERT INTO a VALUES (1, 'one'), (2, 'two')", 'changing');
  for (const step of ['ALTER TABLE a ADD y int DEFAULT 7', 'ALTER TABLE a RENAME TO b', 'UPDATE b SET y = 8', 'DELETE FROM b WHERE id = 1', 'TRUNCATE b', "INSERT INTO b VALUES (1, 'again', 9)"]) await query(step, 'changing');
  await visit('row?vault=changing&table=b&id=a1');
  assert.deepEqual((await cells(page, '#history')).map((row) => row.at(-1)), [
    "+ id = 1+ x = 'again'+ y = 9", 'The table was truncated or rewritten after the following versions.', "- id = 1- x = 'one'- y = 8", "id = 1x = 'one'- y = 7+ y = 8", "+ id = 1+ x = 'one'",
  ]);
  await visit(`compare?vault=changing&from=${start}`);
  assert.deepEqual(await cells(page, '#tables'), [['b', 'renamed from a', '2', '1', '1 changed, 1 deleted']]);
});

story('a record inside a group of transactions is shown exactly', async ({ page, resume, visit, sees }) => {
  await post('/graven.v1.AdminService/CreateVault', { name: 'busy' });
  await commit(range(60, (i) => put(`k${padded(i)}`, 'old')), { vault: 'busy' });
  const change = (i) => [{ delete: { key: `k${padded(i)}`, allowAbsent: true } }, put(`k${padded(i + 20)}`, `new ${i}`), put(`k${padded(i)}x`, 'x')];
  let at;
  for (let round = 0; round < 20 && !at; round++) { // until two transactions share a commit
    const seqs = await Promise.all(range(20, (i) => commit(change(i), { vault: 'busy' })));
    at = seqs.find((seq) => seqs.includes(seq + 1));
  }
  assert.ok(at);
  const { entries } = await call('List', { vault: 'busy', at: { seq: at } });
  await resume(server);
  await visit(`keys?vault=busy&at=${at}`);
  await sees('#range', `50 of ${entries.length} documents, as of record ${at}.`);
  const shown = async () => (await cells(page, '#entries')).map((row) => [row[0], row[6]]);
  assert.deepEqual(await shown(), entries.slice(0, 50).map((e) => [e.key, e.seq]));
  await visit(`keys?vault=busy&at=${at}&before=z`);
  assert.deepEqual(await shown(), entries.slice(-50).map((e) => [e.key, e.seq]));
  await visit(`compare?vault=busy&from=${at}&to=${at + 1}`);
  const { changes = [] } = await call('Diff', { vault: 'busy', from: { seq: at }, to: { seq: at + 1 } });
  assert.deepEqual(await column(page, '#changes', 1), changes.map((c) => (c.before ?? c.after).key));

  // While others write, all parts of a page are about the same record.
  let written = 0;
  await page.route('**/Prove', async (route) => {
    if (/"(list|count):/.test(route.request().postData())) await commit([put(`late/${written++}`, '')], { vault: 'busy' });
    await route.continue();
  });
  await visit('keys?vault=busy&prefix=late/');
  await sees('#range', '0 of 0 documents');
  assert.ok(written > 1);
});

story('the SQL box: read-only unless allowed, and never verified', async (kit) => {
  const { page, resume, visit, sees, idle, text } = kit;
  await resume(server, vkey);
  await visit('tables?vault=main&table=sales.user');
  await page.click('#sql summary');
  await page.press('#sql-text', 'Control+Enter');
  await sees('#sql-result td', 'ada');
  await run(kit, `SELECT 9007199254740993 AS big, 1.10 AS exact, NULL AS nothing, '{"a": "<b>"}'::jsonb AS doc`);
  assert.deepEqual(await cells(page, '#sql-result'), [['9007199254740993', '1.10', 'NULL', '{"a":"<b>"}']]);
  await sees('#sql-result .doubt', 'Not verified by this browser');
  await page.goBack();
  await sees('#sql-result td', 'ada');
  await page.goForward();
  await sees('#sql-result td', '1.10');
  await page.click('#tables >> text=totals');
  await sees('#sql-result td', 'Globex');
  await inspect(kit, 'sql');
  await run(kit, 'SELECT nme FROM orders');
  await sees('#sql-result .problem', 'column "nme" does not exist');

  const count = () => query('SELECT count(*) FROM sales."user"');
  const insert = `INSERT INTO sales."user" VALUES ('bob')`;
  await run(kit, insert);
  await sees('#sql-result .problem', 'Statements are read-only unless');
  for (const start of ['ROLLBACK', 'COMMIT', 'SET TRANSACTION READ WRITE']) await run(kit, `${start}; ${insert}`);
  await visit(`tables?vault=main#${new URLSearchParams({ sql: `ROLLBACK; ${insert}` })}`);
  await sees('#sql-result', 'press Run');
  assert.deepEqual(await count(), [[1]]);
  await page.check('#sql-write');
  await run(kit, insert);
  await sees('#rows tr', /sales.user2/);
  assert.deepEqual([await count(), await page.isChecked('#sql-write'), new URL(page.url()).hash], [[[2]], false, '']);

  let hold;
  const held = new Promise((resolve) => (hold = resolve));
  await page.route('**/sql/main', hold, { times: 1 });
  await page.fill('#sql-text', "SELECT 'slow'");
  await page.press('#sql-text', 'Control+Enter');
  const slow = await held;
  await page.fill('#sql-text', "SELECT 'fast'");
  await page.press('#sql-text', 'Control+Enter');
  await sees('#sql-result td', 'fast');
  await slow.continue();
  await idle();
  assert.equal(await text('#sql-result td'), 'fast');

  let sent = 0;
  await page.route('**/sql/main', (route) => route.fulfill({ status: 503, body: String(++sent) }));
  await page.check('#sql-write');
  await run(kit, insert);
  await sees('#sql-result', 'may have been committed');
  assert.equal(sent, 1);
});

story('folders: breadcrumbs, paging, and few requests for many keys', async (kit) => {
  const { page, resume, visit, sees } = kit;
  await resume(server, vkey, reader);
  let lists = 0;
  page.on('request', (request) => (lists += Number(Boolean(request.postData()?.includes('"list:')))));
  await visit(`keys?vault=main&at=${after}`);
  assert.deepEqual((await cells(page, '#entries')).map((row) => [row[0], row[3]]),
    [['config/', '3 documents'], ['contracts/2026/acme.txt', '5 MB'], ['events/', '1,050 documents'], ['readme', '7 B'], ['users/', '110 documents'], ['zones/', '2 documents']]);
  assert.equal(lists, 3);
  await inspect(kit, 'folders');
  await follow(kit, 'users/');
  await sees('#range', `100 of 110 documents, as of record ${after}.`);
  await follow(kit, 'Next');
  assert.deepEqual(await column(page, '#entries'), range(5, (i) => `${padded(50 + i)}/`));
  await follow(kit, 'Previous');
  assert.deepEqual(await column(page, '#entries'), range(50, (i) => `${padded(i)}/`));
  assert.deepEqual(await page.locator('#pager a').allTextContents(), ['Next']);
  await follow(kit, '0007/');
  assert.deepEqual(await page.locator('#folders a').allTextContents(), ['All documents', 'users/', '0007/']);
});

story('search: by a file that is never uploaded, and by a hash', async (kit) => {
  const { page, resume, visit, sees, calm, press } = kit;
  await resume(server, vkey);
  await visit('search?vault=main');
  let sent = 0;
  page.on('request', (request) => (sent += request.postDataBuffer()?.length ?? 0));
  writeFileSync('contract.txt', contract);
  await Promise.all([page.waitForURL(/hash=/), page.setInputFiles('#file', 'contract.txt')]);
  await calm();
  assert.equal(await page.inputValue('[name=hash]'), hashOf(contract));
  assert.deepEqual((await cells(page, '#hits')).map((row) => row.slice(3)), [['contracts/2026/acme.txt', '5 MB', 'still the value of this key']]);
  assert.ok(sent > 0 && sent < 2000, `${sent} bytes were sent`);

  const dataTransfer = await page.evaluateHandle(() => {
    const transfer = new DataTransfer();
    transfer.items.add(new File([], 'empty'));
    return transfer;
  });
  await Promise.all([page.waitForURL(/size=0/), page.dispatchEvent('body', 'drop', { dataTransfer })]);
  await calm();
  await sees('#summary', 'more than 1,000');
  await press('More');
  assert.deepEqual(await column(page, '#hits', 3), range(20, (i) => `events/${padded(i)}`));

  await visit(`search?vault=main&hash=${hashOf('hello').slice(7).toUpperCase()}`);
  assert.deepEqual((await cells(page, '#hits')).map((row) => [row[3], row[5]]), [['readme', `now has the value of record ${before + 2}`], ['zones/eu', 'still the value of this key']]);
  await sees('#summary .word', 'unverified');
  await inspect(kit, 'search');
  await page.click('#asked summary');
  assert.match(sh((await page.locator('#calls pre', { hasText: '/Find' }).textContent()).replace(server.site, server.url)), /"key":"zones\/eu"/);
  await visit(`search?vault=main&hash=${hashOf('never stored')}`);
  await sees('#summary .doubt', 'Not verified by this browser');
  if (deep) await visit('search?vault=main&hash=abc', () => sees('#problem', 'is not a SHA-256 hash'));
});

const changedKeys = [['changed', 'config/limit', '{"limit":250}', '{"limit":900}'], ['added', 'config/new', '', 'fresh'], ['deleted', 'config/old', 'obsolete', ''], ['changed', 'readme', 'hello', 'goodbye']];
const shownChanges = async (page) => (await cells(page, '#changes')).map((row) => row.slice(0, 4));

story('compare: keys and rows, proven complete or marked', async (kit) => {
  const { page, resume, visit, sees, press } = kit;
  await resume(server, vkey, reader);
  await visit(`compare?vault=main&from=${before}&to=${after}`);
  assert.deepEqual(await shownChanges(page), changedKeys);
  await sees('#range .word', 'unverified');
  assert.deepEqual(await cells(page, '#tables'), [
    ['accounts', 'unchanged', '1,050', '1,050', 'compare the rows'], ['orders', 'unchanged', '120', '120', '1 added, 1 changed, 1 deleted'],
    ['sales.user', 'unchanged', '1', '1', 'no changes'], ['drafts', 'dropped', '1', '', '1 deleted'],
  ]);
  await inspect(kit, 'compare');
  await press('Show changes');
  await sees('#difference ins', '"limit": 900');
  await follow(kit, 'compare the rows');
  assert.deepEqual(await cells(page, '#changes'), [7, 1040].map((id) => ['changed', `id=${id}`, `id = ${id}- balance = 0+ balance = 5`]));
  await sees('#range .word', 'unverified');
  await follow(kit, 'Verify that too');
  await sees('#range', 'In all: 2 changed. ✓ Verified, and the proofs show that no change is omitted');

  for (const prefix of deep ? ['users/', 'events/'] : ['users/']) { // by the lists, and by the server's hints
    await visit(`compare?vault=main&from=1&prefix=${prefix}`);
    await follow(kit, 'Next');
    assert.equal((await column(page, '#changes', 1))[0], prefix === 'users/' ? 'users/0012/b' : 'events/0025');
  }
});

story('a grant for a prefix sees its own folders and changes', async ({ page, resume, visit, sees }) => {
  await resume(server, vkey, limited);
  await visit(`compare?vault=main&from=${before + 1}&prefix=config/`);
  assert.deepEqual(await shownChanges(page), changedKeys.slice(0, 3));
  await visit(`keys?vault=main&prefix=config/&at=${before + 1}`);
  assert.deepEqual(await column(page, '#entries'), ['limit', 'old', 'same']);
  for (const path of [`search?vault=main&hash=${hashOf('hello')}`, ...(deep ? ['tables?vault=main'] : [])]) await visit(path, () => sees('#problem', 'Your access does not include this'));
});

story('encrypted and erased rows and values', async ({ page, resume, visit, sees, press }) => {
  const vault = 'private';
  await post('/graven.v1.AdminService/CreateVault', { name: vault });
  await call('SetClass', { vault, class: { name: 'people', keep: 'none', mode: 'governance', encrypt: true } }, 'Retention');
  await query("CREATE TABLE contacts (id int PRIMARY KEY, who text, email text) WITH (class = 'people', data_subject = 'who')", vault);
  const filled = await sql("INSERT INTO contacts VALUES (1, 'c-1', 'ada@example.org'), (2, 'c-2', 'bob@example.org')", vault);
  for (const [key, value, dataSubject] of [['a', 'secret 1', 'c-1'], ['b', 'secret 2', 'c-2'], ['c', 'secret 3', 'c-1']]) await commit([put(key, value)], { vault, class: 'people', dataSubject });
  const [{ seq }] = (await call('Shred', { vault, dataSubject: 'c-2' }, 'Retention')).shredded;
  await resume(secure);
  await visit(`tables?vault=private&table=contacts&at=${filled}`);
  assert.deepEqual((await cells(page, '#rows')).map((row) => row.at(-1)), ['ada@example.org', `id=2 Erased by record ${seq}.`]);
  await visit('compare?vault=private&from=1');
  assert.deepEqual((await column(page, '#changes', 3)).map((value) => value.slice(0, 8)), ['secret 1', 'Erased. ', 'secret 3']);
  await visit(`search?vault=private&hash=${hashOf('secret 3')}&size=8`);
  await press('Compare with those of the same size');
  assert.deepEqual(await column(page, '#encrypted', 3), ['c']);
  await sees('#encrypted', /1 of the 3 encrypted values.*1 could not be compared/);
  await resume(server);
  await visit('tables?vault=private&table=contacts');
  await sees('#rows', 'requires HTTPS or localhost');
});

story('hostile keys, values, tables and columns in folders, tables, search and comparison', async (kit) => {
  const { page, resume, visit, sees, text, press } = kit;
  const vault = 'hostile';
  const script = '<img src=x onerror=alert(1)><script>alert(2)</script>';
  const name = `"'><img src=x onerror=alert(3)>\u202e/../%2e#?&at=1.x `;
  const quoted = `"${name.replaceAll('"', '""')}"`;
  const folders = ['', '..', '.', '%2F%', '#?&=+', 'javascript:alert(4)', '-b64:', '<img src=x onerror=alert(5)>', 'a\u202e\u0000\u001b\n', 'w'.repeat(1022)].map((it) => Buffer.from(`${it}/`));
  folders.push(Buffer.from([0xff, 0xfe, 0x2f]));
  folders.sort(Buffer.compare);
  await post('/graven.v1.AdminService/CreateVault', { name: vault });
  await commit(folders.flatMap((folder) => [put(folder, `${script}\u202e`), put(Buffer.concat([folder, Buffer.from('/')]), Buffer.from([0xc3, 0x28, 0]))]), { vault });
  await query(`CREATE TABLE ${quoted} (${quoted} text PRIMARY KEY, "__proto__" text)`, vault);
  await post(`/sql/${vault}`, { sql: `INSERT INTO ${quoted} VALUES ($1, $2)`, args: [`${name}\u001b`, `javascript:alert(6)${script}\u202e${'x'.repeat(50_000)}`] });
  const harmless = async () => {
    assert.equal(await page.locator('main :is(script, img, iframe)').count(), 0);
    assert.deepEqual([...await text('main')].filter((c) => '\u202e\u0000\u001b'.includes(c)), []);
    assert.deepEqual(await page.locator('main a').evaluateAll((links) => links.map((a) => a.href).filter((href) => !/^http:\/\/ledger\.example:\d+\/console\/[a-z]+\?/.test(href))), []);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  };
  await resume(server);
  await visit('keys?vault=hostile');
  await harmless();
  const links = await page.locator('#entries a').evaluateAll((all) => all.map((a) => a.getAttribute('href')));
  const prefixes = links.map((href) => new URLSearchParams(href.slice('keys'.length)).get('prefix'));
  assert.deepEqual(prefixes.map((prefix) => (prefix.startsWith('b64:') ? Buffer.from(prefix.slice(4), 'base64') : Buffer.from(prefix))), folders);
  for (const href of links.filter((_, i) => deep || /^(#|b64:\/)/.test(prefixes[i]))) {
    await visit(href);
    await sees('#range', '2 of 2 documents');
    await harmless();
  }
  await visit('compare?vault=hostile&from=1');
  await sees('#changes', script);
  await sees('#changes', 'binary: c3 28 00');
  await harmless();
  await follow(kit, '1 added');
  await harmless();
  await visit(`search?vault=hostile&hash=${hashOf(`${script}\u202e`)}`);
  await sees('#hits', 'aU+202EU+0000U+001B');
  await harmless();
  await visit('tables?vault=hostile');
  await Promise.all([page.waitForEvent('load'), page.click('#rows a')]);
  await sees('#rows td', script);
  await page.click('#sql summary');
  await press('Run'); // the suggested statement quotes the name
  await sees('#sql-result td', script);
  await harmless();
  await follow(kit, '1 version');
  await sees('#values', 'the first 32,000 of');
  await sees('#history', 'insert');
  await harmless();
});

story('a server that lies about tables, folders, matches or changes turns the page red', async ({ page, resume, visit, red, idle, sees }) => {
  const table = 'tables?vault=main&table=orders';
  const changes = `compare?vault=main&from=${before}&to=${after}`;
  const cheaper = (said) => ({ ...said, values: said.values?.map((value) => base64(Buffer.from(value, 'base64').toString().replace('"99.00"', '"19.00"'))) });
  const alarmed = async (path) => {
    await visit(path, idle);
    await red('Verification failed');
    assert.equal(await page.locator('#content').isVisible(), false);
    await page.unrouteAll();
  };
  await resume(server, vkey);
  for (const [path, method, change] of [
    [table, 'Prove', cheaper],
    [table, 'Prove', (said) => ({ ...said, proof: edited(said.proof, /^op .*\n(?=op .*\ntree)/m, '') })], // a key is left out
    [`${table}&at=${created}`, 'Prove', (said, asked, ask) => (asked.values ? ask({ subject: asked.subject.replace(/,"at":\d+/, '') }) : said)],
    ['keys?vault=main', 'Prove', (said, asked, ask) => ask({ subject: asked.subject.replace('"from":"events0"', '"from":"s"') })],
    [changes, 'Diff', (said) => ({ changes: [...said.changes, { after: { key: 'zones/us', value: hashOf('us') } }] })],
    ...(deep ? [
      ['row?vault=main&table=orders&id=a2', 'Prove', cheaper],
      [changes, 'Diff', (said) => ({ changes: [said.changes[0], ...said.changes] })],
      [changes, 'Get', (said) => ({ ...said, value: base64('forged') })],
    ] : []),
  ]) {
    await tamper(page, method, change);
    await alarmed(path);
  }
  const frame = (flag, message) => Buffer.concat([Buffer.from([flag, 0, 0, 0, JSON.stringify(message).length]), Buffer.from(JSON.stringify(message))]);
  const answer = (hits, end = frame(2, {})) => page.route('**/Find', (route) => route.fulfill({ body: Buffer.concat([...[{ summary: {} }, ...hits].map((m) => frame(0, m)), end]) }));
  const search = `search?vault=main&hash=${hashOf('hello')}`;
  for (const hit of [{ seq: before }, ...(deep ? [{ seq: before, op: 9999 }, { seq: 1e9 }] : [])]) {
    await answer([hit]);
    await alarmed(search);
  }
  await answer([], Buffer.alloc(0));
  await visit(search, () => sees('#problem', 'cut off'));

  // An omission cannot be seen in the server's list, which is therefore marked. The complete comparison does not use that list.
  await tamper(page, 'Diff', () => ({}));
  await visit(`${changes}&complete=1`);
  await sees('#range', '1 added, 2 changed, 1 deleted');
});
