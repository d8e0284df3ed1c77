// The browser's part of a sign-in at an OpenID Connect provider: the authorization code flow with PKCE (RFC 7636).
import { idOf } from '../../verifier/index.js';
import { toBase64, utf8 } from './show.js';

/** @typedef {{ next?: string, purpose: string }} Wishes what the viewer had entered before leaving */

const redirect = location.origin + location.pathname;
const item = `graven sign-in ${redirect}`;

/** @param {Uint8Array} bytes */
const base64url = (bytes) => toBase64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
const random = () => base64url(crypto.getRandomValues(new Uint8Array(32)));

/** The SHA-256 of a text, also on a page without WebCrypto. @param {string} text */
const digest = (text) => Uint8Array.from(idOf(utf8(text)).slice('sha256:'.length).match(/../g) ?? [], (digits) => parseInt(digits, 16));

/**
 * @param {Record<string, string>} message
 * @returns {Promise<{ address: string, token: string }>}
 */
async function post(message) {
  const answer = await fetch('signin', { method: 'POST', headers: { 'X-Requested-With': 'graven-console' }, body: JSON.stringify({ redirect, ...message }) });
  const said = await answer.json().catch(() => null);
  if (!answer.ok || !said) throw new Error(`The sign-in failed: ${said?.message ?? `the server's answer has the status ${answer.status}`}`);
  return said;
}

/** Leaves for the provider's page. @param {Wishes} wishes */
export async function beginSignIn(wishes) {
  const [state, verifier] = [random(), random()];
  const { address } = await post({ state, challenge: base64url(digest(verifier)) });
  sessionStorage.setItem(item, JSON.stringify({ state, verifier, wishes }));
  location.assign(address);
}

/**
 * Takes the provider's answer, but only for the sign-in that this tab has begun.
 * @param {Record<string, string>} query
 * @returns {Promise<Wishes & { token: string }>}
 */
export async function finishSignIn(query) {
  const begun = JSON.parse(sessionStorage.getItem(item) ?? 'null');
  sessionStorage.removeItem(item);
  history.replaceState(null, '', redirect);
  if (!begun || begun.state !== query.state) throw new Error('This sign-in did not begin in this tab, or has already ended. Sign in again.');
  if (query.error) throw new Error(`The provider did not sign you in: ${query.error_description ?? query.error}`);
  return { ...begun.wishes, token: (await post({ code: query.code, verifier: begun.verifier })).token };
}

/** Whom an ID token names, as `graven grant --oidc` takes it, and why a grant may not have matched. @param {string} token */
export function identityOf(token) {
  const payload = atob(token.split('.')[1].replaceAll('-', '+').replaceAll('_', '/'));
  const claims = JSON.parse(new TextDecoder().decode(Uint8Array.from(payload, (c) => c.charCodeAt(0))));
  const verified = String(claims.email_verified ?? (claims.xms_edov === '1' || claims.xms_edov)) === 'true';
  const omitted = claims._claim_names?.groups || claims.hasgroups;
  const notes = [
    claims.email && `the address ${claims.email} is ${verified ? 'verified' : 'not verified'}`,
    omitted && 'the provider left out your groups, because there are too many',
    !omitted && !claims.groups && 'the provider sent no groups',
  ].filter(Boolean);
  return `${claims.iss} ${claims.sub}${notes.length ? ` (${notes.join('; ')})` : ''}`;
}
