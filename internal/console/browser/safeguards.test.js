// Each safeguard of a real server breaks in turn. The command, the first page and the metrics must agree.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs';
import { createServer, request } from 'node:http';
import { setTimeout } from 'node:timers/promises';
import { sh, start, story, token } from './kit.js';

/** A way to a service, which can be cut. */
async function wayTo(service) {
  const way = { cut: false, url: '' };
  const proxy = createServer((asked, answer) => {
    if (way.cut) return answer.writeHead(503).end();
    const forwarded = request(service + asked.url, { method: asked.method, headers: asked.headers }, (r) => r.pipe(answer.writeHead(r.statusCode, r.headers)));
    return asked.pipe(forwarded.on('error', () => answer.destroy()));
  });
  await once(proxy.listen(0, '127.0.0.1').unref(), 'listening');
  return Object.assign(way, { url: `http://127.0.0.1:${proxy.address().port}` });
}

function alter(from, to) {
  const block = 'guarded/vaults/main/blocks/open/main-00000000.blk';
  const file = openSync(block, 'r+');
  writeSync(file, to, readFileSync(block).indexOf(from));
  closeSync(file);
}

/** Serves a restored store, whose scheduled shred fails until its holds are confirmed. */
async function serveGuarded() {
  const vkey = sh('graven init --store unguarded --origin ledger.example/guarded');
  writeFileSync('guarded-logs', `log ${vkey}\nquorum none\n`);
  const notary = await start('witness', '--dir', 'guarded-witness', '--logs', 'guarded-logs', '--name', 'witness.example/notary', '--listen', '127.0.0.1:0');
  const [witness, authority] = await Promise.all([notary.url, process.env.TSA_URL].map(wayTo));
  writeFileSync('guarded-policy', `log ${vkey}\nwitness w1 ${notary.vkeys[0]} ${witness.url}\nquorum w1\n`);
  sh(`graven keygen --type recovery --out guarded.key >guarded.pub
    graven --store unguarded backup guarded-copy --recovery-key guarded.pub
    export GRAVEN_STORE=guarded
    graven restore guarded-copy --recovery-key guarded.key
    graven adopt --nothing-newer
    echo 'dose: 5 mg' | graven put dose -
    graven retention set brief --encrypt --keep 1y
    graven timestamp set --tsa ${authority.url} --tsa-root tsa-root.pem --every 1s
    graven witnesses set guarded-policy
    mkdir -p guarded-disks/archive guarded-disks/keys
    ln -s guarded-disks guarded-backup; ln -s guarded-disks guarded-key_backup`);
  const server = await start('serve', '--store', 'guarded', '--listen', '127.0.0.1:0', '--debug-listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s',
    '--archive', 'guarded-backup/archive', '--key-backup', 'guarded-key_backup/keys', '--recovery-key', 'guarded.pub', '--archive-every', '500ms', '--shred-every', '1h',
    '--witness-timeout', '1m', '--public-url', 'http://ledger.example');
  return { server: { ...server, site: server.url.replace('127.0.0.1', 'ledger.example') }, vkey, witness, authority };
}

story('each broken safeguard shows everywhere, until it is repaired', async ({ t, page, resume, visit, picture }) => {
  const { server, vkey, witness, authority } = await serveGuarded();
  const graven = (words) => sh(`graven --server ${server.url} --vkey '${vkey}' ${words}`);
  const names = { backup: 'backup', key_backup: 'key backup', witness: 'witness', timestamp: 'time stamp', scrub: 'scrub', schedules: 'schedules' };
  const metrics = async () => (await fetch(`${server.debug}/metrics`)).text();
  const shows = async (kind = '') => {
    const counts = (name) => kind !== 'scrub' || name !== 'backup'; // a backup fails too if it meets the damage
    const matches = (text, pattern) => [...text.matchAll(pattern)].map((found) => found[1].trim()).filter(counts).join();
    while (matches(await metrics(), /^graven_safeguard_failing\{safeguard="(\w+)".* 1$/gm) !== kind) await setTimeout(200, null, { signal: t.signal });
    assert.equal(matches(graven('status'), /^safeguard {2}(.*?) {2,}failing/gm), names[kind] ?? '');
    await visit('overview');
    const rows = await page.locator('.safeguards tbody tr').allInnerTexts();
    assert.equal(rows.length, graven('status').match(/^safeguard /gm).length);
    assert.equal(matches(rows.join('\n').toLowerCase(), /^(.*)\s+failing\s/gm), names[kind] ?? '');
  };
  const put = () => fetch(`${server.url}/values/main/k`, { method: 'PUT', body: 'v', headers: { Authorization: `Bearer ${token}` } });

  await resume(server);
  await shows('schedules');
  await picture('safeguards', true);
  graven('hold confirm');
  for (const kind of ['backup', 'key_backup']) {
    sh(`ln -sfn token guarded-${kind}`); // a file in place of the disk
    await put();
    await shows(kind);
    sh(`ln -sfn guarded-disks guarded-${kind}`);
  }
  for (const [kind, way] of [['witness', witness], ['timestamp', authority]]) {
    way.cut = true;
    await put();
    await shows(kind);
    way.cut = false;
  }
  while (!/^graven_timestamp_waiting_seconds\S* 0$/m.test(await metrics())) await setTimeout(200, null, { signal: t.signal });
  alter('5 mg', '9 mg');
  graven('check || test $? = 1');
  await shows('scrub');
  alter('9 mg', '5 mg');
  graven('check');
  await shows();
  await server.stop();
});
