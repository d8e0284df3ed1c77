// An OpenID Connect provider on loopback, which signs in whoever presses a button.
import assert from 'node:assert/strict';
import { createHash, generateKeyPairSync, randomUUID, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { after } from 'node:test';

export async function provider(client, secret) {
  const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const codes = new Map();
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, issuer);
    const json = (status, value) => response.writeHead(status, { 'Content-Type': 'application/json' }).end(JSON.stringify(value));
    if (pathname === '/keys') return json(200, { keys: [publicKey.export({ format: 'jwk' })] });
    if (pathname === '/authorize') {
      const asked = Object.fromEntries(searchParams);
      assert.deepEqual([asked.client_id, asked.response_type, asked.scope, asked.code_challenge_method], [client, 'code', 'openid', 'S256']);
      const back = (name, answer) => `<a href="${asked.redirect_uri}?${new URLSearchParams({ state: asked.state, ...answer })}">${name}</a>`;
      const people = ['olga', 'carol', 'stranger'].map((sub) => {
        const code = randomUUID();
        codes.set(code, { ...asked, sub });
        return back(sub, { code });
      });
      return response.writeHead(200, { 'Content-Type': 'text/html' }).end(people.join(' ') + back('Cancel', { error: 'access_denied' }));
    }
    if (pathname !== '/token') return json(200, { issuer, jwks_uri: `${issuer}/keys`, authorization_endpoint: `${issuer}/authorize`, token_endpoint: `${issuer}/token` });
    const form = new URLSearchParams(await text(request));
    const asked = codes.get(form.get('code'));
    codes.delete(form.get('code'));
    if (request.headers.authorization !== `Basic ${btoa(`${client}:${secret}`)}`) return json(401, { error: 'invalid_client' });
    if (asked?.redirect_uri !== form.get('redirect_uri') || asked.code_challenge !== createHash('sha256').update(form.get('code_verifier')).digest('base64url')) return json(400, { error: 'invalid_grant' });
    const signed = `${encode({ alg: 'RS256' })}.${encode({ iss: issuer, aud: client, sub: asked.sub, nonce: asked.nonce, exp: Math.floor(Date.now() / 1000) + 3600 })}`;
    return json(200, { access_token: 'unused', token_type: 'Bearer', id_token: `${signed}.${sign('sha256', Buffer.from(signed), privateKey).toString('base64url')}` });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://localhost:${server.address().port}`;
  after(() => {
    server.close();
    server.closeAllConnections();
  });
  return issuer;
}
