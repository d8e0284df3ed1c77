import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertAccessible, assertUsableAt } from './accessible.js';
import { edited, pdf, screenshots, serve, sh, start, story, tamperWith, token } from './kit.js';

const measured = process.env.MEASURED === 'true'; // bounds on time apply in BenchmarkBrowser only
const vkey = sh('graven key | head -n 1');
writeFileSync('logs', `log ${vkey}\nquorum none\n`);
const witness = await start('witness', '--dir', 'w', '--logs', 'logs', '--name', 'witness.example/w1', '--listen', '127.0.0.1:0');
writeFileSync('policy', `log ${vkey}\nwitness w1 ${witness.vkeys[0]} ${witness.url}\nquorum w1\n`);
sh(`graven witnesses set policy; graven snapshot make; graven vault create trial --origin ledger.example/trial
  echo 'arm B' | graven --vault trial put patients/17 -; graven --vault trial policy set --reads strict
  graven sql 'CREATE TABLE t (id int PRIMARY KEY, note text)'; graven sql "INSERT INTO t VALUES (1, 'a proven row')"`);
const [auditor, doctor] = ['grant regulator --role audit', '--vault trial grant doctor --role read'].map((words) => sh(`graven ${words}`));
const server = await serve('graven-data');
const remote = `graven --server ${server.url} --vkey ${vkey}`;
sh(`curl -sf -H 'Authorization: Bearer ${doctor}' -H 'Graven-Purpose: unblinding' ${server.url}/values/trial/patients/17`);
const written = {};
for (const [i, limit] of [100, 250, 900].entries()) {
  (written.limits ??= []).push(await server.put('limits/desk-1', `{"desk":1,"id":12345678901234567890,"limit":${limit}}`, 'application/json'));
  await server.put('contracts/7.pdf', pdf(`Contract 7, draft ${i + 1}`), 'application/pdf');
  await sleep(1100); // a form knows seconds
}

const entryPages = { login: 'login', overview: 'overview', verify: 'verify', trust: 'trust' };
const contentPages = { log: 'log?vault=main', record: `record?vault=main&seq=${written.limits[1].seq}`, keys: 'keys?vault=main&prefix=orders/', key: 'key?vault=main&key=limits/desk-1' };
const reportPages = { checkpoints: 'checkpoints?vault=main', reads: 'reads?vault=trial&report=key&of=patients/17', storage: 'storage?vault=main', charts: 'charts?vault=main' };
const pages = { ...entryPages, ...contentPages, ...reportPages };
const column = async (page, table, n = 1) => (await page.locator(`${table} tbody td:nth-child(${n})`).allTextContents()).map((text) => text.replaceAll(',', ''));
const quantile = (list, q) => list.toSorted((a, b) => a - b)[Math.floor(q * (list.length - 1))];

const tamper = tamperWith(server);

story('logging in and out, by the keyboard', async ({ page, context, sees, calm, idle, press }) => {
  await page.goto(`${server.site}/console/keys?vault=main`);
  await page.waitForURL(/login/);
  await idle();
  assert.equal(await page.evaluate(() => crypto.subtle), undefined);
  await page.locator('#token:focus').waitFor();
  await page.keyboard.type('a-token-that-is-none\n');
  await sees('#problem', 'does not recognise this access token');
  await page.keyboard.press('Control+A');
  await page.keyboard.type(`${auditor}\n`);
  await page.waitForURL(/\/keys/); // the address of the login has next=keys
  await calm();
  await sees('#verdict.doubt', 'the verifier key that the server supplied on your first visit');
  for (const key of ['Tab', 'Enter', ...Array(7).fill('Tab'), 'Enter', 'Tab']) await page.keyboard.press(key); // skip the menu, and unfold the form
  await page.keyboard.type('limits/\n');
  await sees('#range', '1 of 1 document,');
  assert.deepEqual(await context.cookies(), []);
  assert.ok(!(await page.evaluate(() => JSON.stringify(localStorage))).includes(auditor));
  await press('Log out');
  await page.waitForURL(/login/);
  assert.equal(await page.evaluate(() => sessionStorage.length), 0);

  const other = sh('graven init --store namesake --origin ledger.example/main');
  for (const [path, submit] of [['login', 'Log in'], ['trust', 'Trust this key']]) {
    await page.goto(`${server.site}/console/${path}`);
    await idle();
    await page.fill('#vkey', other);
    await press(submit);
    await sees('#problem', /^Not verified.*enter the key again/);
  }
  await press('Forget');
  await sees('#logs', 'None.');
  await press('Trust this key');
  await calm();
  await sees('#logs', other);
});

/** Checks the weight, the first paint and the accessibility of some pages, also on a narrow screen. */
async function inspect({ t, page, context, login, visit, press, picture }, paths) {
  await login(server, vkey);
  await visit('trust');
  await page.fill('#vkey', witness.vkeys[0]);
  await press('Trust this key');
  const devtools = await context.newCDPSession(page);
  await devtools.send('Network.enable');
  await devtools.send('Network.setCacheDisabled', { cacheDisabled: true });
  let bytes;
  devtools.on('Network.loadingFinished', (e) => (bytes += e.encodedDataLength));
  await page.addInitScript(() => new MutationObserver(() => document.querySelector('main[aria-busy=false]') && (window.filled ??= performance.now())).observe(document, { subtree: true, attributeFilter: ['aria-busy'] }));
  for (const [name, path] of Object.entries(paths)) {
    const [paints, fills] = [[], []];
    while (paints.length < (measured ? 3 : 1)) {
      bytes = 0;
      await visit(path);
      assert.ok(bytes < 200_000, `${name}: ${bytes} bytes`);
      const painted = await page.waitForFunction(() => performance.getEntriesByName('first-contentful-paint')[0]?.startTime);
      paints.push(await painted.jsonValue());
      fills.push(await page.evaluate(() => window.filled));
    }
    t.diagnostic(`${name}: ${Math.round(bytes / 1000)} kB, painted after ${Math.round(quantile(paints, 0.5))} ms, all verified after ${Math.round(quantile(fills, 0.5))}`);
    if (measured) assert.ok(Math.min(...paints) < 300, `${name}: ${paints}`); // the least: others use this machine too
    await picture(name, ['record', 'checkpoints'].includes(name));
    for (const [colorScheme, width] of [['dark', 340], ['light', 1200]]) {
      await assertUsableAt(page, name, width, colorScheme);
      if (name === 'key' && width < 500) await picture('narrow');
    }
  }
}

story('entry pages: weight, first paint, accessibility, narrow screens', async (kit) => inspect(kit, entryPages));
story('content pages: weight, first paint, accessibility, narrow screens', async (kit) => inspect(kit, contentPages));
story('report pages: weight, first paint, accessibility, narrow screens', async (kit) => inspect(kit, reportPages));

story('what pages show as curl and as CLI runs', async ({ page, login, visit }) => {
  const odd = `it's $(touch pwned) "größer"`;
  await server.put(odd, 'v');
  await login(server, vkey);
  const lines = new Set();
  for (const path of [...Object.values(pages).filter((p) => p.includes('?')), `key?vault=main&key=${encodeURIComponent(odd)}`]) {
    await visit(path);
    await page.press('#asked summary', 'Enter'); // charts that appear would move it away under a click
    await page.locator('#calls pre').first().waitFor();
    (await page.locator('#calls pre').allTextContents()).forEach((line) => lines.add(line));
  }
  assert.ok(lines.size > 30);
  for (const line of lines) assert.notEqual(sh(`${line.replace(server.site, server.url)}; test ! -e pwned`), '', line);
});

story('browsing a large log', async ({ page, resume, visit, calm, sees }) => {
  await resume(server, vkey, auditor);
  await visit('log?vault=main');
  assert.ok((await column(page, '#records'))[0] > 100_000);
  await sees('#records', 'set the rights of an access token'); // only an admin may read the grant
  await visit('log?vault=main&to=50000&commits=1');
  await page.click('#pager >> text=Older');
  await sees('#range', '49,901 to 49,950');
  const theirs = sh(`${remote} log --from 49000 -n 1001 -o json`).split('\n').map(JSON.parse).reverse();
  await visit('log?vault=main&to=50000&kind=tx&actor=desk-3&prefix=orders/');
  assert.deepEqual(await column(page, '#records'), theirs.filter((r) => r.actor === 'desk-3').slice(0, 50).map((r) => String(r.seq)));
  await page.click('#records td a');
  await sees('#sentence', 'desk-3 added the document orders/');
  await calm();
  await page.click('#evidence > summary');
  await sees('#line', '"actor":"desk-3"');
  await calm();
  for (const tile of new Set((await page.locator('#tree text').allTextContents()).flatMap((text) => text.match(/tile\/.*/) ?? []))) {
    sh(`curl -sf -H "Authorization: Bearer $GRAVEN_TOKEN" ${server.url}/log/main/${tile}`);
  }
  await visit('log?vault=main&to=3');
  assert.equal((await column(page, '#records', 2)).at(-1), 'The vault was created with the name main');
  await visit('keys?vault=main&prefix=orders/00123');
  await page.click('text=Next');
  await sees('#entries', 'orders/0012399');
  await sees('#range', '50 of 100 documents');
  await visit('search?vault=main&name=ORDERS+0099999&actor=desk');
  assert.deepEqual(await column(page, '#hits'), ['orders/0099999']);
  await visit('storage?vault=main');
  for (const kind of ['snapshot', 'segment', 'block']) assert.notDeepEqual(await column(page, `#${kind}`), [], `no ${kind} is shown`);
  await visit('checkpoints?vault=main');
  await sees('#published tr', /ML-DSA-44\s*not checked/);
  await sees('#changes', 'witness 1');
});

story('changes made in SQL', async ({ page, resume, visit, sees, press }) => {
  const key = sh('graven init --store tables --origin ledger.example/tables');
  sh('graven --store tables sql', `CREATE TABLE orders (id int PRIMARY KEY, price numeric(8,2), note text UNIQUE);
    INSERT INTO orders VALUES (7, 1, '<b>x</b>');
    UPDATE orders SET price = 2;
    CREATE TABLE "Odd" (n numeric, t text, at timestamptz, f real, b bytea, PRIMARY KEY (n, t, at, f, b));
    INSERT INTO "Odd" VALUES (-0.05, 'größer, it''s!', '2026-01-02 03:04:05+00', -0.1, '\\x00ff');
    DROP TABLE "Odd";
    ALTER TABLE orders RENAME TO sales;
    DELETE FROM sales;
    INSERT INTO sales SELECT i, 0, i::text FROM generate_series(100, 299) i;`);
  const tables = await serve('tables');
  await resume(tables, key);
  await visit('log?vault=main&kind=tx');
  assert.deepEqual((await page.locator('#records td:nth-child(2)').allInnerTexts()).map((text) => text.replace('Someone unnamed ', '').split('\n')).reverse(), [
    ['created the table orders'],
    ['added a row to the table orders', 'INSERT orders (id=7)'],
    ['wrote a new version of a row in the table orders', 'UPDATE orders (id=7)'],
    ['created the table Odd'],
    ['added a row to the table Odd', `INSERT "Odd" (n=-0.05, t='größer, it''s!', at='2026-01-02 03:04:05+00', f=-0.1, b='\\x00ff')`],
    ['dropped the table Odd'],
    ['renamed the table orders to sales'],
    ['deleted a row from the table sales', 'DELETE sales (id=7)'],
    ['added 200 rows to the table sales', 'INSERT sales (id=100) and 199 more'],
  ]);
  await page.locator('#records tr', { hasText: 'UPDATE' }).locator('a').click();
  await sees('#sql del', '- price = 1.00');
  await sees('#sql ins', '+ price = 2.00');
  await sees('#sql', "note = '<b>x</b>'");
  assert.equal(await page.locator('#sql tbody tr').count(), 1); // without the index entry
  await press('Show all operations as stored');
  await sees('#ops', 'space 73');
  sh(`graven --server ${tables.url} --vkey ${key} put memo - --reason 'price change'`, 'text');
  await visit('log?vault=main&prefix=memo');
  await sees('#records tr', /admin added the document memo.*price change/);
  await tables.stop();
});

story('who has read what, and what a reader is told', async ({ page, login, visit, sees }) => {
  await login(server, '', doctor);
  await sees('#vaults', 'Your role cannot see damage reports');
  await sees('#vaults', 'Your role cannot see backups');
  await sees('#vaults a', /^Activity$/);
  await visit('checkpoints?vault=trial');
  await sees('#changes', 'requires the audit role');
  await page.setViewportSize({ width: 380, height: 800 });
  assert.ok(await page.locator('#published mark').evaluate((e) => e.getBoundingClientRect().right < innerWidth), '"not checked" is out of sight');
  await login(server);
  await visit('reads?vault=trial');
  await page.click('text=doctor');
  await sees('#report tr', /doctor.*patients\/17.*unblinding/);
  await sees('#unrecorded', 'reads were not recorded before');
  assert.match(sh(`curl -s -H 'Authorization: Bearer ${doctor}' -H 'Content-Type: application/json' -d @- ${server.url}/sql/trial`, '{"sql": "SELECT key::int FROM graven.keys"}'), /patients\/17/);
  await visit(pages.reads);
  await sees('#report tr', /doctor.*SELECT key::int/);
  await visit('charts?vault=main');
  await sees('#latency', 'Waiting for writes');
});

story('travelling in time', async ({ page, unfold, resume, visit, sees, press, picture }) => {
  const [first, second] = written.limits;
  await resume(server, vkey);
  await visit(pages.key);
  await sees('#value', '"limit": 900');
  assert.equal(await page.locator('#slider:visible, #version:visible').count(), 0);
  await unfold();
  await page.fill('#slider', String(first.seq));
  await sees('#value', '"limit": 100');
  await sees('#outdated', 'You are viewing the past');
  await page.press('#slider', 'ArrowLeft');
  await sees('#value', 'had not been written yet');
  await page.fill('#time', new Date(Date.parse(second.time) + 1000).toISOString().slice(0, 19).replace(/:00$/, ''));
  await press('Go');
  await sees('#value', '"id": 12345678901234567890, "limit": 250');
  await press('Show changes');
  assert.deepEqual(await page.locator('#difference :is(del, ins)').allTextContents(), ['-   "limit": 250', '+   "limit": 900']);
  await picture('key', true);
  await visit(`keys?vault=main&prefix=limits/&at=${first.seq - 1}`);
  await sees('#range', '0 of 0 documents');
  await page.press('#slider', 'End');
  await sees('#range', '1 of 1 document,');
});

story("a PDF's history, and an image", async ({ page, resume, visit, sees, press, picture }) => {
  await resume(server, vkey);
  await visit('key?vault=main&key=contracts/7.pdf');
  assert.deepEqual(await column(page, '#history'), ['3', '2', '1']);
  assert.equal(await page.locator('iframe').count(), 1);
  await press('Show', 2);
  await press('Raw');
  await sees('#value', 'draft 1');
  await press('Raw');
  const frame = await (await page.locator('iframe').elementHandle()).contentFrame();
  await frame.waitForURL(/^blob:/);
  assert.equal(await frame.evaluate(() => document.contentType), 'application/pdf');
  if (screenshots) await sleep(2000); // the viewer draws
  await picture('pdf');
  await server.put('picture', await page.screenshot({ caret: 'initial' }), 'text/html');
  await visit('key?vault=main&key=picture');
  assert.equal(await page.locator('#value img').evaluate((img) => img.decode().then(() => img.naturalWidth)), 1200);
});

story('proof files are verified offline', async ({ page, context, idle, sees, red, picture }) => {
  const drop = async (text) => {
    const dataTransfer = await page.evaluateHandle((content) => {
      const transfer = new DataTransfer();
      transfer.items.add(new File([content], 'order.proof'));
      return transfer;
    }, text);
    await page.dispatchEvent('body', 'drop', { dataTransfer });
    await idle();
  };
  const prove = (words) => `${sh(`${remote} prove ${words}`)}\n`;
  await page.goto(`${server.site}/console/verify`);
  await idle();
  await context.setOffline(true);
  const file = prove('orders/0000007 --cosigned');
  await drop(file);
  await sees('#problem', 'this browser does not know its verifier key');
  await page.fill('#vkey', vkey);
  for (const words of ['nothing', '--record 9', '--list limits/', '--count orders/', '--history limits/desk-1', '--consistency 5', '--record 2 --op 0', '--transition 2', `limits/desk-1 --at ${written.limits[0].seq}`]) {
    await drop(prove(words));
    await sees('#result .good', 'Verified');
  }
  await drop(`${sh(`curl -sfG -H "Authorization: Bearer $GRAVEN_TOKEN" --data-urlencode 'query=SELECT * FROM t' ${server.url}/sql/main/proof; echo .`).slice(0, -1)}`);
  await sees('#result td', 'a proven row');
  await drop(edited(file, '"size":11', '"size":12'));
  await red('Verification failed');
  await drop(file);
  await page.setInputFiles('#document', { name: 'order.json', mimeType: 'text/plain', buffer: Buffer.from('{"order":7}') });
  await sees('#result .good', 'The document matches the proven value');
  await picture('verify');
  await page.setInputFiles('#document', { name: 'other.json', mimeType: 'text/plain', buffer: Buffer.from('{"order":8}') });
  await red('the document does not match the proven value');
});

story('a tampered answer turns the page red', async ({ page, login, visit, red, idle }) => {
  await login(server, vkey);
  for (const [path, method, change] of [
    [pages.key, 'Prove', (said) => ({ proof: edited(said.proof, '"type":"application/json"', '"type":"text/plain"') })],
    [pages.key, 'Prove', (said, asked, ask) => (asked.subject === 'limits/desk-1' ? ask({ subject: 'orders/0000001' }) : said)],
    [pages.key, 'Get', (said, asked, ask) => ask({ at: { seq: written.limits[0].seq } })],
    [pages.keys, 'Prove', (said, asked, ask) => ask({ subject: asked.subject.replace('"limit":51', '"limit":5') })],
    [pages.record, 'Prove', () => ({})],
    [pages.log, 'ListRecords', (said) => ({ ...said, records: said.records.map((line) => line.replace('"actor":"admin"', '"actor":"other"')) })],
    [pages.log, 'ListRecords', (said) => ({ ...said, records: said.records.toSpliced(3, 1) })],
    [pages.log, 'ListRecords', (said, asked, ask) => ask({ from: 7 })],
  ]) {
    await tamper(page, method, change);
    await visit(path, idle);
    await red('Verification failed');
    assert.equal(await page.locator('#content').isVisible(), false);
    await page.unrouteAll();
  }
  await visit(pages.key); // what nobody has signed is not held against the log
});

story('a server that is rolled back, forked or exchanged turns it red; a new key does not', async ({ page, login, visit, red, idle, sees, press, picture }) => {
  const key = sh('graven init --store small --origin ledger.example/small');
  sh('cp -a small yesterday; cp -a small forked; graven init --store exchanged; for i in 1 2 3; do echo other | graven --store forked put k -; done');
  let small = await serve('small');
  const become = async (store) => {
    await small.stop();
    small = await serve(store, small.port);
  };
  await small.put('k', 'pay 100');
  await login(small, key);
  for (const [store, why] of [['yesterday', 'shows fewer records than this log signed'], ['forked', 'two histories']]) {
    await visit('log?vault=main');
    await become(store);
    await red(why); // while one looks on
    await become('small');
    await visit('overview', () => red(why)); // and it stays so
    await visit('keys?vault=main', () => red(why));
    if (store === 'forked') {
      await picture('red');
      for (const name of ['log.vkey', 'known.checkpoint', 'shown.proof']) await (await Promise.all([page.waitForEvent('download'), press(`Save ${name}`)]))[0].saveAs(name);
      assert.match(sh('graven verify shown.proof --vkey @log.vkey --old known.checkpoint 2>&1 || true'), /two histories/);
    }
    await visit('trust');
    await press('Forget');
    await login(small, key);
  }
  sh(`graven --server ${small.url} --vkey ${key} key rotate`);
  await visit('key?vault=main&key=k');
  await sees('#verdict.good', 'using the verifier key that you entered');
  await login(small, key); // with the old one, as he always does
  await become('exchanged');
  await visit('log?vault=main', idle);
  await red('Verification failed');
  await small.stop();
});

story('an honest server: its key changes between two answers', async ({ page, login, visit, idle, text, sees }) => {
  const key = sh('graven init --store turning --origin ledger.example/turning');
  const turning = await serve('turning');
  const rotate = () => sh(`graven --server ${turning.url} --vkey ${key} key rotate`);
  await login(turning, key);
  await visit('trust');
  await turning.put('k', 'pay 100');
  sh(`graven --server ${turning.url} --vkey ${key} prove k --out replaced.proof`);
  let rotations = 0;
  await page.route('**/ProveConsistency', (route) => {
    if (rotations++ === 0) rotate();
    return route.continue();
  });
  await visit('key?vault=main&key=k');
  assert.ok(rotations > 0);
  await visit('verify'); // whoever has the replaced key could have signed this
  await page.setInputFiles('#file', 'replaced.proof');
  await sees('#problem', 'not signed with a verifier key that you trust');
  await page.fill('#vkey', key);
  await page.keyboard.press('Enter');
  await sees('#result > p.doubt', 'knows the log by another key');
  assert.equal(await page.locator('#result .good').count(), 0);
  rotate();
  await visit('trust');
  await page.fill('#vkey', sh('graven --store turning key').split('\n')[0]);
  await page.keyboard.press('Enter');
  await sees('#problem', 'If the key was rotated');
  for (const [fail, why] of [[(route) => route.abort(), 'is not responding'], [(route) => route.fulfill({ status: 502 }), '502']]) {
    await page.route('**/handover', fail);
    await visit('key?vault=main&key=k', idle);
    assert.equal(await text('#alarm') + await text('#value'), '');
    await sees('#problem', why);
    await page.unrouteAll();
  }
  await visit('key?vault=main&key=k');
  await turning.stop();
});

story('an honest server: it is written to while a key is shown', async ({ page, resume, visit, idle, text, press }) => {
  const first = await server.put('moving', 'first');
  await resume(server, vkey);
  await visit(`key?vault=main&key=moving&at=${first.seq - 1}`);
  await server.put('moving', 'second');
  await page.press('#slider', 'End');
  await idle();
  assert.deepEqual([await text('#moment'), await text('#value pre')], ['now', 'second']);
  const then = Math.floor(Date.parse((await server.put('moving', 'third')).time) / 1000 + 1) * 1000;
  while (Date.now() <= then) await sleep(50); // a form knows seconds
  await server.put('moving', 'fourth');
  await page.fill('#time', new Date(then).toISOString().slice(0, 19).replace(/:00$/, ''));
  await press('Go');
  assert.equal(await text('#value pre'), 'third');
});

story('an honest server: it is away for a moment', async ({ page, unfold, context, resume, visit, idle, text, press }) => {
  for (let i = 0; i < 53; i++) await server.put('often', String(i));
  await resume(server, vkey);
  await visit('key?vault=main&key=often');
  await unfold();
  const position = await page.inputValue('#slider');
  for (let shown = 10; shown < 40; shown += 10) await press('More'); // the next rows need a second page of 50 versions
  await context.setOffline(true);
  await press('More');
  await page.fill('#slider', '5');
  await idle();
  assert.deepEqual([await page.inputValue('#slider'), /is incomplete/.test(await text('#history')), await text('#alarm')], [position, true, '']);
});

story('an honest server: looking at a read ledger does not fill it', async ({ page, login, visit }) => {
  await login(server);
  assert.equal(await page.locator('.card:has-text("records what you read"):not(:has(.tiles))').count(), 1);
  await visit('log?vault=trial.reads');
  assert.equal(await page.getAttribute('#pause', 'aria-pressed'), 'true');
});

story('misleading: true proofs of another vault, of too little, of another question', async ({ page, login, visit, idle, sees, press, text }) => {
  await tamper(page, 'ListVaults', ({ vaults }) => ({ vaults: [{ ...vaults[0], name: 'x'.repeat(50_000) }, vaults.find((v) => v.name === 'trial')] }));
  await login(server, vkey);
  await sees('.doubt', 'You entered no verifier key for this log');
  assert.ok(await page.evaluate(() => JSON.stringify(localStorage).length < 50_000));
  await tamper(page, 'ListVaults', ({ vaults }) => ({ vaults: [{ ...vaults[0], name: 'main.reads' }] }));
  await tamper(page, 'Prove', (said, asked, ask) => ask({ vault: 'main' }));
  await visit('reads?vault=main');
  await sees('#verdict.doubt', 'belongs to the vault main, not to main.reads');
  await page.unrouteAll();

  await visit('keys?vault=main&prefix=orders/%0A');
  await sees('.problem', 'orders/U+000A');
  await visit('keys?vault=main&prefix=orders/&from=p');
  await sees('#range', 'omitted, starting at p.');
  await visit('key?vault=main&key=limits/desk-1%20');
  await sees('#subject', 'desk-1U+0020');
  await visit(`key?vault=main&key=${'a%01'.repeat(500)}`);
  assert.equal(await page.locator('#subject mark').count(), 9);
  await visit(`key?vault=main&key=${encodeURIComponent("\\';id;#")}`);
  await page.click('#asked summary');
  await sees('#calls', String.raw`prove ''\\''\'';id;#'`);
  assert.match(sh((await text('#calls pre:has-text("curl"):has-text(";id;")')).replace(server.site, server.url)), /absent/);
  await visit('trust');
  await page.fill('#vkey', `x${witness.vkeys[0]}`);
  await press('Trust this key');
  await sees('#problem', 'Copy the key again');

  await visit('verify');
  for (const words of ['--list limits/', '--count limits/', '--history limits/desk-1']) {
    writeFileSync(`${words[2]}.proof`, `${sh(`${remote} prove ${words} --at 5`)}\n`);
    await page.setInputFiles('#file', `${words[2]}.proof`);
    await idle();
    assert.match(await text('#result .good'), /record 5/);
  }
  const dataTransfer = await page.evaluateHandle(() => new DataTransfer());
  await dataTransfer.evaluate((transfer) => ['a', 'b'].forEach((name) => transfer.items.add(new File([], name))));
  await page.dispatchEvent('body', 'drop', { dataTransfer });
  await sees('#problem', 'one at a time');
});

story('misleading: an alarm holds in every tab and on every page', async ({ page, context, login, visit, idle, sees, red }) => {
  sh('graven init --store one --origin ledger.example/twin; graven --store one key rotate; graven --store one key rotate; cp -a one two');
  sh('for s in one two; do echo $s | graven --store $s put k -; graven --store $s prove k > $s.proof; done');
  const key = sh('graven --store one key');
  const one = await serve('one');
  await login(one, key.split('\n')[0]);
  await visit('checkpoints?vault=main');
  await page.route('**/ListRecords', (route) => route.continue({ postData: { ...route.request().postDataJSON(), limit: 1 } }));
  await visit('checkpoints?vault=main', () => red('omitted authority document 1'));
  await page.unrouteAll();

  await visit('key?vault=main&key=k');
  await sees('#verdict.good', 'Verified');
  const tab = await context.newPage();
  await tab.goto(`${one.site}/console/verify`);
  await tab.setInputFiles('#file', 'two.proof');
  await red('two histories');
  await tab.close();
  await visit('verify');
  await page.setInputFiles('#file', 'one.proof');
  await red('Save shown.checkpoint');
  await page.route('**/ListVaults', (route) => route.fulfill({ status: 401, json: { code: 'unauthenticated' } }));
  await visit('overview', idle);
  await red('two histories');
  await one.stop();
});

story('hostile keys, values and names are shown harmlessly', async ({ page, resume, visit, idle, sees, press, text, picture }) => {
  const script = '<script>alert(1)</script><img src=x onerror=alert(2)>';
  const key = `invoice\u202efdp.exe\u0000\u001b[2J\nשלום${script}`;
  const harmless = async () => {
    assert.equal(await page.locator('main :is(script, img, iframe)').count(), 0);
    assert.doesNotMatch(await text('main'), /[\u202e\u0000\u001b]/);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  };
  await resume(server, vkey);
  const { seq } = await server.put(key, `<svg xmlns="http://www.w3.org/2000/svg">${script}\u202e</svg>`, 'image/svg+xml');
  for (const path of ['log?vault=main', `record?vault=main&seq=${seq}`, 'keys?vault=main&prefix=invoice']) {
    await visit(path);
    await sees('#content a', path.startsWith('log') ? String.raw`invoice\u{202e}fdp.exe\u{0}\u{1b}` : 'invoiceU+202Efdp.exeU+0000U+001B');
    await harmless();
  }
  await page.click('#entries a');
  await sees('#value pre', script);
  await idle();
  assert.deepEqual(await page.locator('#value button').allTextContents(), ['Save']);
  await harmless();
  await picture('hostile');
  sh(`${remote} put b64:/wA= -; echo dots | ${remote} put .. -`);
  await visit('key?vault=main&key=b64:/wA=');
  await visit('key?vault=main&key=..');
  await sees('#value', 'dots');

  await server.put('large', script.padEnd(100, '\u001b').repeat(100_000));
  await visit('key?vault=main&key=large');
  await press('Fetch and verify 10 MB');
  await sees('#value', 'All 10 MB were verified');
  await harmless();

  await tamper(page, 'ListVaults', ({ vaults }) => ({ vaults: [{ ...vaults[0], name: key }, { name: `"'>${script}`, notWritable: key }, ...vaults] }));
  await visit('overview', idle);
  await sees('h2', script);
  await harmless();
  await page.click('h2 a');
  await sees('body', 'invalid vault name');
  assert.equal(await page.evaluate(() => document.contentType), 'text/plain');
});

story('the log stays smooth while 1,000 records a second arrive', async ({ t, page, resume, visit, sees, calm, picture }) => {
  await resume(server, vkey);
  await visit('log?vault=main');
  const [began, first] = [performance.now(), Number((await server.put('live/first', 'v')).size)];
  await sees('#records', 'live/first');
  let [size, underWay] = [first, 0];
  const writes = [];
  const write = async () => {
    underWay++;
    const receipt = await server.put(`live/${writes.length}`, 'v');
    size = Math.max(size, Number(receipt.size));
    underWay--;
  };
  const pace = setInterval(() => { // by the clock: a few writers who wait for their answers would measure the disk
    while (underWay < 600 && size + underWay - first < 1.05 * (performance.now() - began)) writes.push(write());
  }, 10);
  try {
    const { frames, tops } = await page.evaluate(async () => {
      const seen = { frames: [], tops: [] };
      for (let last = performance.now(), end = last + 8000, now; last < end; last = now) {
        seen.frames.push((now = await new Promise(requestAnimationFrame)) - last);
        seen.tops.push(document.querySelector('#records td').textContent.replaceAll(',', ''));
      }
      return seen;
    });
    const [rate, behind] = [(1000 * (size - first)) / (performance.now() - began), size - tops.at(-1)];
    t.diagnostic(`${Math.round(rate)} records/s; ${Math.round(frames.length / 8)} frames/s, 99 % within ${Math.round(quantile(frames, 0.99))} ms; ${new Set(tops).size} tables in 8 s, the last ${behind} records behind`);
    const least = process.env.GRAVEN_DEEP ? 1000 : 300; // the first wants a machine that is not shared
    assert.ok(new Set(tops).size > 1, 'the table follows the log');
    if (measured) assert.ok(rate > least && quantile(frames, 0.9) < 51 && new Set(tops).size > 7 && behind < 2000);
    await calm();
    await visit('charts?vault=main');
    await sees('#latency svg', ' ms');
    if (screenshots) await sleep(4000); // the curves grow
    await picture('charts', true);
    await visit('overview');
    await sees('#vaults', measured ? /\d{3}(\.\d)? records\/s/ : /[1-9]\d*(\.\d)? records\/s/);
    await picture('overview');
  } finally {
    clearInterval(pace);
    await Promise.all(writes);
  }
});

story('saved files: pasted, chosen, armored and damaged', async ({ page, idle, sees, red, press, text }) => {
  const notepad = (name, content) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(`\ufeff${content.replaceAll('\n', '\r\n')}`, 'utf16le') });
  sh('graven init --store saved --origin ledger.example/saved; echo one | graven --store saved put a');
  const [keys, plain, armored] = ['key', 'prove a', 'prove a --armor'].map((words) => sh(`graven --store saved ${words}`));
  const own = await serve('saved');
  const open = async (name) => {
    await page.goto(`${own.site}/console/${name}`);
    await idle();
  };
  await open('verify');
  await page.setInputFiles('#vkey-file', notepad('log.vkey', keys));
  await idle();
  await page.setInputFiles('#file', notepad('a.proof', plain));
  await sees('#result .good', 'Verified');
  await page.setInputFiles('#file', notepad('forged.proof', plain.replace('"size":4', '"size":5')));
  await red('Verification failed');
  await page.setInputFiles('#file', notepad('mailed.proof', plain.replace('—', '-')));
  await sees('#problem', /mailed.proof: line \d+: .*was reformatted/);
  await page.fill('#pasted', `Ada wrote:\n${armored.replace(/^/gm, '> ')}`);
  await press('Verify');
  await sees('#result .good', 'Verified');
  assert.equal(await text('#alarm'), '');
  await open('trust');
  await page.fill('#vkey', `${keys.slice(0, 50)} ${keys.slice(50)}`);
  await press('Trust this key');
  await sees('#problem', /malformed verifier key.*Copy the key again/);
  await page.setInputFiles('#vkey-file', notepad('log.vkey', keys));
  await idle();
  await press('Trust this key');
  await sees('#logs', 'entered by you');
  await open('login');
  await page.setInputFiles('#token-file', notepad('token', `${token}\n\n`));
  await idle();
  await page.fill('#vkey', `\ufeff${keys}`);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.waitForURL(/overview/);
  await idle();
  await page.goto('about:blank');
  await own.stop();
});

story('retention: holds, encrypted values and erased ones', async ({ page, login, visit, idle, sees, press, red, text, picture }) => {
  const key = sh('graven init --store keeping --origin ledger.example/keeping');
  const own = await serve('keeping');
  const secure = { site: own.url.replace('127.0.0.1', 'localhost') }; // only there does the browser offer WebCrypto
  const curl = `curl -sf -H 'Authorization: Bearer ${token}'`;
  const change = (method, message) => JSON.parse(sh(`${curl} --json @- ${own.url}/graven.v1.RetentionService/${method}`, JSON.stringify({ vault: 'main', ...message })));
  const put = (name, value, kind, subject) => sh(`${curl} -X PUT --data-binary @- -H 'Content-Type: text/plain' -H 'Graven-Class: ${kind}' -H 'Graven-Data-Subject: ${subject}' ${own.url}/values/main/${name}`, value);
  change('SetClass', { class: { name: 'trades', keep: '6y', mode: 'compliance', encrypt: true } });
  change('SetClass', { class: { name: 'people', keep: 'none', mode: 'governance', encrypt: true } });
  change('SetClass', { class: { name: 'activity', keep: '30d', deleteAfter: '1y', mode: 'governance', encrypt: true } });
  put('t/1', 'buy 100', 'trades', 'c-1');
  put('p/2', 'Ada Lovelace', 'people', 'c-2');
  const erasedLater = JSON.parse(put('p/3', 'Mary Somerville', 'people', 'c-3'));
  const hold = change('PlaceHold', { matter: 'case-17', scope: { kind: 'prefix', value: 't/' }, reason: 'a subpoena' });
  const [shred] = change('Shred', { dataSubject: 'c-2', reason: 'request 88' }).shredded;
  const reader = sh(`graven --server ${own.url} --vkey ${key} grant regulator --role audit`);
  const accessible = async (name) => {
    await picture(name, true);
    await assertAccessible(page, name);
  };

  await login(secure, key, reader);
  await visit('retention?vault=main');
  await sees('#classes tr', /trades6 yearscomplianceyes/);
  await sees('#classes tr', /activity30 days; upper limit 1 yeargovernance/);
  await sees('#holds tr', /case-17prefix "t\/"a subpoenaadmin/);
  await sees('#warnings', 'backup');
  await accessible('retention');
  const values = [];
  page.on('request', (asked) => /\/values\/|\/Get$/.test(asked.url()) && values.push(asked.url()));
  await visit('keys?vault=main&view=flat');
  assert.match((await column(page, '#entries')).join('|'), /^p\/2 erased\|p\/3\|t\/1 legal hold locked until [\d-]+$/);
  await sees('#legend .word', 'unverified');
  await visit('erase?vault=main&days=7');
  await sees('#erasures tr', /adminrequest 88/);
  assert.deepEqual([await column(page, '#erased'), values], [['p/2'], []]);
  await page.route('**/versions/**', (route) => route.fulfill({ status: 500, json: {} }));
  await visit('keys?vault=main&prefix=p/');
  assert.deepEqual(await column(page, '#entries'), ['2 status unknown', '3 status unknown']);
  await page.unrouteAll();
  await visit(`retention?vault=main&at=${hold.seq - 1}`);
  await sees('#holds', 'None.');
  await visit('key?vault=main&key=t/1');
  assert.equal(await text('#value pre'), 'buy 100');
  await sees('#kept', /Kept until its holds are released, and at least until 20.*"case-17".*compliance mode for 6 years/);
  await accessible('kept');
  await visit('log?vault=main');
  for (const words of ['placed the legal hold case-17 on the documents under t/', 'erased data by shredding', 'set the rules of the retention class trades']) await sees('#records', words);
  assert.doesNotMatch(await text('#records'), /registered an encryption key/);

  await visit(`record?vault=main&seq=${erasedLater.seq}`);
  const later = change('Shred', { dataSubject: 'c-3' }).shredded[0];
  await press('Show');
  await sees('#value', `Erased. Record ${later.seq} destroyed`);

  await page.route('**/values/**', (route) => route.fulfill({ status: 410, json: { code: 'failed_precondition', erased: { seq: Number(shred.seq) } } }));
  await visit('key?vault=main&key=t/1', idle);
  await red('the log shows no such erasure');
  await page.unrouteAll();
  await page.route('**/values/**', async (route) => route.fulfill({ response: await route.fetch({ url: route.request().url().replace('localhost', '127.0.0.1') }), body: 'buy 900' }));
  await visit('key?vault=main&key=t/1', idle);
  await red('do not give the stored value');
  await page.unrouteAll();

  await login(own, key, reader);
  await visit('key?vault=main&key=t/1');
  await sees('#value', 'requires WebCrypto');
  await visit('key?vault=main&key=p/2');
  await sees('#value', `Erased. Record ${shred.seq} destroyed the key`);
  await press('Show changes');
  await sees('#difference', 'cannot be compared');
  await page.goto('about:blank');
  await own.stop();
});

story('tenants share an origin and nothing else', async ({ page, login, visit, calm, sees, text }) => {
  // Both logs have the same name, but different keys and histories.
  const [acmeKey, betaKey] = ['acme', 'beta'].map((name) => sh(`mkdir -p tenants; graven init --store tenants/${name} --origin ledger.example/main`));
  const gateway = await start('serve', '--tenants', 'tenants', '--listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s', '--public-logs');
  const put = (tenant, key, type, value) => sh(`curl -sf --retry 60 --retry-delay 1 --retry-all-errors -X PUT -H 'Authorization: Bearer ${token}' -H 'Content-Type: ${type}' --data-binary @- ${gateway.url}/t/${tenant}/values/main/${key}`, value);
  put('acme', 'owner', 'text/plain', 'acme');
  put('beta', 'owner', 'text/plain', 'beta');
  put('beta', 'page', 'text/html', '<script>localStorage.ran = 1</script>');
  put('beta', 'script', 'text/javascript', 'localStorage.ran = 1');
  const front = createServer((asked, answer) => asked.pipe(request(gateway.url + asked.url.replace(/^\/ledger/, ''), { method: asked.method, headers: asked.headers }, (got) => got.pipe(answer.writeHead(got.statusCode, got.headers)))));
  await once(front.listen(0, '127.0.0.1').unref(), 'listening');
  const base = `http://localhost:${front.address().port}/ledger/t`;

  await login({ site: `${base}/acme` }, acmeKey);
  await visit('key?vault=main&key=owner');
  await sees('#verdict.good', 'the verifier key that you entered');
  assert.equal(await text('#value pre'), 'acme');
  await page.goto(`${base}/beta`);
  await page.waitForURL(/beta\/console\/login/); // the token of acme is not sent
  await page.goto(`${base}/beta/console/trust`);
  await sees('#logs', 'None.');
  await login({ site: `${base}/beta` }, betaKey);
  await visit('key?vault=main&key=owner');
  await sees('#verdict.good', 'the verifier key that you entered');
  await sees('header', 'beta');
  assert.equal(await text('#value pre'), 'beta');

  // A proxy that logs its users in adds the token to every request.
  front.prependListener('request', (asked) => { asked.headers.authorization = `Bearer ${token}`; });
  const download = page.waitForEvent('download');
  await page.evaluate((url) => location.assign(url), `${base}/beta/values/main/page`);
  await download;
  assert.match(await page.evaluate((url) => import(url).then(() => 'ran', String), `${base}/beta/values/main/script`), /Failed to fetch/);
  assert.equal(await page.evaluate(() => localStorage.ran), undefined);

  await page.goto(`${base}/acme/console/trust`);
  await calm();
  await sees('#logs', acmeKey);
  assert.ok(!(await text('#logs')).includes(betaKey));
  await page.goto('about:blank');
  await gateway.stop();
});

story('a new origin is followed only with its key', async ({ page, resume, visit, idle, sees }) => {
  sh('graven --store burned init --origin ledger.example/burned; graven keygen --type recovery --out burned.key >burned.pub; graven --store burned backup burned-backup --recovery-key burned.pub');
  const first = await serve('burned');
  await resume(first);
  await visit('overview');
  await first.stop();
  sh('graven --store continued restore burned-backup --recovery-key burned.key');
  const { log } = JSON.parse(sh('graven --store continued adopt --new-origin --reason "a fire" --origin ledger.example/continued -o json'));
  const second = await serve('continued', first.port);
  await visit('overview', idle);
  await sees('#vaults .problem', /^Not verified.*a fire.*A forger can say the same/);
  await visit('trust');
  await page.fill('#vkey', log);
  await page.locator('#form').evaluate((form) => form.requestSubmit());
  await sees('#logs', 'ledger.example/continued');
  await sees('#logs', 'ledger.example/burned');
  await visit('overview', () => sees('main', 'ledger.example/continued'));
  await second.stop();
});

async function startCluster() {
  const listeners = await Promise.all([0, 1, 2].map(async () => {
    const listener = createServer().listen(0, '127.0.0.1');
    await once(listener, 'listening');
    return listener;
  }));
  sh(`graven cluster new tickets --shards 1 ${listeners.map((l, i) => `--node n${i}=127.0.0.1:${l.address().port}`).join(' ')}`);
  await Promise.all(listeners.map((l) => once(l.close(), 'close')));
  const nodes = await Promise.all([0, 1, 2].map((i) => start('serve', '--store', `n${i}`, '--cluster', `tickets/n${i}`, '--listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s')));
  for (const { url } of nodes) sh(`curl -sf --retry 60 --retry-delay 1 ${url}/readyz`);
  const key = sh(`graven --server ${nodes[0].url} vault create main`);
  sh(`graven --server ${nodes[1].url} --vkey ${key} put owner -`, 'three nodes');
  return { nodes, key };
}

let cluster; // it runs until the file ends, so its stories come last

/** Uses the console of one node. Two of the three do not lead. */
async function browseNode({ login, visit, sees, text }, index) {
  const { nodes, key } = await (cluster ??= startCluster());
  await login({ site: nodes[index].url.replace('127.0.0.1', 'localhost') }, key);
  for (const name of ['overview', 'log', 'keys', 'checkpoints', 'retention', 'storage', 'charts']) await visit(`${name}?vault=main`);
  await visit('key?vault=main&key=owner');
  await sees('#verdict.good', 'the verifier key that you entered');
  assert.equal(await text('#value pre'), 'three nodes');
}

story('a cluster: the first node', async (kit) => browseNode(kit, 0));
story('a cluster: the second node', async (kit) => browseNode(kit, 1));
story('a cluster: the third node', async (kit) => browseNode(kit, 2));
