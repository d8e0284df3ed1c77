// Measures what a search of all time costs in the console, on Linux.
//
//   node searchcost.js URL TOKEN STREAM TERM MATCHES
//
// TERM is a condition if it has the form FIELD=VALUE, and otherwise a text. The search must find MATCHES events. $CHROMIUM names
// the browser (by default chromium), and $GRAVEN_VAULT a vault other than main. The output is one JSON object:
//
//   cpuSeconds   of all processes of the browser, from the request for the page to its verdict
//   peakBytes    the greatest sum of their proportional set sizes in that time, less idleBytes
//   idleBytes    that sum before, with the page of the streams open
//   seconds, matches, events
//
// It needs no npm package. Playwright would watch the network, for which the browser keeps a copy of every response.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { mkdtempSync, readFileSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { flags } from './flags.js';

const ticksPerSecond = 100; // USER_HZ
const [sampleEvery, patience] = [100, 900_000]; // milliseconds

/** Returns a file of a process, or "" if the process has ended. */
function readProc(pid, name) {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8');
  } catch {
    return '';
  }
}

/** Returns the descendants of this process. Their ticks include those of their children that have ended. */
function browserProcesses() {
  const all = readdirSync('/proc').filter((name) => /^\d+$/.test(name)).map((pid) => {
    const fields = readProc(pid, 'stat').replace(/^.*\) /s, '').split(' ');
    return { pid, parent: fields[1], ticks: fields.slice(11, 15).reduce((sum, n) => sum + Number(n), 0) };
  });
  const below = (pid) => all.filter(({ parent }) => parent === pid).flatMap((child) => [child, ...below(child.pid)]);
  return below(String(process.pid));
}

const cpuSeconds = () => browserProcesses().reduce((sum, { ticks }) => sum + ticks, 0) / ticksPerSecond;
const memory = () => browserProcesses().reduce((sum, { pid }) => sum + 1024 * Number(/^Pss: +(\d+)/m.exec(readProc(pid, 'smaps_rollup'))?.[1] ?? 0), 0);

/** Starts Chromium, and returns functions that call the DevTools protocol and that end the browser. */
function launch() {
  const profile = mkdtempSync(join(tmpdir(), 'graven-searchcost-'));
  const own = ['--headless', '--no-sandbox', '--no-first-run', '--disable-extensions', '--disable-background-networking', '--disable-component-update', '--remote-debugging-pipe'];
  const child = spawn(process.env.CHROMIUM ?? 'chromium', [...own, ...flags, `--user-data-dir=${profile}`, 'about:blank'], { stdio: ['ignore', 'pipe', 'ignore', 'pipe', 'pipe'] });
  child.stdout.resume();
  const ended = once(child, 'close'); // its child processes hold the pipe, so they have ended too
  const answers = new EventEmitter();
  let [calls, unread] = [0, ''];
  child.stdio[4].setEncoding('utf8').on('data', (text) => {
    const messages = (unread + text).split('\0');
    unread = messages.pop();
    for (const message of messages.map((json) => JSON.parse(json))) answers.emit(String(message.id), message);
  });
  const call = async (method, params, sessionId) => {
    child.stdio[3].write(`${JSON.stringify({ id: ++calls, method, params, sessionId })}\0`);
    const [answer] = await Promise.race([once(answers, String(calls)), ended]);
    return answer?.result ?? assert.fail(`${method}: ${answer?.error?.message ?? 'the browser has ended'}`);
  };
  const close = async () => {
    child.kill();
    await ended;
    rmSync(profile, { recursive: true });
  };
  return { call, close };
}

const [url, token, stream, term, expected] = process.argv.slice(2);
if (!/^\d+$/.test(expected ?? '')) {
  console.error('usage: node searchcost.js URL TOKEN STREAM TERM MATCHES');
  process.exit(2);
}
const site = url.replace(/\/$/, '');
const browser = launch();
try {
  const { targetId } = await browser.call('Target.createTarget', { url: 'about:blank' });
  const { sessionId } = await browser.call('Target.attachToTarget', { targetId, flatten: true });
  const call = (method, params) => browser.call(method, params, sessionId);
  const evaluate = async (expression) => (await call('Runtime.evaluate', { expression })).result.value;
  await call('Page.enable');
  await call('Page.addScriptToEvaluateOnNewDocument', { source: `sessionStorage.setItem(${JSON.stringify(`graven ${site}`)}, ${JSON.stringify(JSON.stringify({ token }))})` });

  /** Opens the page of events, and returns the peak of memory until it is idle. */
  const visit = async (query) => {
    const search = `?${new URLSearchParams({ vault: process.env.GRAVEN_VAULT ?? 'main', ...query })}`;
    const { errorText } = await call('Page.navigate', { url: `${site}/console/events${search}` });
    assert.equal(errorText, undefined);
    let peak = 0;
    for (const end = Date.now() + patience; !(await evaluate('document.querySelector("main")?.ariaBusy === "false"')); await sleep(sampleEvery)) {
      assert.ok(Date.now() < end, 'the page did not finish');
      peak = Math.max(peak, memory());
    }
    assert.equal(await evaluate('location.search'), search, 'the server did not accept the token');
    assert.equal(await evaluate('document.querySelector("#alarm").textContent + document.querySelector("#problem").textContent'), '');
    return Math.max(peak, memory());
  };
  await visit({});

  const [idleBytes, cpuBefore, began] = [memory(), cpuSeconds(), performance.now()];
  const peak = await visit({ stream, all: '1', [/^[^=\s]+=/.test(term) ? 'where' : 'text']: term });
  const [cpu, seconds] = [cpuSeconds() - cpuBefore, (performance.now() - began) / 1000];

  const verdict = await evaluate('document.querySelector("#result").textContent');
  const [, matches, events] = (/The whole stream was searched\. (\d+) of the (\d+) events/.exec(verdict) ?? assert.fail(verdict)).map(Number);
  assert.equal(matches, Number(expected), 'the number of matches');
  console.log(JSON.stringify({ cpuSeconds: Number(cpu.toFixed(2)), peakBytes: Math.max(0, peak - idleBytes), idleBytes, seconds: Number(seconds.toFixed(2)), matches, events }));
} finally {
  await browser.close();
}
