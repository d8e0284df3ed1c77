// The one way to the server. Nothing that comes through here is verified yet: see vault.js.
import { $, fill, h, hex, pre, utf8 } from './show.js';

const server = new URL('..', location.href).href.slice(0, -1);

/** The server has said no, or nothing. `code` is one of the typed API. `erased` is set if it says that a value was erased. */
export class ApiError extends Error {
  constructor(code, message, erased, refusal, sqlstate) {
    super(message);
    this.code = code;
    this.erased = erased;
    this.refusal = refusal;
    this.sqlstate = sqlstate;
  }
}

/** Whether the header Graven-Refusal gave this reason. @param {unknown} error @param {string} reason */
export const refusedFor = (error, reason) => error instanceof ApiError && (error.refusal ?? '').split(', ').includes(reason);

/** Who the viewer is, for as long as this tab lives. */
export const session = {
  open: () => JSON.parse(sessionStorage.getItem(`graven ${server}`)),
  begin: (token, purpose) => sessionStorage.setItem(`graven ${server}`, JSON.stringify({ token, purpose })),
  end: () => sessionStorage.removeItem(`graven ${server}`),
};

const octal = (bytes) => Array.from(bytes, (byte) => `\\${byte.toString(8).padStart(3, '0')}`).join('');

/** A word as a shell takes it, in printable ASCII. */
function quote(word) {
  if (/^[\w+,./:=@-]+$/.test(word)) return word;
  if (/^[ -~]*$/.test(word)) return `'${word.replace(/['\\]/g, "'\\$&'")}'`; // in fish a backslash escapes inside quotes too
  return `"$(printf '${octal(utf8(word))}')"`;
}

const command = (words) => words.flat().filter((w) => w != null).map((w) => quote(String(w))).join(' ');
const calls = new Map(); // the newest of each purpose

/** The five bytes before a message of a streaming method in the Connect protocol. Bodies are ASCII. */
const envelope = ({ length }) => Uint8Array.of(0, length >> 24, length >> 16, length >> 8, length);
const typeOf = (streamed) => (streamed ? 'application/connect+json' : 'application/json');

function note(what, path, body, cli, streamed, more = {}) {
  const purpose = session.open()?.purpose;
  const curl = [purpose ? ['-H', `Graven-Purpose: ${purpose}`] : [], Object.entries(more).flatMap((header) => ['-H', header.join(': ')]), body ? ['-H', `Content-Type: ${typeOf(streamed)}`, streamed ? ['--data-binary', '@-', '-o', '-'] : ['-d', body]].flat() : [], server + path];
  const input = streamed ? `printf '${octal(envelope(body))}%s' ${quote(body)} | ` : '';
  calls.set(what, () => [
    h('h2', {}, what),
    pre(`${input}curl -sSf -H "Authorization: Bearer $GRAVEN_TOKEN" ${command(curl)}`),
    cli && pre(command(['graven', '--server', server, purpose ? ['--read-for', purpose] : [], ...cli])),
  ]);
  $('asked').hidden = false;
}

$('asked').ontoggle = () => fill($('calls'), [...calls.values()].map((show) => show()));

/**
 * Explains an error page, which comes from a proxy: the server's own errors are JSON.
 * @param {number} status
 */
function proxyError(status) {
  const cause = new Map([
    [413, 'the request is too large for a proxy in front of the server'],
    [502, 'a proxy could not reach the server'],
    [504, 'a proxy timed out waiting for the server'],
  ]).get(status);
  return cause ? `${status} (${cause})` : String(status);
}

/** A text as the value of a header, whose characters are bytes. */
export const headerValue = (text) => String.fromCharCode(...utf8(text));

function credentials() {
  const { token, purpose } = session.open() ?? {};
  return {
    'X-Requested-With': 'graven-console', // shows that this page is the server's own, even if a proxy has replaced Host
    ...(token && { Authorization: `Bearer ${token}` }),
    ...(purpose && { 'Graven-Purpose': headerValue(purpose) }),
  };
}

/** @type {string[]} */
let warnings = [];

/** Returns the server's warnings about the last change, once. */
export const takeWarnings = () => warnings.splice(0);

/**
 * Sends a change, once, and returns the answer's JSON. It is not listed among the page's requests. See outcome.js for a lost answer.
 * @param {string} method
 * @param {string} path
 * @param {XMLHttpRequestBodyInit} body
 * @param {Record<string, string>} headers
 * @param {(bytes: number) => void} [sent] Reports the progress, which fetch cannot do.
 */
export async function change(method, path, body, headers = { 'Content-Type': 'application/json' }, sent = undefined) {
  const request = Object.assign(new XMLHttpRequest(), { responseType: 'json' });
  request.open(method, server + path);
  for (const header of Object.entries({ ...credentials(), ...headers })) request.setRequestHeader(...header);
  if (sent) request.upload.onprogress = ({ loaded }) => sent(loaded);
  warnings = [];
  await new Promise((ended) => Object.assign(request, { onloadend: ended }).send(body));
  const { status, response: said, responseURL } = request;
  if (status === 0 || responseURL !== new URL(server + path).href) throw new ApiError('unavailable', 'The server did not answer.');
  if (status < 300 && said) {
    const warned = request.getResponseHeader('Graven-Warning');
    warnings = warned ? [...said.warnings ?? [warned]] : [];
    return said;
  }
  const message = said?.message ? `The server says: ${said.message}` : `The server's answer has the status ${proxyError(status)}.`;
  const code = said?.code ?? (status >= 400 && status < 500 ? 'failed_precondition' : undefined); // a proxy has refused it
  throw Object.assign(new ApiError(code, message, undefined, request.getResponseHeader('Graven-Refusal')), { kind: request.getResponseHeader('Graven-Error') });
}

/**
 * Sends a request. `what` says what it is for, `cli` which words of the command ask the same. With `once` it is never repeated.
 * `binary` is the body as protobuf, which is then sent in its place, and answered in that form.
 */
export async function ask(what, cli, path, body, { streamed = false, once = false, more = {}, binary = undefined } = {}) {
  note(what, path, body, cli, streamed, more);
  const headers = { ...credentials(), ...more, ...(body && { 'Content-Type': binary ? 'application/proto' : typeOf(streamed) }) };
  for (let tries = 1; ; tries++) {
    const answer = await fetch(server + path, { method: body ? 'POST' : 'GET', headers, body: streamed ? new Blob([envelope(body), body]) : binary ?? body, cache: 'no-store', redirect: 'error', signal: body && AbortSignal.timeout(60_000) }).catch(() => {
      throw new ApiError('unavailable', 'The server is not responding. This page shows only what was loaded earlier.');
    });
    if (answer.ok) return answer;
    if (answer.status === 403) calls.delete(what); // it would fail for who copies it
    const said = await answer.json().catch(() => null);
    const erased = said?.erased ?? said?.details?.[0]?.debug?.erased;
    if (answer.status !== 503 || once || tries === 5 || said?.reason === 'no_key') throw new ApiError(said?.code ?? ([502, 503, 504].includes(answer.status) ? 'unavailable' : undefined), `The server returned an error: ${said?.message ?? proxyError(answer.status)}`, erased, answer.headers.get('Graven-Refusal'), said?.sqlstate);
    await new Promise((go) => setTimeout(go, tries * 1000 * (0.5 + Math.random()))); // it is busy, or bounds the rate
  }
}

export const asciiJSON = (message) => JSON.stringify(message).replace(/[^ -~]/g, (c) => `\\u${hex(c.charCodeAt(0)).padStart(4, '0')}`);

/** Calls a method of the typed API. */
export async function call(what, cli, method, message, service = 'LedgerService', more = {}) {
  return (await ask(what, cli, `/graven.v1.${service}/${method}`, asciiJSON(message), { more })).json();
}

/** Lists the vaults. `gap` says why one may be missing, and is empty if the list is complete. */
export async function listVaults() {
  const answer = await ask('List of vaults', ['vault', 'list'], '/graven.v1.LedgerService/ListVaults', '{}');
  const gap = answer.headers.get('Graven-Complete') === 'false' ? 'This node has not caught up with its cluster, so it may not know every vault. Reload the page later.' : '';
  return { vaults: (await answer.json()).vaults ?? [], gap };
}
