// Every form, through the accidents of daily use. Nothing is written twice, or otherwise than shown.
import assert from 'node:assert/strict';
import { serve, sh, story, token } from './kit.js';

const rounds = [0, 1, 2, 3, 4]; // each form writes so many times
const vkey = sh('graven init --store desk');
const local = (words, input) => sh(`graven --store desk ${words}`, input);
local('retention set people --encrypt');
local('put contracts/lease.txt -', 'the lease');
local('sql', 'CREATE TABLE counter (id int PRIMARY KEY, n int); INSERT INTO counter VALUES (1, 0)');
local('events add doors -', '{"time":"2026-01-01T00:00:00Z","user":"ann"}');
local('vault create guarded');
local('put deed - --vault guarded', 'a deed');
for (const n of rounds) {
  local(`put letters/${n} - --class people --data-subject person-${n}`, 'a letter');
  local(`hold place old-${n} --key contracts/lease.txt --reason earlier`);
  local(`hold place case-${n} --key deed --reason earlier --vault guarded`);
}
const [, carol] = ['olga', 'carol'].map((name) => local(`grant ${name} --role admin --vault guarded`));
local('retention approvers olga carol --vault guarded');
local('policy set --reads strict --vault guarded');
let server = await serve('desk');
const site = { site: server.url };
const remote = (words) => sh(`graven --server ${server.url} --vkey '${vkey.split('\n')[0]}' ${words}`);

async function transactions(vault) {
  const options = { method: 'POST', body: JSON.stringify({ vault, limit: 1000 }), headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json', Connection: 'close' } };
  const { records } = await (await fetch(`${server.url}/graven.v1.LedgerService/ListRecords`, options)).json();
  return records.filter((line) => JSON.parse(line).actor).length; // the server's own have no actor
}

/** The fields of the page's forms, with whether they can be seen. */
const stateOf = (page, form = 'main form') => page.locator(form).evaluateAll((forms) => forms.flatMap((it) => [...it.elements]).filter((it) => it.matches('input, select, textarea'))
  .map((it) => `${it.id || it.name}=${it.type === 'checkbox' ? it.checked : it.value}${it.closest('[hidden]') ? ' (hidden)' : ''}`));

async function fillIn(page, fields) {
  for (const [selector, value] of Object.entries(fields)) {
    const field = page.locator(selector);
    await field.evaluate((it) => it.closest('details')?.setAttribute('open', ''));
    if (typeof value === 'boolean') await field.setChecked(value);
    else if (value.buffer) await field.setInputFiles(value);
    else if (value.option !== undefined) await field.selectOption(value.option);
    else await field.fill(value);
  }
}

/** Loads another page and returns. Playwright turns the back/forward cache off, so the browser tries to restore the fields. */
async function leaveAndReturn({ page, calm }) {
  await page.goto(`${server.url}/console/assets/icon.svg`);
  await page.goBack();
  await calm();
}

const writers = {
  upload: {
    address: () => 'upload?vault=main', form: '#form', button: 'Upload', request: '**/values/main?*', done: /is stored in record/,
    fields: (n) => ({ '#file': { name: 'a.txt', mimeType: 'text/plain', buffer: Buffer.from(`text ${n}`) }, '#name': `inbox/${n}.txt`, '#reason': ` reason ${n} `, '#replace': true }),
    blank: ['#name'],
    check: (n) => assert.match(remote(`history inbox/${n}.txt`), new RegExp(`reason: "reason ${n}"`)),
  },
  hold: {
    address: () => 'holds?vault=main', form: '#place', button: 'Place the hold', request: '**/PlaceHold', done: /is in force for prefix "contracts\/"/,
    fields: (n) => ({ '#matter': `new-${n} `, '#kind': { option: 'folder' }, '#name': 'contracts', '#reason': 'a dispute' }),
    blank: ['#matter', '#name', '#reason'],
    check: (n) => assert.match(remote('hold list'), new RegExp(`new-${n} .*"contracts/"`)),
  },
  release: {
    address: () => 'holds?vault=main', form: '#release', button: 'Release the hold', request: '**/ReleaseHold', done: /is released/,
    open: (page, n) => page.locator('tr', { hasText: `old-${n}` }).getByRole('button', { name: 'Release' }).click(),
    fields: () => ({ '#release-reason': 'settled' }),
    blank: ['#release-reason'],
    check: (n) => assert.doesNotMatch(remote('hold list'), new RegExp(`old-${n}`)),
  },
  erasure: {
    address: () => 'erase?vault=main', form: '#erase', button: 'Erase for good', request: '**/Shred', done: /The erasure of 1 value is recorded/,
    async open(page, n) {
      await page.fill('#person', ` person-${n} `);
      await page.keyboard.press('Enter');
    },
    fields: (n) => ({ '#reason': 'a request', '#again': `person-${n}` }),
    blank: ['#reason', '#again'],
    check: (n) => assert.throws(() => remote(`get letters/${n}`), /erased/),
  },
  approval: {
    address: (n) => `approvals?vault=guarded&kind=release&target=hold/case-${n}`, reloads: true, vault: 'guarded', as: carol, form: '#approve', button: 'Approve', request: '**/approvals', done: /Approved: Release all holds/,
    fields: (n) => ({ '#hours': { option: '1' }, '#reason': `agreed ${n}` }),
    check: (n, page) => page.locator('#approvals tr', { hasText: new RegExp(`case-${n}.*agreed ${n}`) }).waitFor(),
  },
  SQL: {
    address: () => 'tables?vault=main', form: '#sql-form', button: 'Run', request: '**/sql/main', outcome: '#sql-result', done: /UPDATE 1|was committed in record/,
    fields: () => ({ '#sql-text': 'UPDATE counter SET n = n + 1', '#sql-write': true }),
    blank: ['#sql-text'],
    check: (n) => assert.equal(remote('sql -o csv "SELECT n FROM counter"').split(/\s+/).at(-1), String(n + 1)),
  },
};

async function tryWriter(kit, { address, reloads, vault = 'main', as = token, form, button, request, outcome = '#done', done, open, fields, blank, check }) {
  const { page, press, text, idle, visit } = kit;
  const said = async () => `${await text('#problem')}${await text(outcome)}`;
  const prepare = async (n) => {
    if (reloads && n > 0) await visit(address(n));
    await open?.(page, n);
    await idle();
    await fillIn(page, fields(n));
  };
  await kit.resume(site, vkey, as);
  await visit(address(0));
  const [fresh, before] = [await stateOf(page), await transactions(vault)];
  const hasWritten = async (n) => {
    assert.match(await said(), done);
    assert.doesNotMatch(await said(), /Nothing was|not known|read-only|already/);
    assert.equal(await transactions(vault), before + n + 1);
    await check(n, page);
    const [, typed] = Object.entries(fields(n)).find(([id]) => /reason|sql-text/.test(id));
    assert.ok(!(await stateOf(page, form)).join().includes(typed.trim()), 'the form is not reset');
  };

  await prepare(0);
  for (const selector of blank ?? []) {
    for (const nothing of form === '#form' ? ['  '] : ['', '  ']) { // an upload without a name takes that of its file
      await fillIn(page, { [selector]: nothing });
      await press(button);
      assert.ok(await page.isVisible(`${selector}:invalid`) || /has a space/.test(await said()), `${selector} takes "${nothing}"`);
    }
    await fillIn(page, { [selector]: fields(0)[selector] });
  }
  await leaveAndReturn(kit);
  assert.deepEqual(await stateOf(page), fresh);
  await prepare(0);
  await page.reload();
  await idle();
  assert.deepEqual([await stateOf(page), await transactions(vault)], [fresh, before]);

  // A double click, during the write and after it.
  await prepare(0);
  await page.getByRole('button', { name: button, exact: true }).dblclick();
  await idle();
  await hasWritten(0);
  await prepare(1);
  await press(button);
  await page.locator(`${form} button`).first().dispatchEvent('click', { detail: 2 });
  await page.locator(form).evaluate((it) => it.requestSubmit()); // as a second Enter does
  await idle();
  await hasWritten(1);

  const loseAnswer = async (then) => {
    await page.route(request, async (route) => {
      if (route.request().method() === 'GET' || route.request().postData()?.includes('dryRun')) return route.fallback();
      await route.fetch();
      await then?.();
      return route.abort();
    });
    await press(button);
    await page.unrouteAll();
  };
  const restart = async () => (server = await serve('desk', server.port));
  await prepare(2);
  await loseAnswer();
  await hasWritten(2);

  // The server is down before the write, and then goes down before its answer.
  await prepare(3);
  await server.stop();
  await press(button).finally(restart);
  assert.match(await said(), /not responding.*(Nothing was changed|was not sent)/);
  if (form === '#sql-form') await page.check('#sql-write');
  await loseAnswer(() => server.stop()).finally(restart);
  assert.match(await said(), /not known whether the change was made|may have been committed/);
  if (form === '#sql-form') await page.check('#sql-write');
  await press(button);
  await hasWritten(3);

  // A browser sends a request again by itself if the connection breaks before the answer.
  await prepare(4);
  await page.route(request, async (route) => {
    if (route.request().method() !== 'GET' && !route.request().postData()?.includes('dryRun')) await route.fetch();
    return route.fallback();
  });
  await press(button);
  await page.unrouteAll();
  await hasWritten(4);
}

story('accidents with the form of an upload', async (kit) => tryWriter(kit, writers.upload));
story('accidents with the form of a hold', async (kit) => tryWriter(kit, writers.hold));
story('accidents with the form of a release', async (kit) => tryWriter(kit, writers.release));
story('accidents with the form of an erasure', async (kit) => tryWriter(kit, writers.erasure));
story('accidents with the form of an approval', async (kit) => tryWriter(kit, writers.approval));
story('accidents with the SQL box', async (kit) => tryWriter(kit, writers.SQL));

/** Each has an address, fields that it must show, and other values that are typed but not submitted. */
const questions = [
  ['search?vault=main&name=lease&prefix=contracts&status=held', ['prefix=contracts/', 'status=held', 'matter='], { '#by-name [name=name]': 'other', '[name=status]': { option: 'erased' } }],
  ['keys?vault=main&prefix=contracts/&deleted=1', ['deleted=true'], { '[name=prefix]': 'other', '[name=view]': { option: 'flat' } }],
  ['log?vault=main&actor=ann&to=9', ['actor=ann', 'commits=false'], { '[name=actor]': 'other', '[name=kind]': { option: 'tx' } }],
  ['events?vault=main&stream=doors&where=user%3Dann', ['where=user=ann', 'order='], { '[name=where]': 'user=bo', '[name=order]': { option: 'newest' } }],
  ['reads?vault=guarded&report=refused', ['report=refused', 'of= (hidden)'], { '[name=report]': { option: 'key' }, '[name=of]': 'other' }],
  ['expiry?vault=main&days=5', ['days=5'], { '[name=days]': '7', '[name=prefix]': 'other' }],
  ['compare?vault=main&from=2', ['from=2'], { '[name=from]': '3', '[name=to]': '5' }],
  ['tables?vault=main&table=counter', ['filter-value='], { '#filter-value': '1', '#filter-test': { option: 'is empty' }, '#seek-value': '1', '#position': '3' }],
  ['key?vault=main&key=contracts/lease.txt', ['time='], { '#time': '2030-01-01T12:00' }],
  ['holds?vault=main&prefix=contracts/', ['kind=folder', 'name=contracts/'], { '#kind': { option: 'vault' } }],
  ['trust', ['vkey='], { '#vkey': 'other' }],
  ['verify', ['pasted='], { '#pasted': 'other' }],
  ['login', ['purpose='], { '#purpose': 'other' }],
];

async function tryQuestions(kit, cases) {
  await kit.resume(site, vkey);
  for (const [address, shown, typed] of cases) {
    await kit.visit(address);
    const state = await stateOf(kit.page);
    assert.deepEqual(shown.filter((field) => !state.includes(field)), [], `${address}: ${state}`);
    await fillIn(kit.page, typed);
    await leaveAndReturn(kit);
    assert.deepEqual(await stateOf(kit.page), state, address);
  }
}

story('after Back, the fields of a search agree with its result', async (kit) => tryQuestions(kit, questions.slice(0, 7)));
story('after Back, the other forms are as they began', async (kit) => tryQuestions(kit, questions.slice(7)));

story('a URL that its form cannot show is refused', async ({ resume, visit, idle, text }) => {
  await resume(site, vkey);
  await visit('search?vault=main&name=lease&versions=newest', idle);
  assert.deepEqual([await text('#problem'), await text('#summary')], ['The URL parameter "versions" is newest, which this form does not take. Fill in the form instead.', '']);
});
