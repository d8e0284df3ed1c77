// Alternative names and their constraints (RFC 5280 sections 4.2.1.6 and 4.2.1.10). As in Go's crypto/x509, only four
// kinds of names count, and a domain includes its subdomains in each of them.
import { need, numberOf, orNull } from '../bytes.js';
import { Fields, SEQUENCE, field, split } from '../check/der.js';

/** @import { Value } from '../check/der.js' */
/** @import { Certificate } from './certificate.js' */

const [EMAIL, DNS, URI, IP] = [0x81, 0x82, 0x86, 0x87];
const IPV4_IN_IPV6 = `${'\0'.repeat(10)}\xff\xff`;

/** @param {Value} name */
const isKnown = ({ tag }) => [EMAIL, DNS, URI, IP].includes(tag);
/** @param {string} text */
const isDomain = (text) => text === '' || text.split('.').every((label) => /^[!-~]+$/.test(label));
/** @param {string} host */
const isAddress = (host) => /^\d+(\.\d+){3}$|:/.test(host);

/** Splits an email address, or returns null. Quoted local parts are not supported. @param {string} text */
function mailboxOf(text) {
  const [, local, domain] = /^([\w!#-'*+./=?^`{-~-]+)@(.*)$/.exec(text) ?? [];
  return local && isDomain(local) && isDomain(domain) ? { local, domain: domain.toLowerCase() } : null;
}

/** The host of a URI (RFC 3986), '' if it has none, or null if the URI is malformed. @param {string} uri */
function hostOf(uri) {
  if (/[^ -~]|%(?![\da-f]{2})/i.test(uri)) return null;
  const rest = uri.replace(/^[a-z][a-z\d+.-]*:/i, '');
  if (!rest.startsWith('//')) return rest === uri && /^[^/?#]*:/.test(uri) ? null : '';
  const host = /^\/\/(?:[\w!$-.:;=~]*@)?([\w!$&-.;=~]*|\[[\da-f:]+\])(?::\d*)?(?:[/?#]|$)/i.exec(rest)?.[1];
  if (host?.startsWith('[')) return orNull(() => new URL(`http://${host}`).host);
  return host !== undefined && isDomain(host) ? host : null;
}

/** @param {Value} name */
function isName({ tag, body }) {
  if (tag === IP) return body.length === 4 || body.length === 16;
  return tag === URI ? hostOf(body) !== null : !/[\x80-\xff]/.test(body);
}

/** @param {string} body an address and its mask */
const networkOf = (body) => [body.slice(0, body.length / 2), body.slice(body.length / 2)].map(numberOf);

/** @param {Value} base */
function isConstraint({ tag, body }) {
  if (tag === IP) return [8, 32].includes(body.length) && /^1*0*$/.test(networkOf(body)[1].toString(2).padStart(4 * body.length, '0'));
  if (tag === EMAIL && body.includes('@')) return mailboxOf(body) !== null;
  if (tag === URI && isAddress(body)) return false;
  return isDomain(body.replace(/^\.(?=.)/, ''));
}

/** @param {Fields} [extension] */
export function readAltNames(extension) {
  const names = extension?.enter().rest.filter(isKnown) ?? [];
  need(names.every(isName), 'format', 'a certificate has an invalid alternative name');
  return names;
}

/** @param {Fields} [extension] */
export function readNameConstraints(extension) {
  if (!extension) return { permitted: [], excluded: [], understood: true };
  const fields = extension.enter();
  const [permitted, excluded] = [0, 1].map((n) => new Fields(fields.optional(field(n))?.body ?? '').all(SEQUENCE).map(({ body }) => split(body)[0]));
  fields.end();
  extension.end();
  const all = [...permitted, ...excluded];
  need(all.length > 0 && all.every(Boolean) && all.filter(isKnown).every(isConstraint), 'format', 'a certificate has invalid name constraints');
  return { permitted: permitted.filter(isKnown), excluded: excluded.filter(isKnown), understood: all.every(isKnown) };
}

/** The domain in a name, in lower case, or null if constraints cannot be applied to the name. @param {Value} name */
function domainOf({ tag, body }) {
  if (tag === EMAIL) return mailboxOf(body)?.domain ?? null;
  if (tag === DNS) return isDomain(body) ? body.toLowerCase() : null;
  const host = hostOf(body);
  return host && !isAddress(host) ? host.toLowerCase() : null;
}

/** A wildcard is excluded if any of its names is. @type {(name: Value, base: string, excluding: boolean) => boolean} */
function isWithin(name, base, excluding) {
  if (name.tag === IP) {
    const [network, mask] = networkOf(base);
    return base.length === 2 * name.body.length && (numberOf(name.body) & mask) === network;
  }
  const [domain, suffix, mailbox] = [String(domainOf(name)), base.toLowerCase(), name.tag === EMAIL && mailboxOf(base)];
  if (mailbox) return mailbox.local === mailboxOf(name.body)?.local && mailbox.domain === domain;
  const parent = (/** @type {string} */ text) => text.replace(/^[^.]*/, '');
  if (excluding && domain[0] === '*' && parent(domain) && parent(domain) === parent(suffix)) return true;
  return suffix === '' || domain === suffix || domain.endsWith(suffix[0] === '.' ? suffix : `.${suffix}`);
}

/** Implementations disagree on networks with host bits, and on IPv4 within IPv6. @param {Value} base */
function isAmbiguous({ body }) {
  const [network, mask] = networkOf(body);
  return (network & mask) !== network || body.startsWith(IPV4_IN_IPV6);
}

/** @type {(name: Value, constraints: { permitted: Value[], excluded: Value[] }) => boolean} */
function isAllowed(name, constraints) {
  if (constraints.permitted.length + constraints.excluded.length === 0) return true;
  const [permitted, excluded] = [constraints.permitted, constraints.excluded].map((bases) => bases.filter(({ tag }) => tag === name.tag));
  const isUnclear = name.tag === IP ? name.body.startsWith(IPV4_IN_IPV6) || [...permitted, ...excluded].some(isAmbiguous) : domainOf(name) === null;
  if (isUnclear || excluded.some(({ body }) => isWithin(name, body, true))) return false;
  return permitted.length === 0 || permitted.some(({ body }) => isWithin(name, body, false));
}

/** Reports whether all issuers of each certificate allow its names. @param {Certificate[]} chain from the leaf to the root */
export const keepsNameConstraints = (chain) =>
  chain.every(({ altNames }, i) => chain.slice(i + 1).every(({ nameConstraints }) => altNames.every((name) => isAllowed(name, nameConstraints))));
