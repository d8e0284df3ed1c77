// The extensions of certificates (RFC 5280 section 4.2). A malformed one makes a certificate unusable, even if no
// check depends on it.
import { hex, need } from '../bytes.js';
import { BITS, BOOLEAN, Fields, INTEGER, OCTETS, OID, SEQUENCE, dotted, field, integerOf } from '../check/der.js';
import { readAltNames, readNameConstraints } from './names.js';

/** @import { Value } from '../check/der.js' */

const [KEY_ID, KEY_USAGE, ALT_NAMES, BASIC, NAME_CONSTRAINTS, CRL_POINTS] = [14, 15, 17, 19, 30, 31].map((n) => `2.5.29.${n}`);
const [POLICIES, MAPPINGS, ISSUER_KEY_ID, POLICY_CONSTRAINTS, PURPOSES, INHIBIT_ANY] = [32, 33, 35, 36, 37, 54].map((n) => `2.5.29.${n}`);
const ISSUER_ACCESS = '1.3.6.1.5.5.7.1.1';
const MAY_BE_CRITICAL = [KEY_USAGE, BASIC, CRL_POINTS, POLICIES, MAPPINGS, POLICY_CONSTRAINTS, PURPOSES, INHIBIT_ANY];

/** @type {(ok: unknown, what: string) => void} */
const expect = (ok, what) => need(ok, 'format', `it has an invalid ${what}`);
/** The fields of each SEQUENCE in a SEQUENCE. @param {Fields} [value] */
const itemsOf = (value) => value?.enter().all(SEQUENCE).map(({ body }) => new Fields(body)) ?? [];

/** An object identifier whose arcs fit 31 bits, as Go requires of all but policies. @param {Value} value */
export function identifierOf(value) {
  const id = dotted(value);
  const [top, second, ...arcs] = id.split('.').map(Number);
  expect([40 * top + second, ...arcs].every((arc) => arc < 2 ** 31), 'object identifier');
  return id;
}

/** Reads a BOOLEAN that is false by default. @param {Fields} [fields] */
function readFlag(fields) {
  const body = fields?.optional(BOOLEAN)?.body ?? '\0';
  expect(body === '\0' || body === '\xff', 'boolean');
  return body === '\xff';
}

/** A number of certificates that is unlimited by default. @param {Value} [value] */
function limitOf(value) {
  const limit = value ? integerOf(value) : Infinity;
  expect(limit >= 0, 'limit');
  return limit;
}

/** The nine bits of a key usage, at the top of two bytes. @param {string} bits the body of a BIT STRING */
function usageOf(bits) {
  const [unused, last] = [bits.charCodeAt(0), bits.charCodeAt(bits.length - 1)];
  expect(unused < 8 && last % (1 << unused) === 0, 'key usage');
  return parseInt(hex(bits.slice(1, 3).padEnd(2, '\0')), 16) & 0xff80;
}

/** Policies stay raw, because their arcs may be too large for numbers. @param {(id: string) => Fields | undefined} open */
function readPolicies(open) {
  const listed = itemsOf(open(POLICIES)).map((item) => item.next(OID));
  const ids = new Set(listed.map(({ body }) => body));
  expect(ids.size === listed.length && listed.every(dotted), 'list of policies');
  const constraints = open(POLICY_CONSTRAINTS)?.enter();
  return {
    ids, mappings: itemsOf(open(MAPPINGS)).map((item) => [item.next(OID).body, item.next(OID).body]),
    explicit: limitOf(constraints?.optional(0x80)), mapping: limitOf(constraints?.optional(0x81)), any: limitOf(open(INHIBIT_ANY)?.next(INTEGER)),
  };
}

/** @param {Fields} list */
export function readExtensions(list) {
  /** @type {Map<string, { critical: boolean, value: string }>} */
  const extensions = new Map();
  for (const { body } of list.all(SEQUENCE)) {
    const fields = new Fields(body);
    const id = identifierOf(fields.next(OID));
    need(!extensions.has(id), 'format', `the extension ${id} is repeated`);
    extensions.set(id, { critical: readFlag(fields), value: fields.next(OCTETS).body });
  }
  return extensions;
}

/** What the extensions of a certificate say. @param {ReturnType<typeof readExtensions>} extensions */
export function interpret(extensions) {
  /** @type {(id: string) => Fields | undefined} */
  const open = (id) => (extensions.has(id) ? new Fields(String(extensions.get(id)?.value)) : undefined);
  expect(![KEY_ID, ISSUER_KEY_ID, ISSUER_ACCESS].some((id) => extensions.get(id)?.critical), 'critical extension');
  for (const item of itemsOf(open(ISSUER_ACCESS))) identifierOf(item.next(OID));
  for (const point of itemsOf(open(CRL_POINTS))) if (point.rest[0]?.tag === field(0)) point.enter(field(0)).enter(field(0));
  const [basic, altNames, nameConstraints] = [open(BASIC)?.enter(), readAltNames(open(ALT_NAMES)), readNameConstraints(open(NAME_CONSTRAINTS))];
  const understood = [...MAY_BE_CRITICAL, altNames.length > 0 && ALT_NAMES, nameConstraints.understood && NAME_CONSTRAINTS];
  return {
    isCA: readFlag(basic), pathLength: limitOf(basic?.optional(INTEGER)), usage: usageOf(open(KEY_USAGE)?.next(BITS).body ?? '\0'),
    keyID: open(KEY_ID)?.next(OCTETS).body, issuerKeyID: open(ISSUER_KEY_ID)?.enter().optional(0x80)?.body,
    purposes: open(PURPOSES)?.enter().all(OID).map(identifierOf) ?? [], purposesCritical: Boolean(extensions.get(PURPOSES)?.critical),
    altNames, rawAltNames: extensions.get(ALT_NAMES)?.value, nameConstraints, policies: readPolicies(open),
    hasUnknownCritical: [...extensions].some(([id, { critical }]) => critical && !understood.includes(id)),
  };
}
