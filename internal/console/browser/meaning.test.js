// Uploads land where they are meant to, filters mean what a person means, and pages say what the command says.
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { dateCondition } from '../assets/lib/datefilter.js';
import { dropOn, serve, sh, story } from './kit.js';

const vkey = sh('graven init --store bureau').split('\n')[0];
const local = (words, input) => sh(`graven --store bureau ${words}`, input);
local('retention set people --encrypt');
local('retention set brief --keep 1s --encrypt');
local('retention set long --keep 30d --delete-after 1y');
local('retention set short --keep 10d');
local('events set visits --class people --subject-field user');
local('events add visits -', '{"time":"2026-01-01T00:00:00Z","user":"ann"}');
for (const [key, flags] of [['letters/1', '--class people --data-subject ann'], ['drafts/a', '--class brief'], ['drafts/b', '--class brief'], ['due/a', '--class long'], ['due/b', '--class short'],
  ['contracts/lease', '--actor tom'], ['contracts-old/lease', '--actor tomas'], ['secret-merger/plan', ''], ['/odd//name ', '']]) local(`put '${key}' - ${flags}`, 'one\ntwo\n');
local('retention bind people --prefix clients/ --subject-segment 2');
local('hold place neighbour --key drafts/b --reason dispute');
local('hold place other --key contracts/lease --reason dispute');
local('sql', `CREATE TABLE shifts (id int PRIMARY KEY, at timestamptz, day date);
  INSERT INTO shifts VALUES (1, '2027-01-01 23:59:59.5+00', '2027-01-02'), (2, '2027-01-02 00:00+00', '2027-02-01'), (3, '2027-01-02 23:59:59.5+00', NULL), (4, '2027-01-03 00:00+00', NULL), (5, NULL, NULL);
  CREATE TABLE bills (id int PRIMARY KEY, paid boolean); INSERT INTO bills VALUES (1, true), (2, false)`);
local('prove contracts/lease --out lease.proof');
const amended = JSON.parse(local('put contracts/amendment - -o json', 'more')).seq;
const limited = local('grant lena --role read,prove --prefix contracts/');
sh('graven keygen --type recovery --out bureau-recovery.key > bureau-recovery.pub');
local('keyring backup bureau-keys --recovery-key bureau-recovery.pub');
local('vault create watched');
local('put memo - --vault watched', 'a memo');
local('policy set --reads strict --vault watched');
const server = await serve('bureau');
const site = { site: server.url };
const remote = (words) => sh(`graven --server ${server.url} --vkey '${vkey}' ${words}`);

const file = (name) => ({ name, mimeType: 'text/plain', buffer: Buffer.from(`the text of ${name}`) });
const cells = (page, within) => page.locator(`${within} td:first-child`).allInnerTexts();
const submit = async ({ page, idle }, selector) => {
  await Promise.all([page.waitForEvent('load'), page.press(selector, 'Enter')]);
  await idle();
};

story('uploads stay in their folder, and take nothing over from the previous one', async ({ page, resume, visit, press, text, calm }) => {
  await resume(site, vkey);
  await visit('upload?vault=main');
  await page.fill('#name', 'inbox/');
  for (const name of ['a.txt', 'b.txt', 'c.txt']) {
    await page.setInputFiles('#file', file(name));
    if (name === 'b.txt') await page.fill('#name', 'inbox/renamed.txt');
    await press('Upload');
    await calm();
  }
  assert.deepEqual(remote('list inbox/').match(/inbox\/\S+/g), ['inbox/a.txt', 'inbox/c.txt', 'inbox/renamed.txt']);
  await page.setInputFiles('#file', file('d.txt'));
  for (const [name, why] of [['inbox/d.txt ', /a space/], ['inbox//d.txt', /two slashes/], ['/inbox/d.txt', /begins with a slash/], ['inbox\\d.txt', /backslash/]]) {
    await page.fill('#name', name);
    await press('Upload');
    assert.match(await text('#problem'), why);
  }
  await visit(`upload?vault=main&key=${encodeURIComponent('/odd//name ')}`);
  await page.setInputFiles('#file', file('new.txt'));
  await press('Upload');
  assert.equal(remote("get '/odd//name '"), 'the text of new.txt');
  await page.setInputFiles('#file', file('unrelated.txt'));
  assert.deepEqual([await page.inputValue('#name'), await page.isChecked('#replace'), await text('#done')], ['/odd//unrelated.txt', false, '']);
});

story('a folder without its slash is a folder, and a file is no person', async ({ page, resume, visit, press, text, calm }) => {
  await resume(site, vkey);
  await visit('upload?vault=main');
  for (const [before, name, after, key] of [['clients/c-5', 'a.txt', '', 'clients/c-5/a.txt'], ['', 'b.txt', 'clients/j.smith', 'clients/j.smith/b.txt'],
    ['clients/c-6', 'README', '', 'clients/c-6/README'], ['clients/c-7/final.TXT', 'c.txt', '', 'clients/c-7/final.TXT']]) {
    await page.fill('#name', before);
    await page.setInputFiles('#file', file(name));
    if (after) await page.fill('#name', after);
    assert.ok((await text('#protection')).includes(`of the person ${key.split('/')[1]}.`), await text('#protection'));
    await press('Upload');
    await calm();
    assert.deepEqual([remote(`get ${key}`), await page.inputValue('#name')], [`the text of ${name}`, key.replace(/[^/]*$/, '')]);
  }
  await page.fill('#name', 'clients');
  await page.setInputFiles('#file', file('d.txt'));
  await press('Upload');
  assert.match(await text('#problem'), /subfolder for each person, and "clients\/d.txt" is in none/);
});

story('a release shows what becomes due, and ends only the hold that the page shows', async ({ page, resume, visit, press, text, idle }) => {
  const choose = async () => {
    await page.locator('tr', { hasText: /twice.*drafts\/a/ }).getByRole('button', { name: 'Release' }).click();
    await idle();
    await page.fill('#release-reason', 'settled');
  };
  for (const key of ['drafts/a', 'due/a']) remote(`hold place twice --key ${key} --reason dispute`);
  await resume(site, vkey);
  await visit('holds?vault=main');
  await choose();
  assert.match(await text('#releasing'), /at once.*drafts\//);
  for (const [change, refusal] of [['release', /already released this hold/], ['place', /placed this hold again/]]) {
    remote(`hold ${change} twice --key drafts/a --reason appeal`);
    await press('Release the hold');
    assert.match(await text('#problem'), refusal);
  }
  assert.match(remote('hold list'), /twice.*drafts\/a/);
  await visit('holds?vault=main');
  await choose();
  await press('Release the hold');
  assert.match(await text('#done'), /twice on key "drafts\/a" is released.*The matter twice still has other holds/);
  remote('hold release twice --reason settled');
});

story('several files are dropped, show progress, and resume after a refusal', async ({ page, resume, visit, press, text, sees, idle }) => {
  await resume(site, vkey);
  await server.put('scans/2.txt', 'is there already');
  mkdirSync('scanned');
  const paths = ['1.txt', '2.txt', '3.txt'].map((name) => resolve('scanned', name));
  for (const path of paths) writeFileSync(path, path);
  await visit('upload?vault=main');
  await page.fill('#name', 'scans');
  await dropOn(page, ...paths);
  await sees('#names', 'scans/1.txtscans/2.txtscans/3.txt');
  const held = new Promise((hold) => page.route('**/values/main?*', hold, { times: 1 }));
  await page.getByRole('button', { name: 'Upload' }).click();
  await sees('#progress:has(progress)', 'Uploading 1 of 3');
  await (await held).continue();
  await idle();
  assert.match(await text('#problem') + await text('#done'), /scans\/2.txt was not stored.*scans\/1.txt is stored.*still in the form/);
  await page.check('#replace');
  await press('Upload');
  assert.deepEqual(await page.locator('#done .good > a').allInnerTexts(), ['scans/2.txt', 'scans/3.txt']);
  assert.match(remote('history scans/1.txt -o json'), /^[^\n]*$/);
});

story('a date means its whole day, and an ambiguous one is refused', async ({ page, resume, visit, text }) => {
  await resume(site, vkey);
  const filtered = (...condition) => visit(`tables?vault=main&table=shifts&filter=${encodeURIComponent(JSON.stringify([condition]))}`);
  await filtered('at', 'is', '2027-01-02');
  assert.deepEqual(await page.locator('#rows td:nth-child(2)').allInnerTexts(), ['2', '3']);
  const others = [['IS DISTINCT FROM', '2027-01-02', '145'], ['<=', '2027-01-02', '123'], ['>', '2027-01-02', '4'], ['>=', '2027-01-02', '234'], ['<', '2027-01-02', '1'],
    ['=', '2027-01-03 00:59+01', '3'], ['<=', '2027-01-02 00:00', '12'], ['<=', '9999-12-31', '1234']];
  const selects = others.map(([operator, value]) => `(SELECT string_agg(id::text, '' ORDER BY id)::int FROM shifts WHERE ${dateCondition('at', 'timestamp with time zone', operator, value)})`);
  assert.equal(remote(`sql -o csv "SELECT ${selects}"`).split(/\s+/).at(-1), others.map(([, , ids]) => ids).join());
  for (const test of ['is', 'contains']) {
    await filtered('day', test, '01/02/2027');
    assert.match(await text('#rows'), /not a date that has only one meaning/);
  }
});

story('a name, a folder and a condition mean what was meant', async (kit) => {
  const { page, resume, visit, text, idle } = kit;
  await resume(site, vkey);
  await visit('log?vault=main');
  await page.fill('[name=actor]', 'Tom ');
  await submit(kit, '[name=actor]');
  assert.deepEqual(await page.locator('#records .sentence').allInnerTexts(), ['tom added the document contracts/lease']);
  await visit('search?vault=main&name=lease&prefix=contracts');
  assert.match((await cells(page, '#hits')).join('|'), /^contracts\/lease[^|]*$/);
  await page.fill('[name=prefix]', 'Contracts');
  await submit(kit, '[name=prefix]');
  assert.match(await text('#problem'), /no folder "Contracts\/"/);
  await visit('events?vault=main&stream=visits&where=user%3D%22ann%22', idle);
  assert.match(await text('#problem'), /quotation marks/);

  await visit(`tables?vault=main&table=bills&filter=${encodeURIComponent('[["paid","contains","yes"]]')}`);
  assert.deepEqual(await page.locator('#rows td:nth-child(2)').allInnerTexts(), ['1']);

  await visit('key?vault=watched&key=memo');
  await visit('reads?vault=watched');
  await page.fill('[name=of]', 'memo');
  await submit(kit, '[name=of]');
  assert.equal(await page.inputValue('[name=report]'), 'key');
  assert.match(await text('#report'), /admin.*memo/);
  await visit('reads?vault=watched&report=actor&of=admin');
  while (!/a checkpoint of the log|record \d/.test(await text('#report'))) await kit.press('More');
  assert.doesNotMatch(await text('#report'), /Prove|"vault"/);
});

story('a reader of one folder sees the record that was asked for, and no other folder', async ({ page, resume, visit, text }) => {
  await resume(site, vkey, limited);
  await visit(`keys?vault=main&prefix=contracts/&at=${amended}`);
  assert.match(await text('#range'), new RegExp(`^2 of 2 documents, as of record ${amended}\\.`));
  assert.doesNotMatch(await text('main'), /contracts-old|drafts|due\/|secret|odd\//);
  await visit('key?vault=main&key=contracts/lease');
  assert.ok(await page.locator('#tree rect').count() > 2);
  assert.doesNotMatch(await text('main'), /contracts-old|drafts|due\/|secret|odd\/|keys (from|before)/);

  // Concurrent writes share commits. Each of them replaces a first version.
  const write = (text) => Promise.all(Array.from({ length: 12 }, async (_, i) => Number((await server.put(`contracts/batch/${i}`, text)).seq)));
  await write('first');
  const seqs = (await write('second')).sort((a, b) => a - b);
  const replaced = await page.evaluate(async (moments) => {
    const [{ Snapshot }, { openVault }] = await Promise.all(['snapshot', 'vault'].map((name) => import(`/console/assets/lib/${name}.js`)));
    const [vault, prefix] = [await openVault(), new TextEncoder().encode('contracts/batch/')];
    return Promise.all(moments.map(async (at) => {
      const { entries } = await (await Snapshot.open(vault, at, prefix)).list({ prefix, limit: 50 });
      return `${entries.filter(({ n }) => n === 2).length} of ${entries.length}`;
    }));
  }, [seqs[2], seqs[9]]);
  assert.deepEqual(replaced, ['3 of 12', '10 of 12']);
});

story('an erasure says what remains, also after a reload, and lists no batch as a document', async ({ page, resume, visit, press, text }) => {
  await resume(site, vkey);
  await visit('erase?vault=main');
  await page.fill('#person', 'ann');
  await press('Preview');
  assert.match(await text('#preview'), /events of the stream visits/);
  await page.fill('#reason', 'a request');
  await page.fill('#again', 'ann');
  await press('Erase for good');
  const [download] = await Promise.all([page.waitForEvent('download'), press('Save the report')]);
  assert.match(readFileSync(await download.path(), 'utf8'), /Erased by record \d+: class people.*letters\/1.*Still to do: the keyring backup \S*bureau-keys/s);
  await visit('erase?vault=main');
  assert.match(await text('#remains'), /key backup \S*bureau-keys.*may have the keys/);
  assert.deepEqual(await cells(page, '#erased'), ['letters/1']);
  assert.match(await text('#erased'), /events of these streams: visits/);
});

story('expiry, holds and a document give their reasons and limits', async (kit) => {
  const { page, resume, visit, text, press, calm, sees } = kit;
  await resume(site, vkey);
  await visit('expiry?vault=main');
  assert.deepEqual(await cells(page, '#soon-documents'), ['due/b', 'due/a']);
  assert.match(await text('#blocked'), /keep its neighbours.*brief.*"neighbour"/);
  await visit('holds?vault=main');
  await Promise.all([page.waitForEvent('load'), page.getByRole('link', { name: 'neighbour' }).click()]);
  await calm();
  assert.match((await cells(page, '#hits')).join('|'), /^drafts\/b[^|]*$/);
  await page.focus('#csv');
  await Promise.all([page.waitForEvent('download'), page.keyboard.press('Enter')]);
  await calm();
  assert.equal(await page.evaluate(() => document.activeElement.id), 'csv');
  await visit('key?vault=main&key=due/a');
  assert.match(await text('#kept'), /Upper limitdue for destruction from \d{4}/);
  await visit('compare?vault=main&from=1&prefix=due/');
  assert.match(await text('#changes'), /one↵two↵/);
  assert.ok(await page.locator('#changes .scroll').evaluate((it) => it.scrollWidth <= it.clientWidth));

  remote('sql "UPDATE shifts SET day = \'2030-01-01\' WHERE id = 5"');
  await visit('tables?vault=main&table=shifts');
  await page.getByRole('link', { name: '2 versions' }).click();
  await page.getByRole('link', { name: 'Before this change' }).first().click();
  await sees('#range', '5 of 5 rows');
  assert.doesNotMatch(await text('#rows'), /2030/);
  await press('Download audit package…');
  await page.focus('#package-save');
  await Promise.all([page.waitForEvent('download'), page.keyboard.press('Enter')]);
  await calm();
  assert.equal(await page.evaluate(() => document.activeElement.id), 'package-save');
});

story('on a phone, a proof is dated, takes its document by a drop, and shows its verdict', async ({ page, resume, visit, sees, text, idle }) => {
  await resume(site, vkey);
  await page.setViewportSize({ width: 380, height: 600 });
  await visit('verify');
  await page.setInputFiles('#file', 'lease.proof');
  await page.fill('#vkey', vkey);
  await page.keyboard.press('Enter');
  await sees('#result', /was the newest version of the key on \d{4}.*may have been replaced since.*Writtenby record \d+/);
  await idle();
  writeFileSync('lease.txt', 'one\ntwo\n');
  await page.evaluate(() => scrollTo(0, 0));
  await dropOn(page, resolve('lease.txt'));
  await sees('#result', 'The document matches the proven value');
  assert.match(await text('#chosen'), /lease.proof/);
  await page.waitForFunction(() => document.querySelector('#result > p').getBoundingClientRect().bottom <= innerHeight + 1);
});

story('a new tab at the start address takes the login of an open one', async ({ context, resume, visit }) => {
  await resume(site, vkey);
  await visit('trust');
  const tab = await context.newPage();
  await tab.goto(`${server.url}/console/`, { waitUntil: 'commit' });
  await tab.waitForURL(/overview$/, { waitUntil: 'commit' });
  await tab.locator('#logout').waitFor();
});

story('an upload, a hold, its release and an erasure work by keyboard alone', async ({ page, resume, visit, text, calm }) => {
  const tabTo = async (selector) => {
    for (let presses = 0; !(await page.locator(selector).evaluate((it) => it === document.activeElement)); presses++) {
      assert.ok(presses < 60, `Tab does not reach ${selector}`);
      await page.keyboard.press('Tab');
    }
  };
  const enter = async (fields) => {
    for (const [selector, typed] of Object.entries(fields)) {
      await tabTo(selector);
      await page.keyboard.type(typed);
    }
    await page.keyboard.press('Enter');
    await calm();
  };
  await resume(site, vkey);
  await visit('upload?vault=main');
  const chooser = page.waitForEvent('filechooser');
  await enter({ '#file': '' });
  await (await chooser).setFiles(file('typed.txt'));
  await enter({ '#retention > summary': '' });
  await enter({ '#class': 'people', '#person': 'kim' });
  assert.match(await text('#done'), /typed.txt is stored/);
  await visit('holds?vault=main');
  await enter({ '#matter': 'typed', '#kind': 'a p', '#name': 'kim', '#reason': 'a dispute' });
  assert.match(await text('#done'), /in force for the person "kim"/);
  await enter({ 'tr:has-text("typed") button:text-is("Release")': '' });
  await enter({ '#release-reason': 'settled' });
  assert.deepEqual([/is released/.test(await text('#done')), await page.evaluate(() => document.activeElement.id)], [true, 'done']);
  await visit('erase?vault=main');
  await enter({ '#person': 'kim' });
  await enter({ '#reason': 'a request', '#again': 'kim' });
  assert.match(await text('#done'), /erasure of \d values? is recorded/);
});
