// The page of events, and its saved proof.
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { assertUsableAt } from './accessible.js';
import { serve, sh, story, tamperWith } from './kit.js';

const vkey = sh('graven init --store audit --origin ledger.example/audit');
const graven = (words, input) => sh(`graven --store audit ${words}`, input);
const markup = '<img src=x onerror=alert(1)>';
const lines = Array.from({ length: 600 }, (_, i) => JSON.stringify({
  time: new Date(Date.UTC(2027, 2, 1) + i * i * 400).toISOString(), user: `u-${i % 7}`, action: ['login', 'export', 'delete'][i % 3], ...(i === 3 && { note: markup }),
}));
graven('events add app -', lines.join('\n'));
graven('retention set people --encrypt');
graven('events set people --class people --subject-field user');
graven('events add people -', lines.slice(0, 14).join('\n'));
graven('shred --data-subject u-3');
graven('events set mixed --compress');
graven('events add mixed -', '2021-03-01T10:00:00Z text\n{"user":"u-3"}');
// Nobody has declared this stream, so the vault takes a misfiled event.
graven('put events/forged/2027-03-01T05/20270301T050000.000000000Z-A - --type application/vnd.graven.events.v1', `${lines[0]}\n`);
// One event a day in January, and seven on one day in March.
const sparse = Array.from({ length: 50 }, (_, i) => JSON.stringify({ time: new Date(i < 43 ? Date.UTC(2026, 0, 1 + i) : Date.UTC(2026, 2, 1, i - 43)).toISOString(), user: 'ann' }));
graven('events add sparse -', sparse.join('\n'));
graven('events set unused --compress');
const expected = graven('events search app --where user=u-3');
const expectedCSV = graven('events search app --where user=u-3 -o csv');
const server = await serve('audit');
const secure = { site: server.url.replace('127.0.0.1', 'localhost') }; // only there does the browser offer WebCrypto
const search = 'events?vault=main&stream=app&from=2027-03-01T00:00&where=user%3Du-3';

story('events are searched, shown as text and saved with their proof', async ({ page, resume, visit, text, calm, picture }) => {
  await resume(secure, vkey);
  await visit('events?vault=main');
  await page.getByRole('link', { name: 'people' }).click();
  await page.locator('#proven').waitFor();
  assert.match(await text('#proven'), /12 of the 12 events.*ERASED batches of these hours, which may have had matches: 1\./);

  await visit('events?vault=main&stream=mixed&before=2021-04-01T00:00&where=user%3Du-3');
  assert.match(await text('#proven.doubt'), /not JSON objects: 1\..*has the field "user".*arrived in other hours and may belong to these: 1\./);

  await visit(search);
  assert.match(await text('#proven.good'), /86 of the 600 events/);
  assert.deepEqual(await page.locator('.event').allTextContents(), expected.split('\n').slice(0, 50));
  assert.equal(await page.locator('main img').count(), 0);
  const bars = await page.locator('.bar title').allTextContents();
  assert.equal(bars.reduce((sum, title) => sum + Number(title.split(': ')[1]), 0), 86);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await picture('events');

  const saved = async (name) => {
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()]);
    return download.path();
  };
  assert.equal(readFileSync(await saved('Save as JSON Lines'), 'utf8'), `${expected}\n`);
  assert.equal(readFileSync(await saved('Save as CSV'), 'utf8'), `${expectedCSV}\r\n`);
  mkdirSync('search');
  sh(`tar -xf ${await saved('Save the proof')} -C search`);
  await calm();
  assert.match(sh(`graven verify search --vkey '${vkey}'`), /matches {4}86\n/);

  const verdict = async () => {
    await page.goto(`${pathToFileURL('search')}/index.html`);
    await page.fill('#key', vkey);
    await page.setInputFiles('#folder', resolve('search'));
    await page.locator('body:is([data-state=verified], [data-state=failed])').waitFor();
    return page.locator('body').innerText();
  };
  assert.match(await verdict(), /^Verified as genuine$.*\(86 events\)/ms);
  await page.getByText('Details of the verification').click();
  assert.match(await page.locator('details[open]').innerText(), /86 of the 600 events/);
  appendFileSync('search/matches.jsonl', `${lines[0]}\n`);
  assert.match(await verdict(), /Verification failed.*matches\.jsonl/s);
});

story('a search says which events it left out, and offers them', async ({ page, resume, visit, text, calm }) => {
  const follow = async (name, result) => {
    await page.getByRole('link', { name }).click();
    await page.locator('#proven', { hasText: result }).waitFor();
  };
  await resume(secure, vkey);
  await visit('events?vault=main&stream=sparse&where=user%3Dann');
  assert.match(await text('#proven.doubt'), /Only the events from 2026-02-28 07:00:00 UTC on were searched\. 7 of the 7 events/);
  assert.match(await text('#unsearched'), /last 24 hours.*Earlier events exist.*2026-01-01 00:00:00 UTC/);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await follow('Search the earlier events too', '50 of the 50 events');
  assert.deepEqual([await page.locator('#proven.good').count(), await page.locator('#unsearched').count(), await page.inputValue('[name=where]')], [1, 0, 'user=ann']);

  await visit('events?vault=main&stream=sparse&before=2026-01-11T00:00');
  assert.match(await text('#proven'), /Only the events before 2026-01-11 00:00:00 UTC were searched\. 10 of the 10 events/);
  assert.match(await text('#unsearched'), /^Later events exist.*2026-03-01 06:00:00 UTC/);
  await follow('Search the later events too', '50 of the 50 events');

  await visit('events?vault=main&stream=people');
  assert.match(await text('#proven'), /The whole stream was searched/);
  assert.equal(await page.locator('#unsearched').count(), 0);

  for (const [stream, says] of [['spares', /spares does not exist/], ['unused', /unused has no events yet/]]) {
    await visit(`events?vault=main&stream=${stream}`);
    assert.match(await text('#absent'), says);
    assert.equal(await page.locator('#proven').count(), 0);
  }
  await calm();
});

story('a changed, withheld or misfiled event turns the page red', async ({ page, resume, visit, red, idle, text }) => {
  await resume(server, vkey);
  await visit('events?vault=main&stream=app&where=user', idle);
  assert.deepEqual([await text('#alarm'), /FIELD=VALUE/.test(await text('#problem'))], ['', true]);
  await visit('events?vault=main&stream=forged', () => red('misfiled'));
  await tamperWith(server)(page, 'Get', (answer) => ({ ...answer, value: btoa(atob(answer.value).replace(/^.*\n/, '')) }));
  await visit(search, () => red('do not match'));
  await page.unrouteAll();
  await tamperWith(server)(page, 'Prove', (answer, { subject }, ask) => (subject.includes('"limit":1000') ? ask({ subject: subject.replace('T00/', 'T01/') }) : answer));
  await visit(search, () => red('the proof is about'));
});
