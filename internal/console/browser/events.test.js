// The page of events, and its saved proof.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { assertUsableAt } from './accessible.js';
import { serve, sh, story, tamperWith, token } from './kit.js';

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
graven('events add mixed -', '2021-03-01T10:00:00Z user=u-3\n{"user":"u-3","at":"1.3.2021"}\n{"user":"u-3"}');
// Nobody has declared this stream, so the vault takes a misfiled event.
graven('put events/forged/2027-03-01T05/20270301T050000.000000000Z-A - --type application/vnd.graven.events.v1', `${lines[0]}\n`);
// One event a day in January, and seven on one day in March.
const sparse = Array.from({ length: 50 }, (_, i) => JSON.stringify({ time: new Date(i < 43 ? Date.UTC(2026, 0, 1 + i) : Date.UTC(2026, 2, 1, i - 43)).toISOString(), user: 'ann' }));
graven('events add sparse -', sparse.join('\n'));
graven('events set unused --compress');
// 300 hours with three events each. The batches of an hour do not arrive in the order of their times.
const trailEvent = (n) => JSON.stringify({ time: new Date(Date.UTC(2026, 0, 1) + n * 1_200_000).toISOString(), n, user: `u-${n % 5}`, ...(n % 10 > 0 && { tags: [`t${n % 3}`, `t${n % 4}`] }) });
graven('events set trail --compress');
for (const first of [2, 0, 1]) graven('events add trail -', Array.from({ length: 300 }, (_, hour) => trailEvent(3 * hour + first)).join('\n'));
const expectedCounts = graven('events search trail --where user!=u-1 --count-by tags').split('\n').map((row) => row.split('\t'));
const prefixToken = graven('grant trail --role read,prove --prefix events/trail/');
const peopleToken = graven('grant people --role read,prove --prefix events/people/');
graven('vault create watched');
graven('--vault watched events add app -', lines.slice(0, 14).join('\n'));
graven('--vault watched policy set --reads strict');
const expected = graven('events search app --where user=u-3');
const expectedCSV = graven('events search app --since 2027-03-01T00:00:00Z --where user=u-3 -o csv');
const sharedKey = `key?vault=main&key=${encodeURIComponent(/events\/people\/2027[^\s"]+/.exec(graven('list events/people/'))[0])}`;
const server = await serve('audit');
const secure = { site: server.url.replace('127.0.0.1', 'localhost') }; // only there does the browser offer WebCrypto
const search = 'events?vault=main&stream=app&from=2027-03-01T00:00&where=user%3Du-3';
const newest = 'events?vault=main&stream=trail&order=newest';
const descending = (first, length) => Array.from({ length }, (_, i) => first - i);
const shownNumbers = async (page) => (await page.locator('#result .event').allTextContents()).map((line) => JSON.parse(line).n);

/** Lets the server's answers with the values of batches, which are protobuf, be changed on their way. */
const tamperWithValues = (page, change, opensLines = true) => page.route('**/graven.v1.LedgerService/Prove', async (route) => {
  const contentType = route.request().headers()['content-type'];
  if (contentType !== 'application/proto') return route.fallback();
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': contentType, ...(opensLines && { 'Graven-Events-Version': '4' }) };
  const answer = await fetch(`${server.url}/graven.v1.LedgerService/Prove`, { method: 'POST', headers, body: route.request().postDataBuffer() });
  const changed = await change(Buffer.from(await answer.arrayBuffer()).toString('latin1'));
  await route.fulfill({ contentType, body: Buffer.from(changed, 'latin1') }).catch(() => {}); // the page may have gone
});

story('events are searched, shown as text and saved with their proof', async ({ page, resume, visit, text, calm, picture }) => {
  const saved = async (name) => {
    const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name }).click()]);
    return download.path();
  };
  await resume(secure, vkey);
  await visit('events?vault=main');
  await page.getByRole('link', { name: 'people' }).click();
  await page.locator('#proven').waitFor();
  assert.match(await text('#proven'), /12 of the 12 events.*ERASED batches, which may have had matches: 2\./);

  await visit('events?vault=main&stream=mixed&before=2021-04-01T00:00&where=user%3Du-3');
  assert.match(await text('#proven.doubt'), /2 of the \d events.*POSSIBLE matches among them.*: 1\./);
  assert.deepEqual(await page.locator('tr:has(.possible) .event').allTextContents(), ['{"user":"u-3","at":"1.3.2021"}']);
  await assertUsableAt(page, 'events', 380);
  const mixed = 'events search mixed --until 2021-04-01T00:00:00Z --where user=u-3';
  assert.equal(readFileSync(await saved('Save as CSV'), 'utf8'), `${graven(`${mixed} -o csv`)}\r\n`);
  const marked = graven(`${mixed} -o json`).split('\n').filter((line) => line.startsWith('{"@possible":true,'));
  assert.equal(readFileSync(await saved('Save as JSON Lines'), 'utf8'), `2021-03-01T10:00:00Z user=u-3\n${marked}\n`);
  sh(`python3 -m zipfile -e ${await saved('Save the proof')} .`);
  assert.equal(readFileSync('mixed-proof/possible.jsonl', 'utf8'), '{"user":"u-3","at":"1.3.2021"}\n');

  await visit(search);
  assert.match(await text('#proven.good'), /86 of the 600 events/);
  assert.deepEqual(await page.locator('.event').allTextContents(), expected.split('\n').slice(0, 50));
  assert.equal(await page.locator('main img').count(), 0);
  const bars = await page.locator('.bar title').allTextContents();
  assert.equal(bars.reduce((sum, title) => sum + Number(title.split(': ')[1]), 0), 86);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await picture('events');

  assert.equal(readFileSync(await saved('Save as JSON Lines'), 'utf8'), `${expected}\n`);
  assert.equal(readFileSync(await saved('Save as CSV'), 'utf8'), `${expectedCSV}\r\n`);
  sh(`python3 -m zipfile -e ${await saved('Save the proof')} unpacked; mv unpacked/*-proof search`);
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
  assert.match(await text('#proven.good'), /The whole stream was searched\. 50 of the 50 events/);
  await visit('events?vault=main&stream=sparse&where=user%3Dann&from=2026-02-28T07:00');
  assert.match(await text('#proven'), /covers the events from 2026-02-28 07:00:00 UTC on\. 7 of the 7 events/);
  assert.match(await text('#unsearched'), /^Earlier events exist.*2026-01-01 00:00:00 UTC/);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await follow('Search the earlier events too', '50 of the 50 events');
  assert.deepEqual([await page.locator('#proven.good').count(), await page.locator('#unsearched').count(), await page.inputValue('[name=where]')], [1, 0, 'user=ann']);

  await visit('events?vault=main&stream=sparse&before=2026-01-11T00:00');
  assert.match(await text('#proven'), /covers the events before 2026-01-11 00:00:00 UTC\. 10 of the 10 events/);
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

story('the newest events come first, from only the hours that they need', async ({ page, resume, visit, text, press, picture }) => {
  let batches = 0;
  await tamperWithValues(page, (answer) => {
    batches += answer.split('\x1f\x8b\x08\x00').length - 1;
    return answer;
  });
  await resume(secure, vkey);
  await visit(newest);
  assert.deepEqual(await shownNumbers(page), descending(899, 50));
  assert.match(await text('#proven.doubt'), /These are the newest 51 of the matches.*Older events may match too/);
  assert.match(await text('#stopped'), /Select More/);
  assert.ok(batches >= 51 && batches <= 102, `${batches} batches were fetched`);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await picture('events-newest');
  await press('More');
  assert.deepEqual(await shownNumbers(page), descending(899, 100));
  assert.match(await text('#proven.doubt'), /These are the newest 102 of the matches/);

  await page.fill('[name=from]', '2026-01-13T00:00');
  await page.getByRole('button', { name: 'Search all time' }).click();
  await page.locator('#proven.good', { hasText: 'The whole stream was searched. 900 of the 900 events' }).waitFor();
  assert.deepEqual([await shownNumbers(page), await page.inputValue('[name=from]')], [descending(899, 50), '']);

  await visit(`${newest}&before=2026-01-01T02:10&where=user!%3Du-0`);
  assert.deepEqual(await shownNumbers(page), [6, 4, 3, 2, 1]);
  assert.equal(await page.getByRole('button', { name: 'More' }).count(), 0);
});

story('a search takes alternatives and both spellings of a field, and counts by a field', async ({ page, resume, visit, text, calm, picture }) => {
  await resume(secure, vkey);
  await visit('events?vault=main');
  await page.fill('#stream', 'trail');
  await page.fill('[name=where]', 'Records.n=7');
  for (const condition of ['records.n=500', 'n=800']) {
    await page.getByRole('button', { name: 'or another condition' }).click();
    await page.keyboard.type(condition);
  }
  await page.fill('[name=text]', 'u-2');
  await page.getByRole('button', { name: 'or another text' }).click();
  await page.keyboard.type(':500,');
  await page.keyboard.press('Enter');
  await page.locator('#proven.good', { hasText: /whole stream was searched\. 2 of the 900 events/ }).waitFor();
  assert.deepEqual(await shownNumbers(page), [500, 7]);
  assert.deepEqual(await page.locator('[name=where-or]').evaluateAll((all) => all.map(({ value }) => value)), ['records.n=500', 'n=800']);
  for (const width of [380, 1200]) await assertUsableAt(page, 'events', width);
  await picture('events-alternatives');

  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('button', { name: 'Save the proof' }).click()]);
  await download.saveAs('alternatives.zip');
  sh('python3 -m zipfile -e alternatives.zip .; mv trail-proof alternatives');
  await calm();
  assert.match(sh(`graven verify alternatives.zip --vkey '${vkey}'`), /matches {4}2\n/);

  for (const field of ['tags', 'Records.tags']) {
    await visit(`${newest}&where=user!%3Du-1&count=${field}`);
    const rows = await page.locator('#counts tbody tr').evaluateAll((all) => all.map(({ cells }) => Array.from(cells, (cell) => cell.textContent)));
    assert.deepEqual([...rows, [/\d+/.exec(await text('#without'))[0], '(none)']], expectedCounts);
  }
  await assertUsableAt(page, 'events', 1200);
  await picture('events-counts', true);

  await page.goto(`${pathToFileURL('alternatives')}/index.html`);
  await page.fill('#key', vkey);
  await page.setInputFiles('#folder', resolve('alternatives'));
  await page.locator('body:is([data-state=verified], [data-state=failed])').waitFor();
  assert.match(await page.locator('body').innerText(), /^Verified as genuine$.*"Records\.n=7" or "records\.n=500" or "n=800".*\(2 events\)/ms);
});

story('a grant with a prefix can search its stream', async ({ page, resume, visit }) => {
  await resume(server, vkey, prefixToken);
  await visit('events?vault=main');
  await page.getByText('Only the streams that you may read are listed').waitFor();
  await visit(`${newest}&where=Records.n%3D7`);
  assert.deepEqual(await shownNumbers(page), [7]);
  await visit(`${newest}&before=2026-01-01T01:00`);
  assert.deepEqual(await shownNumbers(page), [2, 1, 0]);
});

story('a shared batch is searched and shown without its erased lines', async ({ page, resume, visit, text }) => {
  await resume(secure, vkey, peopleToken);
  await visit('events?vault=main&stream=people&order=newest');
  assert.deepEqual(await page.locator('#result .event').allTextContents(), graven('events search people --newest').split('\n'));
  assert.match(await text('#proven'), /12 of the 12 events.*ERASED batches, which may have had matches: 2\./);
  await visit(sharedKey);
  assert.match(await text('#value'), /"user":"u-2".*"user":"u-4"/s);
  assert.doesNotMatch(await text('#value'), /u-3/);
});

story('a shared batch needs its full key, and a proof for each empty line', async ({ page, resume, visit, text, idle }) => {
  await resume(secure, vkey);
  const withoutErasures = (answer) => answer.replace(/:[\x80-\xff][^\x80-\xff]graven-proof 1\nclaim (?:present|op)\n.*$/s, '');
  for (const [change, opensLines, says] of [[withoutErasures, true, /are erased, but gives no proof/], [(answer) => answer, false, /has not sent the events of the shared batch/]]) {
    await tamperWithValues(page, change, opensLines);
    for (const path of ['events?vault=main&stream=people&where=user%3Du-2', sharedKey]) {
      await visit(path, idle);
      assert.match(await text('#problem'), says);
      assert.equal(await page.locator('#proven').count(), 0);
    }
  }
});

story('a vault that records its reads records those of a search', async ({ resume, visit, text }) => {
  await resume(secure);
  await visit('events?vault=watched&stream=app&where=user%3Du-3&order=newest');
  assert.match(await text('#proven'), /2 of the 14 events/);
  await visit('reads?vault=watched&report=actor&of=admin');
  assert.match(await text('#report'), /proofkeys with the prefix events\/app\/answered/);
});

story('matches are shown as they come, and are incomplete until the verdict', async ({ page, resume, visit, text, calm }) => {
  let [answers, release] = [0, null];
  const released = new Promise((resolve) => (release = resolve));
  await tamperWithValues(page, async (answer) => (++answers > 1 ? released.then(() => answer) : answer));
  await resume(secure, vkey);
  await visit(newest, () => page.locator('#result .event').first().waitFor());
  assert.deepEqual([await shownNumbers(page), await page.locator('#proven').count()], [[899, 898, 897], 0]);
  assert.match(await text('#incomplete'), /^Incomplete/);
  release();
  await calm();
  assert.deepEqual([await page.locator('#proven').count(), await page.locator('#incomplete').count()], [1, 0]);
});

story('a changed, withheld or misfiled event turns the page red', async ({ page, resume, visit, red, idle, text }) => {
  const noVerdict = async () => assert.equal(await page.locator('#proven').count(), 0);
  await resume(server, vkey);
  await visit('events?vault=main&stream=app&where=user', idle);
  assert.deepEqual([await text('#alarm'), /FIELD=VALUE/.test(await text('#problem'))], ['', true]);
  await visit('events?vault=main&stream=forged', () => red('misfiled'));

  for (const path of [search, 'events?vault=main&stream=app&where=user%3Du-3&order=newest']) {
    // A batch that a page lacks is requested by itself.
    await tamperWithValues(page, (answer) => answer.replaceAll('"u-3"', '"u-9"'));
    await visit(path);
    assert.deepEqual(await page.locator('.event').allTextContents(), (path === search ? expected.split('\n') : expected.split('\n').reverse()).slice(0, 50));
    await tamperWith(server)(page, 'Get', (answer) => ({ ...answer, value: btoa(atob(answer.value).replace(/^.*\n/, '')) }));
    await visit(path, () => red('do not match'));
    await noVerdict();
    await page.route('**/graven.v1.LedgerService/Get', (route) => route.fulfill({ status: 404, json: { code: 'not_found', message: 'withheld' } }));
    await visit(path, idle);
    assert.match(await text('#problem'), /withheld/);
    await noVerdict();
    await page.unrouteAll();

    const hidden = (subject) => subject.replace('"to":"events/app/~"', '"to":"events/app/2027-03-02T10"');
    await tamperWith(server)(page, 'Prove', (answer, { subject }, ask) => (/"limit":(1000|64)/.test(subject) ? ask({ subject: hidden(subject) }) : answer));
    await visit(path, () => red('the proof is about'));
    await noVerdict();
    await page.unrouteAll();
  }
});

story('the script that measures a search checks its result', async () => {
  const measure = (matches) => execFileSync(process.execPath, [fileURLToPath(new URL('searchcost.js', import.meta.url)), server.url, token, 'trail', 'user=u-1', matches], { stdio: 'pipe' });
  const { cpuSeconds, matches, events } = JSON.parse(measure('180'));
  assert.deepEqual([cpuSeconds > 0, matches, events], [true, 180, 900]);
  assert.throws(() => measure('181'), /the number of matches/);
});
