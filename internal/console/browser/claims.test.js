// The end user behind an application's token.
import assert from 'node:assert/strict';
import { serve, sh, story } from './kit.js';

const vkey = sh('graven init --store claims');
const local = (words, input) => sh(`graven --store claims ${words}`, input);
local('sql', 'CREATE TABLE visits (id int PRIMARY KEY, pulse int) WITH (require_reason = on)');
const [app, clerk] = ['edc-app --role append,read', 'clerk --role read,prove --prefix forms/'].map((words) => local(`grant ${words}`));
const server = await serve('claims');

async function send(method, path, body, headers) {
  const answer = await fetch(server.url + path, { method, body, headers: { Authorization: `Bearer ${app}`, 'Content-Type': 'application/json', ...headers } });
  assert.ok(answer.ok, await answer.text());
}
for (const [user, reason, sql] of [['<b>kim</b>', 'first entry', 'INSERT INTO visits VALUES (1, 27)'], ['lee', 'withdrawn', 'DELETE FROM visits']]) {
  await send('POST', '/sql/main', JSON.stringify([{ sql: `SET LOCAL graven.claimed_actor = '${user}'` }, { sql: `SET LOCAL graven.reason = '${reason}'` }, { sql }]));
}
await send('PUT', '/values/main/forms/1', '{}', { 'Graven-Claimed-Actor': 'kim' });

story('a claimed actor is shown beside the actor', async ({ page, resume, visit, sees, text }) => {
  await resume(server, vkey);
  await visit('row?vault=main&table=visits&id=a1');
  await sees('main tr', /edc-appclaims to act for leeReason: withdrawndelete/);
  await sees('main tr', /edc-appclaims to act for <b>kim<\/b>Reason: first entryinsert/);
  await visit('log?vault=main');
  await sees('#records tr', /edc-app added the document forms\/1claims to act for kim/);
  await page.locator('#records tr', { hasText: /edc-app deleted a row from the table visitsclaims to act for lee.*withdrawn/ }).locator('a').first().click();
  await sees('#about', /^Actoredc-appclaims to act for lee.*Reasonwithdrawn/);
  await visit('key?vault=main&key=forms/1');
  assert.match(await text('#change'), /^Created byedc-appclaims to act for kim.*No reason was given\.$/);
});

story('a grant for a prefix gets the claimed actor unverified', async ({ page, resume, visit, sees }) => {
  await resume(server, vkey, clerk);
  await visit('key?vault=main&key=forms/1');
  await sees('#change', /^Created byhidden from you.*claims to act for kim/);
  assert.equal(await page.locator('#change div:has(> .quiet:text("claims to act for")) > .word').count(), 1);
});
