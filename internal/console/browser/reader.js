// Uses the console and the page of an audit package as a person would, for internal/testkit/readertest. Each line of
// standard input is a request in JSON, whose `op` names one of the readers below. Each gets one line in answer, with
// `verdict`, `text` and `leftOut`. An answer without a verdict is a failure of this script.
import assert from 'node:assert/strict';
import { copyFileSync, statSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { launch } from './launch.js';

const browser = await launch();
const thrown = [];

async function openTab() {
  const page = await (await browser.newContext()).newPage();
  page.setDefaultTimeout(Number(process.env.LIMIT_MS));
  page.on('pageerror', (error) => thrown.push(error.stack));
  page.on('requestfailed', (request) => {
    const { errorText } = request.failure();
    const isExpected = errorText === 'net::ERR_ABORTED' || request.url().startsWith('file:'); // a page was left, or has no package next to it
    if (!isExpected) thrown.push(`${request.url()}: ${errorText}`);
  });
  return page;
}

const textOf = async (page, selector) => (await page.locator(selector).allTextContents()).join('\n');
const idle = (page) => page.locator('main[aria-busy=false]').waitFor();

/** Red accuses, and amber cannot tell. */
async function consoleVerdict(page) {
  const [alarm, problem] = [await textOf(page, '#alarm'), await textOf(page, '#problem')];
  if (alarm || problem) return { verdict: alarm ? 'changed' : 'cannot tell', text: alarm || problem, leftOut: problem };
  const leftOut = await textOf(page, '#result .doubt, #result h2:text-matches("Not proven|not checked") + ul');
  return { verdict: 'genuine', text: await textOf(page, 'main'), leftOut };
}

let packageTab, verifyTab, consoleTab;

const readers = {
  async page({ path, vkey, unsigned }) {
    if (!packageTab) {
      copyFileSync(`${path}/index.html`, 'index.html');
      packageTab = await openTab();
      await packageTab.goto(pathToFileURL('index.html').href);
    }
    const page = packageTab;
    await page.fill('#key', vkey); // this withdraws the last verdict
    await page.setChecked('#unsigned', unsigned);
    await page.setInputFiles('#folder', path);
    const state = await page.locator('body:is([data-state=verified], [data-state=partial], [data-state=inconclusive], [data-state=failed])').getAttribute('data-state');
    const verdict = { failed: 'changed', inconclusive: 'cannot tell' }[state] ?? 'genuine';
    const text = await textOf(page, '#headline, #detail');
    return { verdict, text, leftOut: verdict === 'genuine' ? await textOf(page, '#caveats, #unchecked') : text };
  },

  async verify({ url, path, vkey, unsigned, tsaRoot }) {
    const page = (verifyTab ??= await openTab());
    if (tsaRoot || unsigned || page.url() === 'about:blank') { // the page drops these inputs when it gets its next file
      await page.goto(`${url}/console/verify`);
      await idle(page);
    }
    await page.evaluate((given) => {
      localStorage.clear();
      document.getElementById('vkey').value = given.vkey;
      document.getElementById('unsigned').checked = given.unsigned;
      for (const id of ['alarm', 'problem', 'result']) document.getElementById(id).replaceChildren();
    }, { vkey, unsigned });
    if (tsaRoot) await page.setInputFiles('#tsa-root', tsaRoot);
    await page.setInputFiles(statSync(path).isDirectory() ? '#folder' : '#file', path);
    await page.locator(':is(#alarm, #problem, #result):not(:empty)').first().waitFor();
    return consoleVerdict(page);
  },

  async visit({ url, token, vkey, pages }) {
    const page = (consoleTab ??= await openTab());
    await page.goto(`${url}/console/login?next=${encodeURIComponent(pages[0])}`);
    await page.evaluate(() => localStorage.clear());
    await idle(page);
    await page.fill('#token', token);
    await page.fill('#vkey', vkey);
    await page.keyboard.press('Enter');
    await page.waitForURL(({ pathname }) => !pathname.endsWith('/login'));
    let answer;
    for (const [i, name] of pages.entries()) {
      if (i > 0) await page.goto(`${url}/console/${name}`);
      await idle(page);
      answer = await consoleVerdict(page);
      if (answer.verdict !== 'genuine') break;
      assert.match(answer.text, /using the verifier key that you entered/);
    }
    await page.goto('about:blank'); // the server is about to stop
    return answer;
  },
};

for await (const line of createInterface(process.stdin)) {
  const request = JSON.parse(line);
  const answer = await readers[request.op](request).catch((error) => ({ text: error.stack }));
  console.log(JSON.stringify(thrown.length > 0 ? { text: thrown.splice(0).join('\n') } : answer));
}
await browser.close();
