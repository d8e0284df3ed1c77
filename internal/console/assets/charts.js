import { ask } from './lib/api.js';
import { chart } from './lib/draw.js';
import { every, ifAllowed, start } from './lib/page.js';
import { $, fill, h, number, size } from './lib/show.js';
import { openVault } from './lib/vault.js';

const perSecond = (n) => `${n < 1 ? Number(n.toPrecision(2)) : number(n)}/s`;
const milliseconds = (n) => `${number(n)} ms`;

/** What `measure` gives for each two neighbours, where that is a number. */
const between = (samples, measure) => samples.slice(1).map((s, i) => [s.at, measure(samples[i], s)]).filter(([, value]) => Number.isFinite(value));
const rate = (a, b) => (1000 * (b.size - a.size)) / (b.at - a.at);

start(async () => {
  const vault = await openVault();
  const past = (await vault.spread(24)).map((r) => ({ at: Date.parse(r.time), size: r.seq + 1 }));
  fill($('size'), chart(past.map((s) => [s.at, s.size]), (n) => number(Math.round(n))));
  const apart = past.reduce((kept, s) => (s.at - kept.at(-1).at < 1000 ? kept : [...kept, s]), [past[0]]); // two records in a millisecond are no rate
  fill($('pace'), chart(apart.slice(1).flatMap((s, i) => [apart[i].at, s.at].map((at) => [at, rate(apart[i], s)])), perSecond));

  let live = [];
  const look = async () => {
    const began = performance.now();
    await vault.update();
    const sample = { at: Date.now(), trip: performance.now() - began, size: vault.size };
    const status = await ifAllowed(vault.saidStatus());
    const { writes } = (await (await ifAllowed(ask('Server status', null, '/status')))?.json()) ?? {};
    live = [...live.slice(-299), { ...sample, ...writes && { count: writes.count, seconds: writes.seconds }, bytes: Number(status?.logBytes) + Number(status?.blockBytes) }];
    const withheld = () => h('p', { class: 'quiet' }, 'Your access token does not allow viewing this figure.');
    fill($('rate'), chart(between(live, rate), perSecond));
    fill($('trip'), chart(live.map((s) => [s.at, s.trip]), milliseconds));
    fill($('bytes'), status ? chart(live.map((s) => [s.at, s.bytes]), size) : withheld());
    const latencies = between(live, (a, b) => (1000 * (b.seconds - a.seconds)) / (b.count - a.count));
    const latency = latencies.length > 1 ? chart(latencies, milliseconds) : h('p', { class: 'quiet' }, 'Waiting for writes.');
    fill($('latency'), writes ? latency : withheld());
  };
  await look();
  every(1000, look);
});
