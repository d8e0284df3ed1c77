// Lets a new tab take over the login of an open one. The access token goes from tab to tab, and is written to no shared storage.
import { session } from './api.js';

const patience = 100; // milliseconds to wait for further answers after the first
const base = new URL('..', location.href);
const channel = new BroadcastChannel(`graven ${base.href}`); // each tenant has its own

// Every page of an origin can listen on the channel. Below a path, the origin also has other tenants or applications.
const hasOwnOrigin = base.pathname === '/';

channel.addEventListener('message', ({ data }) => {
  const own = session.open();
  if (!own) return;
  if (data.kind === 'ask' && hasOwnOrigin) channel.postMessage({ kind: 'offer', login: own });
  if (data.kind === 'logout' && data.token === own.token) {
    session.end();
    location.replace('login');
  }
});

/** Logs out in this tab, and in the others with the same access token. */
export function logOut() {
  if (hasOwnOrigin) channel.postMessage({ kind: 'logout', token: session.open()?.token });
  session.end();
  location.replace('login');
}

/**
 * Asks the other tabs for their login. It calls `use` if all that answer have the same one, because the viewer must choose otherwise.
 * @param {(login: { token: string, purpose: string }) => void} use
 */
export function borrowLogin(use) {
  /** @type {Set<string>} */
  const offers = new Set();
  channel.addEventListener('message', ({ data }) => {
    if (data.kind !== 'offer') return;
    if (offers.size === 0) setTimeout(() => offers.size === 1 && use(data.login), patience);
    offers.add(JSON.stringify(data.login));
  });
  channel.postMessage({ kind: 'ask' });
}
