// Measures what a search of all time costs in the console, on Linux.
//
//   node searchcost.js URL TOKEN STREAM TERM MATCHES
//
// TERM is a condition if it has the form FIELD=VALUE, and otherwise a text. The search must find MATCHES events. $CHROMIUM names
// the browser, and $GRAVEN_VAULT a vault other than main. The output is one JSON object:
//
//   cpuSeconds   of all processes of the browser, from the request for the page to its verdict
//   peakBytes    the greatest sum of their proportional set sizes in that time, less idleBytes
//   idleBytes    that sum before, with the page of the streams open
//   seconds, matches, events
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import { launch } from './launch.js';

const ticksPerSecond = 100; // USER_HZ
const sampleEvery = 100; // milliseconds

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
const memory = (processes) => processes.reduce((sum, { pid }) => sum + 1024 * Number(/^Pss: +(\d+)/m.exec(readProc(pid, 'smaps_rollup'))?.[1] ?? 0), 0);

const [url, token, stream, term, expected] = process.argv.slice(2);
if (!/^\d+$/.test(expected ?? '')) {
  console.error('usage: node searchcost.js URL TOKEN STREAM TERM MATCHES');
  process.exit(2);
}
process.env.CHROMIUM ??= '/usr/bin/chromium';
const browser = await launch();
try {
  const page = await browser.newPage();
  const site = url.replace(/\/$/, '');
  await page.addInitScript(([name, it]) => sessionStorage.setItem(name, JSON.stringify({ token: it })), [`graven ${site}`, token]);
  const visit = async (query) => {
    await page.goto(`${site}/console/events?${new URLSearchParams({ vault: process.env.GRAVEN_VAULT ?? 'main', ...query })}`);
    await page.waitForFunction(() => document.querySelector('main').ariaBusy === 'false', null, { polling: sampleEvery, timeout: 900_000 });
    assert.equal((await page.textContent('#alarm')) + (await page.textContent('#problem')), '');
  };
  await visit({});

  const idleBytes = memory(browserProcesses());
  const [cpuBefore, began] = [cpuSeconds(), performance.now()];
  let peak = idleBytes;
  const sampler = setInterval(() => (peak = Math.max(peak, memory(browserProcesses()))), sampleEvery);
  await visit({ stream, all: '1', [/^[^=\s]+=/.test(term) ? 'where' : 'text']: term }).finally(() => clearInterval(sampler));
  const [cpu, seconds] = [cpuSeconds() - cpuBefore, (performance.now() - began) / 1000];

  const verdict = await page.textContent('#result');
  const [, matches, events] = (/The whole stream was searched\. (\d+) of the (\d+) events/.exec(verdict) ?? assert.fail(verdict)).map(Number);
  assert.equal(matches, Number(expected), 'the number of matches');
  console.log(JSON.stringify({ cpuSeconds: Number(cpu.toFixed(2)), peakBytes: peak - idleBytes, idleBytes, seconds: Number(seconds.toFixed(2)), matches, events }));
} finally {
  await browser.close();
}
