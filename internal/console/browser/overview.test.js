// The four questions of the first page.
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { assertUsableAt } from './accessible.js';
import { serve, sh, start, story, tamperWith } from './kit.js';

const vkey = sh('graven init --store firm --origin ledger.example/firm');
const graven = (words, input) => sh(`graven --store firm ${words}`, input);
writeFileSync('firm-logs', `log ${vkey}\nquorum none\n`);
const witness = await start('witness', '--dir', 'firm-witness', '--logs', 'firm-logs', '--name', 'witness.example/notary', '--listen', '127.0.0.1:0');
writeFileSync('firm-policy', `log ${vkey}\nwitness w1 ${witness.vkeys[0]} ${witness.url}\nquorum w1\n`);
graven('witnesses set firm-policy --wait=60s');
graven('put contracts/1 -', 'signed');
const [auditor, reader] = ['audit', 'read'].map((role) => JSON.parse(graven(`grant ${role}er --role ${role} -o json`)).token);
graven('keygen --type recovery --out firm.key >firm.pub');
graven('backup firm-backup --recovery-key firm.pub');
graven('vault create scans --origin ledger.example/scans');
graven('--vault scans put page -', 'a scanned page');
graven('vault create new --origin ledger.example/new');
const block = sh('ls firm/vaults/scans/blocks/open/main-*.blk');
writeFileSync(block, readFileSync(block, 'latin1').replace('a scanned page', 'a spoiled page'), 'latin1');
graven('--vault scans check || test $? = 1');
const server = await serve('firm');
await server.put('contracts/2', 'countersigned'); // its receipt waits for the witness

/** The text of the answers for a vault. */
const answersOf = (page, vault) => page.locator('.card', { has: page.getByRole('heading', { name: vault, exact: true }) }).locator('.question').allTextContents();

story('the first page answers four questions for each vault', async ({ page, login, visit, picture }) => {
  await login(server, vkey);
  const [intact, backedUp, vouched, attention] = await answersOf(page, 'main');
  assert.match(intact, /^Is it intact\?✓ Verified in this browser.*No damage is known.*unverified/);
  assert.match(backedUp, /^Is it backed up\?Yes, except for the newest records\. unverified.*The signing keys were backed up/);
  assert.match(vouched, /^Who else vouches for it\?1 outside party\. unverifiedWitness witness.example\/notary: \d+ records/);
  assert.equal(attention, 'What needs attention?Nothing. unverified');
  assert.equal(await page.locator('.tiles a').first().textContent(), 'Documents 2');
  assert.match(await page.locator('.recent li').first().textContent(), /^admin .*contracts\/2/);
  assert.equal(await page.locator('#menu a[href$="vault=main"]:visible').count(), 8);

  const lacking = await answersOf(page, 'new');
  assert.match(lacking[1], /No backup is known.*How to get a backup.*How to get a key backup/);
  assert.match(lacking[2], /No witness, time stamp or anchor.*How to get an outside witness/);
  assert.equal(lacking[3], 'What needs attention?Nothing besides the missing safeguards that this page names. unverified');
  assert.ok(lacking[2].includes(`graven timestamp now --vault new --server ${server.site}`));

  const damaged = await answersOf(page, 'scans');
  assert.match(damaged[0], /^Is it intact\?No\. The server reports damaged files\. unverifiedpage, written in record/);
  assert.match(damaged[3], /Found in storage: blocks\/open/);
  assert.match(damaged[1], /repair the damage first/);
  assert.equal(await page.locator('.card:has-text("damaged files") .good, .alarmed').count(), 0);

  await visit('trust');
  await page.fill('#vkey', witness.vkeys[0]);
  await page.keyboard.press('Enter');
  await page.locator('#witnesses td').first().waitFor();
  await visit('overview');
  assert.match((await answersOf(page, 'main'))[2], /^Who else vouches for it\?✓ Verified in this browser: witness.example\/notary cosigned the first \d+ records\.$/);
  await page.locator('.commands summary').nth(1).click();
  for (const width of [380, 1200]) {
    await assertUsableAt(page, 'overview', width);
    await picture(`questions-${width}`, true);
  }
});

story('a role that cannot see the status gets no false answer', async ({ page, login }) => {
  await login(server, vkey, reader);
  const answers = await answersOf(page, 'main');
  assert.deepEqual(answers.map((text) => text.includes('Your role cannot see')), [true, true, true, true]);
  assert.match(answers[2], /a signature in the name of witness.example\/notary, which this browser has not checked/);
  assert.doesNotMatch(answers.join(), /No damage|No backup|No witness|Nothing\./);
});

story('a vault that records no reads says so without an error, to a role that can know', async ({ page, login, visit, idle, text, picture }) => {
  await login(server, vkey, auditor);
  await visit('reads?vault=main');
  assert.match(await text('#report'), /^This vault does not record reads\. unverified/);
  assert.equal(await page.locator('#form:visible, #source:visible').count(), 0);
  await picture('reads-off');
  await login(server, vkey, reader);
  await visit('reads?vault=main', idle);
  assert.match(await text('#problem'), /requires the audit role/);
  assert.equal(await text('#report'), '');
});

story('what the server only claims is neither green nor red', async ({ page, resume, visit, picture }) => {
  const markup = '<img src=x onerror=alert(1)>';
  await resume(server, '', auditor);
  await tamperWith(server)(page, 'GetStatus', (status) => ({
    ...status,
    notWritable: 'the disk is full',
    warnings: ['a certificate of the time stamps expires at 2031-02-01T00:00:00Z'],
    recoveryPoint: { heldBack: 'archiving fails: no such bucket' },
    safeguards: {
      ...status.safeguards,
      attesters: [
        { ...status.safeguards.attesters[0], problem: 'disputes' },
        { kind: 'timestamp', name: markup, size: '4', time: '2030-12-01T10:00:00Z', expires: '2031-02-01T00:00:00Z', problem: 'failing' },
        { kind: 'anchor', name: 'log.example', size: '2', problem: 'off' },
      ],
    },
  }));
  await visit('overview');
  const [, backedUp, vouched, attention] = await answersOf(page, 'main');
  assert.match(backedUp, /the continuous backup needs attention/);
  assert.match(vouched, /A witness reports a different history.*Time-stamp authority <img.*Renewal is due by 2031-02-01.*Anchor in the log log.example: 2 records\. It is turned off/);
  assert.match(attention, /5 items.*different history.*failed when it was last asked.*the disk is full.*no such bucket.*expires at 2031/);
  assert.equal(await page.locator('main img, .question .good, .alarmed').count(), 0);
  await picture('questions-claims');
});
