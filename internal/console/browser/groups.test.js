// Sign-in by group, against a provider that this project did not write.
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text as readAll } from 'node:stream/consumers';
import { directory } from './directory.js';
import { sh, start, story } from './kit.js';

const accounts = {
  ann: { groups: ['auditors', ...Array.from({ length: 617 }, () => randomUUID())], realm_access: { roles: ['scanner'] } },
  kim: { email: 'Kim@example.com', email_verified: true },
  mal: { email: 'kim@example.com', email_verified: false, groups: ['guests'] },
};
const { issuer, register } = await directory(accounts);

async function serveTenant() {
  sh(`mkdir firms; graven init --store firms/acme >firm.vkey
    graven --store firms/acme grant auditors --role audit --oidc-group '${issuer} auditors'
    graven --store firms/acme grant scanners --role append --prefix scans/ --oidc-claim '${issuer} realm_access.roles=scanner'
    graven --store firms/acme grant kimberly --role read --oidc-email '${issuer} KIM@example.com'`);
  const server = await start('serve', '--tenants', 'firms', '--listen', '127.0.0.1:0', '--sql-listen', '127.0.0.1:0', '--token-file', 'token', '--drain', '0s', '--oidc-issuer', issuer, '--oidc-audience', 'graven', '--oidc-scopes', 'email,groups');
  const site = `${server.url.replace('127.0.0.1', 'localhost')}/t/acme`;
  register({ client_id: 'graven', token_endpoint_auth_method: 'none', redirect_uris: [`${site}/console/login`] });
  sh(`curl -sf -m 60 --retry 60 --retry-delay 1 --retry-all-errors ${site}/readyz`); // a worker starts after the address is printed
  return { ...server, site };
}

async function signIn({ page, context, idle }, { site }, name) {
  await context.clearCookies();
  await page.goto(`${site}/console/login?next=access%3Fvault%3Dmain`);
  await idle();
  await page.click('#provider');
  await page.getByRole('link', { name }).click();
}

/** Returns all that the server sends over PostgreSQL's protocol for one query. */
async function askSQL({ sql }, database, password, query) {
  const message = (kind, body) => {
    const length = Buffer.alloc(4);
    length.writeUInt32BE(body.length + 4);
    return Buffer.concat([Buffer.from(kind), length, Buffer.from(body)]);
  };
  const socket = connect(Number(/127\.0\.0\.1:(\d+)/.exec(sql)[1]), '127.0.0.1');
  socket.write(Buffer.concat([message('', `\0\x03\0\0user\0x\0database\0${database}\0\0`), message('p', `${password}\0`), message('Q', `${query}\0`), message('X', '')]));
  return readAll(socket);
}

async function workAsMember(kit, server) {
  await signIn(kit, server, 'ann');
  await kit.sees('#grants', 'realm_access.roles=scanner');
  await kit.calm();
  assert.match(await kit.text('#you'), new RegExp(`ann@${issuer}.*audit.*the whole vault.*append.*scans/`));

  const { token } = await kit.page.evaluate((site) => JSON.parse(sessionStorage.getItem(`graven ${site}`)), server.site);
  assert.ok(token.length >= 32 << 10, `the token has only ${token.length} bytes`);
  writeFileSync('id-token', token, { mode: 0o600 });
  const asAnn = (words) => sh(`env -u GRAVEN_TOKEN graven --server ${server.site} --vkey @firm.vkey --token-file id-token ${words}`);
  const { seq } = JSON.parse(asAnn('put scans/1 -o json'));
  assert.ok(asAnn(`show ${seq}`).includes(`ann@${issuer}`));
  assert.throws(() => asAnn('put other'), /only to keys that begin with "scans\/"/);
  assert.match(await askSQL(server, 'acme/main', token, "SELECT 'I am ' || current_user"), new RegExp(`I am ann@${issuer}`));
}

// Through the gateway, a token takes the longest way.
story('people sign in to a tenant by group, by role and by a verified address', async (kit) => {
  const server = await serveTenant();
  await signIn(kit, server, 'mal');
  await kit.sees('#problem', 'the address kim@example.com is not verified');
  await workAsMember(kit, server);
  await signIn(kit, server, 'kim');
  await kit.sees('#you', 'kimberly');
  await server.stop();
});
