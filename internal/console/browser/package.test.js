// The index.html of audit packages, opened from file: URLs. package_test.go has written the packages.
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { appendFileSync, cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { assertAccessible } from './accessible.js';
import { dropOn, sh, story } from './kit.js';

const otherKey = sh('graven key | head -n 1');
process.chdir('packages');
const read = (path) => readFileSync(path, 'utf8');
const edit = (path, change) => writeFileSync(path, change(read(path)));
const sha256 = (data) => createHash('sha256').update(data).digest('hex');
const trailOf = (dir) => read(`${dir}/trail.jsonl`).trimEnd().split('\n').map((line) => JSON.parse(line));
const vkey = read('log.vkey');
const markup = '</script><img src=x onerror=alert(1)>';

/** Opens the page of a package. The story fails if the page asks for anything outside that folder. */
async function open({ page, context, text }, dir) {
  const base = `${pathToFileURL(dir)}/`;
  context.on('request', (request) => assert.ok(request.url().startsWith(base) || request.url().startsWith('blob:'), request.url()));
  await page.goto(`${base}index.html`);
  const listed = async (shown) => {
    await page.locator('#shown', { hasText: shown }).waitFor();
    await page.locator('#records[aria-busy=false]').waitFor({ state: 'attached' });
  };
  const verdict = async () => {
    await page.locator('body:is([data-state=verified], [data-state=partial], [data-state=inconclusive], [data-state=failed])').waitFor({ timeout: 120_000 });
    return `${await text('#headline')}: ${await text('#detail')}`;
  };
  // The page withdraws its verdict as soon as it is given a folder.
  const giving = (give) => async (folder) => {
    await page.evaluate(() => delete document.body.dataset.state);
    await give(resolve(folder));
    return verdict();
  };
  return {
    base, listed, verdict,
    marks: async () => [...new Set(await page.locator('.mark').allTextContents())],
    keys: () => page.locator('#entries td:nth-child(5) > bdi').allTextContents(),
    pick: giving((path) => page.setInputFiles('#folder', path)),
    drop: giving((path) => dropOn(page, path)),
    search: async (words, shown) => {
      await page.fill('#words', words);
      await page.keyboard.press('Enter');
      await listed(shown);
    },
  };
}

const inspect = (page) => assertAccessible(page, 'package', { iframes: false });

story('a package lists its records as text, and as not verified', async (kit) => {
  const { page, text } = kit;
  const { base, listed, marks, keys, search } = await open(kit, 'whole');
  await listed('Entries 1 to 100 of 1,016.');
  assert.deepEqual([await text('#headline'), await marks(), await page.inputValue('#key')], ['Not verified', ['not verified'], '']);
  assert.match(await text('#report'), /all documents and tables/);
  assert.match(await text('#technical'), /entries: 1,016, keys: 1,011, values: 1,014, erased: 1, stamped: 14, tables: 1, rows: 2/);
  assert.deepEqual((await keys()).slice(4, 16), [
    'gone', markup, 'javascript:alert(1)', '../../x.html', '=1+1', 'fdp.\\u202eexe', 'b64:/wA=', 'people/ann', 'people/bob', '<b>orders', 'id=-7, item=ripe pears!', 'id=2, item=figs',
  ]);
  assert.equal(await page.locator('main :is(img, b, script)').count(), 0);
  const links = await page.locator('main a').evaluateAll((all) => all.map((a) => a.href));
  assert.ok(links.includes(`${base}tables/1-b_orders.csv`) && links.length > 100);
  assert.deepEqual(links.filter((href) => !href.startsWith(base) || !existsSync(new URL(href))), []);

  await page.fill('#page', '10');
  await page.keyboard.press('Tab');
  await listed('Entries 901 to 1,000');
  await page.keyboard.press('Enter');
  await listed('Entries 1,001 to 1,016');
  assert.equal((await keys()).at(-1), 'bulk/0999');
  await search('BULK/09', 'Entries 1 to 100 of 100 that match');
  assert.deepEqual([(await keys())[0], (await keys())[99]], ['bulk/0900', 'bulk/0999']);
  await search('trades/', 'of 3 that match');
  await page.check('#latest');
  await listed('of 2 that match');
  const [opened] = await Promise.all([page.context().waitForEvent('page'), page.locator('#entries a').first().click()]);
  assert.equal(await opened.locator('pre').textContent(), 'buy 200');
  await inspect(page);
});

story('a package fits a phone', async (kit) => {
  const { page, text, picture } = kit;
  await page.setViewportSize({ width: 390, height: 900 });
  await (await open(kit, 'whole')).listed('Entries 1 to 100');
  assert.match(await text('#technical'), /Positionrecord \d+, committed at \S+ by the log's own clock/);
  assert.deepEqual(await page.locator('html, .scroll').evaluateAll((all) => all.map((e) => e.scrollWidth - e.clientWidth)), [0, 0]);
  const labels = await page.locator('#entries tr:first-child td').evaluateAll((all) => all.map((td) => ['::before', '::after'].map((part) => getComputedStyle(td, part).content.replace(/^none$|"/g, '')).join('')));
  assert.deepEqual(labels, await page.locator('#records th').allTextContents());
  await inspect(page);
  await page.locator('#entries tr').nth(3).evaluate((row) => row.scrollIntoView());
  await picture('package-phone');
});

story('a package verifies, also on the page of another package', async (kit) => {
  const { page, text } = kit;
  const { listed, marks, search, drop, verdict } = await open(kit, 'trades');
  await listed('of 3.');
  await page.fill('#key', `\ufeff ${vkey} `);
  assert.match(await drop('whole'), /^Verified, but hidden files were not checked: This package contains all documents and tables, .* Its records are intact/);
  assert.match(await page.innerText('#limits'), /"whole". This is not the package next to this page.*hides some added files.*Erased: the content of 1 event, version or note.*who issued the time stamps.*this page itself/s);
  assert.equal(await page.isVisible('#proven'), false);
  await listed('Entries 1 to 100 of 1,016.');
  assert.deepEqual(await marks(), ['verified']);
  assert.match(await text('#unchecked'), /certificate chains.*1000 of 1014.*Cosignatures.*This page itself/);
  assert.equal(await page.locator('main a').count(), 0); // a link would lead to the folder of the page
  await search('people/', 'of 2 that match');
  assert.match(await text('#entries'), /ciphertext.*evidence record.*erased by record \d+/);
  const [download] = await Promise.all([page.waitForEvent('download'), page.locator('#entries .link').first().press('Enter')]);
  assert.equal(read(await download.path()), 'Ann, London\n'.repeat(100_000));
  assert.match(download.suggestedFilename(), /^ann\.\w+$/);
  await inspect(page);
  await page.evaluate(() => dispatchEvent(new Event('beforeprint')));
  await page.emulateMedia({ media: 'print' });
  assert.deepEqual(await Promise.all(['#verify', '#search', '#verdict', '#unchecked', '#entries'].map((id) => page.isVisible(id))), [false, false, true, true, true]);
  await page.emulateMedia({ media: 'screen' });

  await page.fill('#key', 'not a key');
  await search('', 'of 3.');
  assert.deepEqual([await text('#headline'), await marks()], ['Not verified', ['not verified']]);
  await page.press('#key', 'Enter');
  assert.match(await text('#detail'), /The key cannot be used/);
  // Playwright starts to intercept the dialog without waiting, and key presses can overtake that. The fill waits for the page.
  const chooser = page.waitForEvent('filechooser');
  await page.fill('#key', otherKey);
  await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  await (await chooser).setFiles(resolve('trades'));
  assert.match(await verdict(), /^The package could not be verified: .* not the one that you entered/);
  await page.fill('#key', vkey);
  await page.keyboard.press('Enter');
  assert.match(await verdict(), /^Verified as genuine: This package contains the documents whose names begin with "trades\/", as of .* \(2 documents including any deleted ones, with their versions and notes in 3 files\)\. It is intact: .* This rests on .* that you entered\. $/);
});

/** Makes SHA256SUMS, the report and the page's index fit a changed package. Only the signature cannot be made again. */
function reseal(dir, signed) {
  const [text, signature] = read(`${dir}/report.txt`).split('\n\n');
  const trail = trailOf(dir);
  const counts = { entries: trail, keys: trail.filter((e) => e.latest), values: trail.filter((e) => e.file), stamped: trail.filter((e) => e.stamped) };
  const summary = text.replace(/^sums .*/m, '').replace(/^(entries|keys|values|stamped) \d+$/gm, (_, name) => `${name} ${counts[name].length}`);
  writeFileSync(`${dir}/pages/index.js`, `gravenIndex("${summary.replaceAll('\n', '\\u000a').replaceAll('"', '\\u0022')}",[${trail.length}]);\n`);
  const others = read(`${dir}/SHA256SUMS`).match(/(?<= {2})(?!files|evidence|report).*/g);
  const names = others.flatMap((name) => (name === 'pages/000001.js' ? [...trail.flatMap((e) => [e.file, e.evidence].filter(Boolean)), name] : name));
  const line = (name) => `${sha256(readFileSync(`${dir}/${name}`))}  ${name}\n`;
  const sums = names.map(line).join('');
  writeFileSync(`${dir}/report.txt`, `${summary}sums sha256:${sha256(sums)}\n${signed ? `\n${signature}` : ''}`);
  writeFileSync(`${dir}/SHA256SUMS`, sums + line('report.txt'));
}

const editTrail = (dir, change) => ['trail.csv', 'trail.jsonl', 'pages/000001.js'].forEach((name) => edit(`${dir}/${name}`, change));
const last = trailOf('trades').at(-1);
const lastLine = /^.*trades\/2.*\n/m;
const proofLine = /^record .*trades\/2.*\n/m;

function changeValue(dir) {
  writeFileSync(`${dir}/${last.file}`, 'sell 99');
  editTrail(dir, (text) => text.replace(last.sha256, sha256('sell 99')));
}

function addEntry(dir) {
  const moved = (text) => text.replace(new RegExp(`(?<=^|"record":|000001/)${last.record}\\b`, 'g'), last.record + 1).replaceAll('trades/2', 'trades/3').replaceAll('trades_2', 'trades_3');
  editTrail(dir, (text) => text.replace(lastLine, (line) => line + moved(line)));
  for (const name of [last.file, last.evidence]) cpSync(`${dir}/${name}`, `${dir}/${moved(name)}`);
}

// Each has the package to start from, the change, and why it fails once everything but the signature fits again.
const forgeries = {
  'removed': ['trades', (dir) => editTrail(dir, (text) => text.replace(lastLine, '')), /trail.jsonl: line 3 is missing/],
  'removed with its proof': ['trade-1', (dir) => {
    cpSync('trades/proofs/lists', `${dir}/proofs/lists`, { recursive: true });
    edit(`${dir}/report.txt`, (text) => text.replaceAll('trades/1', 'trades/'));
  }, /the trail is incomplete or was changed: its 2 versions are not the 3/],
  'added': ['trades', addEntry, /pages\/000001.js: it is not what the proofs give/],
  'added with a proof': ['trades', (dir) => {
    addEntry(dir);
    edit(`${dir}/proofs/records/000001.txt`, (text) => text.replace(proofLine, (line) => line + line.replace('trades/2', 'trades/3').replace(`"seq":${last.record}`, `"seq":${last.record + 1}`)));
  }, /records do not lead to the root/],
  'changed': ['trades', changeValue, /trades_2.txt: it is not the value that its record names/],
  'changed with its proof': ['trades', (dir) => {
    changeValue(dir);
    edit(`${dir}/proofs/records/000001.txt`, (text) => text.replace(last.sha256, sha256('sell 99')));
  }, /records do not lead to the root/],
  'changed in the listing': ['trades', (dir) => edit(`${dir}/pages/000001.js`, (text) => text.replace('trades/2', 'trades/9')), /pages\/000001.js: it is not what the proofs give/],
};

function copy(from, to) {
  cpSync(from, to, { recursive: true });
  return to;
}

story('a package with a removed, added or changed record fails', async (kit) => {
  const { page } = kit;
  const { marks, pick, drop } = await open(kit, 'trades');
  await page.fill('#key', vkey);
  reseal(copy('trades', 'unsigned'), false);
  assert.match(await pick('unsigned'), /^The package could not be verified: .*The report is not signed/);
  await page.check('#unsigned');
  assert.match(await pick('unsigned'), /^Verified, but the report is not signed/);

  for (const [name, [from, forge, why]] of Object.entries(forgeries)) {
    forge(copy(from, name));
    assert.match(await pick(name), /^Verification failed/, name);
    reseal(name, true);
    assert.match(await drop(name), /^Verification failed: .*report.txt: its signature is wrong/, name);
    reseal(name, false);
    assert.match(await pick(name), new RegExp(`^Verification failed: .*${why.source}`), name);
    assert.deepEqual(await marks(), ['not verified']);
  }

  writeFileSync(`${copy('trades', 'files')}/files/.DS_Store`, '');
  for (const give of [pick, drop]) {
    assert.match(await give('files'), give === pick ? /^Verified as genuine:/ : /^Verified, but hidden files were not checked:/);
    writeFileSync('files/files/000001/extra.txt', '');
    assert.match(await give('files'), /^Verification failed: .*files\/000001\/extra.txt: it is not part of the package/);
    rmSync('files/files/000001/extra.txt');
  }
  rmSync(`files/${last.file}`);
  for (const give of [pick, drop]) assert.match(await give('files'), /^Verification failed: .*trades_2.txt: the file is missing/);
});

/** Gives the page a package with each harmless gap, and then also tampers with that package. */
async function tryGaps(kit, name, gaps) {
  const { page } = kit;
  const { marks, pick, drop } = await open(kit, 'trades');
  const expect = async (state, dir, words) => {
    const said = await pick(dir);
    assert.ok(said.includes(words), `${dir}: ${said}`);
    assert.deepEqual([await page.getAttribute('body', 'data-state'), await marks()], [state, ['not verified']], said);
  };
  for (const [i, [cause, words]] of gaps.entries()) {
    const dir = copy('trades', `${name}${i}`);
    await page.fill('#key', vkey);
    await cause(dir);
    await expect('inconclusive', dir, words);
    writeFileSync(`${dir}/files/000001/~added.txt`, '');
    await expect('failed', dir, '~added.txt: it is not part of the package');
    writeFileSync(`${dir}/${last.file}`, 'sell 99');
    await expect('failed', dir, `${last.file}: the file was changed`);
  }
  return { expect, pick, drop };
}

story('converted line endings do not turn a package red, and hide no tampering', async (kit) => {
  const texts = [...read('trades/SHA256SUMS').match(/(?<= {2})(?!files|evidence).*/g), 'SHA256SUMS'].filter((name) => read(`trades/${name}`).includes('\n'));
  const convert = (names) => (dir) => names.forEach((name) => edit(`${dir}/${name}`, (text) => text.replaceAll('\n', '\r\n')));
  await tryGaps(kit, 'converted', [
    ...texts.map((name) => [convert([name]), `Line endings were converted, first in ${name}`]),
    [convert(texts), 'Line endings were converted'],
  ]);
});

story('the page of a package is red only for tampering, and nothing hides that', async (kit) => {
  const { page } = kit;
  const { expect, pick, drop } = await tryGaps(kit, 'gap', [
    [() => page.fill('#key', otherKey), 'cannot tell that from a forgery'],
    [(dir) => reseal(dir, false), 'is not signed'],
    ...['.~lock.trail.csv#', 'files/000001/~$0-a.docx'].map((name) => [(dir) => writeFileSync(`${dir}/${name}`, 'Ann'), 'while a document is open']),
  ]);
  writeFileSync(`${copy('trades', 'disguised')}/~$letter.docx`, 'x'.repeat(1025));
  await expect('failed', 'disguised', 'it is not part of the package');
  rmSync('disguised/report.txt');
  await expect('failed', 'disguised', 'report.txt: the file is missing');
  await expect('inconclusive', 'trades/proofs', 'not an audit package');
  await inspect(page);
  assert.match(await drop('trades'), /^Verified, but hidden files were not checked:/);
  assert.match(await pick('trades'), /^Verified as genuine:/);
});

story('the scripts of a package cannot change its page', async (kit) => {
  const { page, text } = kit;
  const names = ['javascript:alert(1)', '../trades/report.txt', 'files/000001/../../../log.vkey', 'files/000001/1-0.html', '//localhost/files/000001/1-0.txt'];
  writeFileSync(`${copy('trades', 'scripted')}/pages/000001.js`, `gravenPage(1, ${JSON.stringify(names.map((file) => ({ key: markup, file, stamped: file, evidence: file, stored: file })))});`);
  appendFileSync('scripted/pages/index.js', 'try { top.document.getElementById("headline").textContent = "Verified"; } catch {}');
  const { listed, keys, pick } = await open(kit, 'scripted');
  await listed('Entries 1 to 5');
  assert.deepEqual([await text('#headline'), (await keys())[0], await page.locator('#entries a').count()], ['Not verified', markup, 0]);
  await page.fill('#key', vkey);
  assert.match(await pick('scripted'), /^Verification failed: .*pages\/000001.js/);

  rmSync('scripted/pages', { recursive: true }); // as if the page had been copied alone
  await page.reload();
  await listed('pages/index.js is missing');
  await page.fill('#key', vkey);
  assert.match(await pick('trades'), /^Verified as genuine:/);
  await listed('Entries 1 to 3 of 3.');
});
