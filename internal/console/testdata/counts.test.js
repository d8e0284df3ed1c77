import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Tally, othersIn } from './counts.js';

const batches = (stream, n) => Array.from({ length: n }, (_, i) => `events/${stream}/2027-01-01T00/${i}.batch`);

/** Counts the keys with a prefix as a page does, and the requests that this takes. */
async function count(names, text) {
  const all = names.toSorted().map((name) => ({ key: Uint8Array.from(Buffer.from(name)), name, type: name.endsWith('.batch') ? 'application/vnd.graven.events.v2' : '' }));
  const within = (prefix) => all.filter(({ name }) => name.startsWith(Buffer.from(prefix).toString()));
  let requests = 0;
  const keys = {
    vault: { saidStreams: async () => ++requests && all.filter(({ type }) => type).map(({ name }) => ({ name: name.split('/')[1] })).concat({ name: 'party' }) },
    count: async ({ prefix }) => ++requests && within(prefix).length,
    list: async ({ prefix, limit }) => ++requests && { entries: within(prefix).slice(0, limit) },
  };
  const prefix = Buffer.from(text);
  const tally = new Tally(await othersIn(keys, prefix)).addFolder(prefix, within(prefix).length);
  return { text: tally.text(), headline: tally.headline, requests };
}

test('batches and the records of offline writers are not documents', async () => {
  const names = ['a.txt', 'events/agenda.txt', 'events/party/1.jpg', 'events/party/2.jpg', '.graven-lanes/lanes/1', ...batches('app', 2000), ...batches('app2', 1)];
  for (const [prefix, expected] of Object.entries({
    '': '4 documents, 2,001 batches of events, 1 record of an offline writer', ev: '3 documents, 2,001 batches of events', 'events/party/': '2 documents',
    'events/app': '2,001 batches of events', 'events/app2/2027': '1 batch of events', a: '1 document', 'none/': '0 documents',
  })) assert.equal((await count(names, prefix)).text, expected);
  const { headline, requests } = await count(names, '');
  assert.deepEqual([headline, requests], [{ label: 'Documents', count: 4 }, 7]);
});

test('with very many streams, the count says that it has both', async () => {
  const { headline, requests } = await count(['a', ...Array.from({ length: 500 }, (_, i) => batches(`s${i}`, 1)).flat()], '');
  assert.deepEqual([headline, requests], [{ label: 'Documents and batches of events', count: 501 }, 3]);
});
