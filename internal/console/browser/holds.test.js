// A hold on a person in a store with several vaults.
import assert from 'node:assert/strict';
import { serve, sh, story } from './kit.js';

const vkey = sh('graven init --store holding');
const local = (words, input) => sh(`graven --store holding ${words}`, input);
local('vault create calls');
for (const vault of ['main', 'calls']) {
  local(`retention set people --encrypt --vault ${vault}`);
  local(`put note - --class people --data-subject ann --vault ${vault}`, 'about Ann');
}
const clerk = local('grant clerk --role admin');
const server = await serve('holding');

async function place({ page, press, visit }, matter, oneVault) {
  await visit('holds?vault=main');
  await page.selectOption('#kind', 'data-subject');
  for (const [id, text] of [['#matter', matter], ['#name', 'ann'], ['#reason', 'a complaint']]) await page.fill(id, text);
  await page.setChecked('#one-vault', oneVault);
  await press('Place the hold');
}

story('a hold on a person covers the other vaults', async (kit) => {
  await kit.resume(server, vkey);
  await place(kit, 'everywhere', false);
  assert.match(await kit.text('#done'), /proves it\..*in these vaults: calls\./);
  assert.match(local('hold list --vault calls'), /everywhere/);
});

story('the administrator of one vault must say that a hold on a person is only for that one', async (kit) => {
  await kit.resume(server, vkey, clerk);
  await place(kit, 'narrow', false);
  assert.match(await kit.text('#problem'), /vaults that you do not administer.*Only in this vault/);
  assert.doesNotMatch(local('hold list'), /narrow/);
  await place(kit, 'narrow', true);
  assert.match(await kit.text('#done'), /proves it.$/);
  assert.doesNotMatch(local('hold list --vault calls'), /narrow/);
});
