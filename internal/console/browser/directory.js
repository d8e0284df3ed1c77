// npm's oidc-provider on loopback, with a login page that signs in whoever follows a link.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { after } from 'node:test';
import Provider from 'oidc-provider';

const hour = 3600;

const configuration = (accounts, client) => ({
  clients: [client],
  jwks: { keys: [generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ format: 'jwk' })] },
  cookies: { keys: [randomUUID()] },
  claims: { email: ['email', 'email_verified'], groups: ['groups', 'realm_access'] },
  conformIdTokenClaims: false, // the claims go into the ID token, and not only to the UserInfo endpoint
  features: { devInteractions: { enabled: false } },
  findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...accounts[sub] }) }),
  ttl: { AccessToken: hour, Grant: hour, IdToken: hour, Interaction: hour, Session: hour },
});

async function interact(provider, accounts, request, response) {
  const accountId = new URL(request.url, provider.issuer).searchParams.get('as');
  if (!accountId) {
    response.writeHead(200, { 'Content-Type': 'text/html' }).end(Object.keys(accounts).map((name) => `<a href="?as=${name}">${name}</a>`).join(' '));
    return;
  }
  const { params } = await provider.interactionDetails(request, response);
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  await provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

/** Listens at once, but is unavailable until `register` has the client, whose address is known only later. */
export async function directory(accounts) {
  let answer = (_, response) => response.writeHead(503).end();
  const server = createServer((request, response) => answer(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => {
    server.close();
    server.closeAllConnections();
  });
  const issuer = `http://localhost:${server.address().port}`;
  const register = (client) => {
    const provider = new Provider(issuer, configuration(accounts, client));
    const protocol = provider.callback();
    answer = (request, response) => (request.url.startsWith('/interaction/') ? interact(provider, accounts, request, response) : protocol(request, response));
  };
  return { issuer, register };
}
