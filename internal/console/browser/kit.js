// A server, a witness and a browser for the stories. All lives in $WORK, which browser_test.go has filled.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, request } from 'node:http';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { launch } from './launch.js';

process.chdir(process.env.WORK);
/** The folder for pictures. Without one, none are taken. */
export const screenshots = process.env.GRAVEN_SCREENSHOTS;
export const token = 'the-token-of-this-test';
writeFileSync('token', token, { mode: 0o600 });
const env = { ...process.env, PATH: `${process.cwd()}:${process.env.PATH}`, GRAVEN_TOKEN: token, XDG_STATE_HOME: `${process.cwd()}/state` };

export const sh = (line, input = '') => execFileSync('sh', ['-ec', line], { env, input, stdio: 'pipe', maxBuffer: 1 << 26 }).toString().trim();

const running = new Set();
process.on('exit', () => running.forEach((child) => child.kill('SIGKILL')));

/** Starts a command that serves, and returns what it says of itself. */
export async function start(...args) {
  const child = spawn('graven', [...args, '-o', 'json'], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  const ended = once(child, 'exit');
  running.add(child);
  const [line] = await Promise.race([once(createInterface(child.stdout), 'line'), ended]);
  return { ...JSON.parse(line), stop: () => child.kill() && ended };
}

/** Serves a store. The browser knows it by a name over plain HTTP, where it has no crypto.subtle. */
export async function serve(store, port = 0) {
  const server = await start('serve', '--store', store, '--listen', `127.0.0.1:${port}`, '--token-file', 'token', '--drain', '0s', '--public-url', 'http://ledger.example');
  // Not by fetch, which takes much of the processor from a browser that is being measured.
  const agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity, timeout: 30_000 }); // it drops idle connections before the server does
  const put = async (key, body, type = 'text/plain', vault = 'main') => {
    const options = { agent, method: 'PUT', headers: { Authorization: `Bearer ${token}`, 'Content-Type': type } };
    const [answer] = await once(request(`${server.url}/values/${vault}/${encodeURIComponent(key)}`, options).end(body), 'response');
    assert.equal(answer.statusCode, 200);
    return json(answer);
  };
  return { ...server, put, port: new URL(server.url).port, site: server.url.replace('127.0.0.1', 'ledger.example') };
}

const browser = await launch();

after(async () => {
  await browser.close();
  running.forEach((child) => child.kill('SIGKILL'));
});

/**
 * A test with a browser that knows nothing yet. It fails if a script throws, a dialog opens, or the policy is broken.
 * Each page load and each accessibility check costs about a CPU second, and CI has a third of a core, so keep a story to about 20 of them.
 */
export function story(name, tell) {
  test(name, { timeout: 240_000, skip: !name.match(process.env.GRAVEN_STORY ?? '') }, async (t) => {
    const context = await browser.newContext({ viewport: { width: 1200, height: 800 }, locale: 'en-GB', timezoneId: 'Europe/Berlin' });
    const page = await context.newPage();
    const wrong = [];
    page.on('pageerror', (error) => wrong.push(error.message));
    page.on('console', (message) => /Content Security Policy|Trusted/.test(message.text()) && wrong.push(message.text()));
    page.on('dialog', (dialog) => (dialog.type() === 'confirm' ? dialog.accept() : wrong.push('a dialog') && dialog.dismiss()));
    let site;
    const text = (selector) => page.locator(selector).first().textContent();
    const idle = () => page.locator('main[aria-busy=false]').waitFor();
    const calm = async () => {
      await idle();
      assert.equal((await text('#alarm')) + (await text('#problem')), '');
    };
    const visit = async (path, then = calm) => {
      await page.goto(`${site}/console/${path}`);
      await then();
    };
    const kit = {
      t, page, context, text, idle, calm, visit,
      sees: (selector, hasText) => page.locator(selector, { hasText }).first().waitFor(),
      press: async (name, nth = 0) => {
        await page.getByRole('button', { name, exact: true }).nth(nth).click();
        await idle();
      },
      unfold: () => page.locator('#past:not([open]) > summary').click(),
      login: async (server, vkey = '', as = token) => {
        site = server.site;
        await visit('login');
        await page.fill('#token', as);
        await page.fill('#vkey', vkey);
        await page.keyboard.press('Enter');
        await page.waitForURL(/overview/);
        await idle();
      },
      /** Like login, but without loading two pages, and with one token for the whole story. Screenshots use the form, so that they show an entered verifier key. */
      resume: async (server, vkey = '', as = token) => {
        if (screenshots) return kit.login(server, vkey, as);
        site = server.site;
        // The script also runs in the frames of the PDF viewer, which have no storage.
        return page.addInitScript((it) => window === top && sessionStorage.setItem(`graven ${location.origin}`, JSON.stringify({ token: it })), as);
      },
      red: async (why) => {
        await page.locator('#alarm', { hasText: why }).waitFor();
        assert.equal(await page.locator('#alarm').evaluate((e) => getComputedStyle(e).backgroundColor), 'rgb(163, 18, 27)');
        assert.equal(await page.locator('#verdict').isVisible(), false);
      },
      picture: async (file, fullPage = false) => {
        if (screenshots) await page.screenshot({ path: `${screenshots}/${file}.png`, fullPage, caret: 'initial' });
      },
    };
    try {
      await tell(kit);
      assert.deepEqual(wrong, []);
    } catch (error) {
      t.diagnostic(`${page.url()} ${wrong} ${(await page.locator('body').innerText()).replace(/\s+/g, ' ').slice(0, 600)}`);
      throw error;
    } finally {
      await context.close();
    }
  });
}

/** Lets the server's answers in JSON to a method be changed on their way. */
export const tamperWith = (server) => (page, method, change) => page.route(`**/graven.v1.LedgerService/${method}`, async (route) => {
  if (route.request().headers()['content-type'] !== 'application/json') return route.fallback();
  const asked = route.request().postDataJSON();
  const ask = async (message) => (await fetch(`${server.url}/graven.v1.LedgerService/${method}`, {
    method: 'POST', body: JSON.stringify({ ...asked, ...message }), headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
  })).json();
  await route.fulfill({ json: await change(await ask({}), asked, ask) }).catch(() => {}); // the page may have gone
});

/** A proof with another text in it, and the sum that fits to that. */
export const edited = (file, from, to) => file.replace(from, to).replace(/^(.*\n)sum \w+/s, (_, head) => `${head}sum ${createHash('sha256').update(head).digest('hex').slice(0, 16)}`);

/** A PDF of one line. */
export function pdf(line) {
  const content = `BT /F 22 Tf 30 110 Td (${line}) Tj ET`;
  const objects = ['<</Type/Catalog/Pages 2 0 R>>', '<</Type/Pages/Kids[3 0 R]/Count 1>>',
    '<</Type/Page/Parent 2 0 R/MediaBox[0 0 400 200]/Contents 4 0 R/Resources<</Font<</F<</Type/Font/Subtype/Type1/BaseFont/Helvetica>>>>>>>>',
    `<</Length ${content.length}>>\nstream\n${content}\nendstream`];
  let [file, table] = ['%PDF-1.4\n', 'xref\n0 5\n0000000000 65535 f \n'];
  objects.forEach((object, i) => {
    table += `${String(file.length).padStart(10, '0')} 00000 n \n`;
    file += `${i + 1} 0 obj\n${object}\nendobj\n`;
  });
  return `${file}${table}trailer\n<</Size 5/Root 1 0 R>>\nstartxref\n${file.length}\n%%EOF\n`;
}

/** Drops the files or folders with these absolute paths on a page. */
export async function dropOn(page, ...files) {
  const devtools = await page.context().newCDPSession(page);
  for (const type of ['dragEnter', 'dragOver', 'drop']) await devtools.send('Input.dispatchDragEvent', { type, x: Math.min(600, page.viewportSize().width / 2), y: 30, data: { items: [], files, dragOperationsMask: 1 } });
}
