// X.509 certificates and their chains (RFC 5280), checked as Go's crypto/x509 checks them for a time-stamp authority.
// WebCrypto verifies the signatures. What this module cannot judge is an error with the code "version".
// What it must refuse without a sign of tampering is an error with the code "untrusted".
import { ProofError, base64, bytesOf, hex, need, orNull, rawOf, textOf } from '../bytes.js';
import { BITS, BOOLEAN, Fields, INTEGER, OCTETS, OID, SEQUENCE, SET, dotted, field, only, split, timeOf } from '../check/der.js';
import { signs } from '../note.js';
import { readText } from '../saved.js';

/** @typedef {ReturnType<typeof readCertificate>} Certificate */
/** @typedef {{ kind: 'rsa' | 'pss' | 'ecdsa' | 'ed25519', hash: string, salt?: number }} Algorithm */

export const RSA = '1.2.840.113549.1.1.1';
export const PSS = '1.2.840.113549.1.1.10';
export const EC = '1.2.840.10045.2.1';
export const TIME_STAMPING = '1.3.6.1.5.5.7.3.8';
const ED25519 = '1.3.101.112';
/** @type {Record<string, string | undefined>} */
export const HASH_NAMES = { '2.16.840.1.101.3.4.2.1': 'SHA-256', '2.16.840.1.101.3.4.2.2': 'SHA-384', '2.16.840.1.101.3.4.2.3': 'SHA-512' };
/** @type {Record<string, Algorithm | undefined>} */
export const ALGORITHMS = Object.fromEntries(['SHA-256', 'SHA-384', 'SHA-512'].flatMap((hash, i) => [
  [`1.2.840.113549.1.1.${11 + i}`, { kind: 'rsa', hash }], [`1.2.840.10045.4.3.${2 + i}`, { kind: 'ecdsa', hash }]]));
/** @type {Record<string, [string, number] | undefined>} the name, and the bytes of a number */
const CURVES = { '1.2.840.10045.3.1.7': ['P-256', 32], '1.3.132.0.34': ['P-384', 48], '1.3.132.0.35': ['P-521', 66] };
/** @type {Record<string, string | undefined>} */
const ATTRIBUTES = { '2.5.4.3': 'CN', '2.5.4.5': 'SERIALNUMBER', '2.5.4.6': 'C', '2.5.4.7': 'L', '2.5.4.8': 'ST', '2.5.4.10': 'O', '2.5.4.11': 'OU' };
const [KEY_ID, KEY_USAGE, ALT_NAMES, BASIC, NAME_CONSTRAINTS, MAPPINGS, ISSUER_KEY_ID, POLICY_CONSTRAINTS, PURPOSES] = [14, 15, 17, 19, 30, 33, 35, 36, 37].map((n) => `2.5.29.${n}`);
const MAY_BE_CRITICAL = [KEY_USAGE, ALT_NAMES, BASIC, NAME_CONSTRAINTS, MAPPINGS, POLICY_CONSTRAINTS, PURPOSES, '2.5.29.31', '2.5.29.32', '2.5.29.54'];
const CERT_SIGN = 0x0400; // of the first two bytes of the key usage
const MAX_SIGNATURE_CHECKS = 100;

/** @param {string} what */
const unsupported = (what) => new ProofError('version', `This page cannot check ${what}. Use the command graven verify.`);
/** @param {{ body: string }} value a small INTEGER */
export const integerOf = ({ body }) => (body < '\x80' ? parseInt(hex(body), 16) : -1);

/** @param {{ body: string }} value a BIT STRING */
function wholeBytes({ body }) {
  need(body[0] === '\0', 'format', 'a key or a signature is not whole bytes');
  return body.slice(1);
}

/** @param {string} raw a Name */
export function nameOf(raw) {
  return only(raw).all(SET).flatMap((set) => new Fields(set.body).all(SEQUENCE)).map(({ body }) => {
    const fields = new Fields(body);
    const [id, value] = [dotted(fields.next(OID)), fields.rest[0]];
    const text = value?.tag === 0x1e ? new TextDecoder('utf-16be').decode(bytesOf(value.body)) : (textOf(value?.body ?? '') ?? value.body);
    return `${ATTRIBUTES[id] ?? id}=${text}`;
  }).reverse().join(',');
}

/** The parameters of RSASSA-PSS (RFC 4055 section 3.1). @param {Fields} algorithm after its identifier */
export function pssParameters(algorithm) {
  const fields = new Fields(algorithm.optional(SEQUENCE)?.body ?? '');
  const [hash, mask, salt, trailer] = [0, 1, 2, 3].map((n) => fields.optional(field(n))?.body).map((body) => (body ? new Fields(body) : null));
  const generator = mask?.enter();
  const isMGF1 = generator && dotted(generator.next(OID)) === '1.2.840.113549.1.1.8' && (!trailer || integerOf(trailer.next(INTEGER)) === 1);
  return { hash: hash && HASH_NAMES[dotted(hash.enter().next(OID))], mask: isMGF1 && HASH_NAMES[dotted(generator.enter().next(OID))], salt: salt ? integerOf(salt.next(INTEGER)) : 20 };
}

/** @type {(algorithm: Fields) => Algorithm | undefined} */
function certificateAlgorithm(algorithm) {
  const id = dotted(algorithm.next(OID));
  if (id !== PSS) return id === ED25519 ? { kind: 'ed25519', hash: '' } : ALGORITHMS[id];
  const { hash, mask, salt } = pssParameters(algorithm);
  return hash && hash === mask && salt * 8 === Number(hash.slice(4)) ? { kind: 'pss', hash, salt } : undefined;
}

/** @param {Fields} list */
export function readExtensions(list) {
  /** @type {Map<string, { critical: boolean, value: string }>} */
  const extensions = new Map();
  for (const { body } of list.all(SEQUENCE)) {
    const fields = new Fields(body);
    const id = dotted(fields.next(OID));
    need(!extensions.has(id), 'format', `the extension ${id} is repeated`);
    extensions.set(id, { critical: fields.optional(BOOLEAN)?.body === '\xff', value: fields.next(OCTETS).body });
  }
  return extensions;
}

/** @param {string} der */
export function readCertificate(der) {
  const outer = only(der);
  const [signed, algorithm, signature] = [outer.next(SEQUENCE), outer.next(SEQUENCE), wholeBytes(outer.next(BITS))];
  const fields = new Fields(signed.body);
  const version = integerOf(new Fields(fields.optional(field(0))?.body ?? '\x02\x01\0').next(INTEGER)) + 1;
  const serial = fields.next(INTEGER).body;
  need(version >= 1 && version <= 3 && serial < '\x80' && fields.next(SEQUENCE).der === algorithm.der, 'format', 'a certificate has an invalid version, serial number or algorithm');
  const [issuer, validity, subject, keyInfo] = [0, 1, 2, 3].map(() => fields.next(SEQUENCE));
  const [notBefore, notAfter] = [0, 1].map((i) => timeOf(split(validity.body)[i]));
  const key = new Fields(keyInfo.body);
  const keyAlgorithm = key.enter();
  const listed = version === 3 && fields.rest.find(({ tag }) => tag === field(3));
  const extensions = readExtensions(listed ? only(listed.body) : new Fields(''));
  /** @type {(id: string) => Fields | undefined} */
  const extension = (id) => (extensions.has(id) ? new Fields(String(extensions.get(id)?.value)) : undefined);
  const basic = extension(BASIC)?.enter();
  const [isCA, pathLength] = [basic?.optional(BOOLEAN)?.body === '\xff', basic?.optional(INTEGER)];
  return {
    der, signed: signed.der, signature, algorithm: certificateAlgorithm(new Fields(algorithm.body)), serial, notBefore, notAfter, extensions, isCA,
    issuer: issuer.der, subject: subject.der, name: nameOf(subject.der),
    keyType: dotted(keyAlgorithm.next(OID)), curve: keyAlgorithm.optional(OID), key: wholeBytes(key.next(BITS)), keyID: extension(KEY_ID)?.next(OCTETS).body,
    issuerKeyID: orNull(() => extension(ISSUER_KEY_ID)?.enter().optional(0x80)?.body),
    maySign: isCA || (!basic && version < 3), pathLength: pathLength ? integerOf(pathLength) : Infinity,
    usage: parseInt(hex((extension(KEY_USAGE)?.next(BITS).body ?? '').slice(1, 3).padEnd(2, '\0')), 16) & 0xff80,
    purposes: extension(PURPOSES)?.enter().all(OID).map(dotted) ?? [], purposesCritical: Boolean(extensions.get(PURPOSES)?.critical),
  };
}

/** Reads a file of certificates: PEM in any text encoding, or DER. @type {(file: Uint8Array) => Certificate[]} */
export function readCertificates(file) {
  const binary = orNull(() => split(rawOf(file)).map(({ der }) => readCertificate(der)));
  if (binary?.length) return binary;
  const text = orNull(() => readText(file)) ?? '';
  const blocks = [...text.matchAll(/^-----BEGIN CERTIFICATE-----[ \t]*\n([^-]*)-----END CERTIFICATE-----/gm)];
  need(text.includes('-----BEGIN '), 'format', 'it is not a certificate in PEM or DER form');
  need(blocks.length === text.split('-----BEGIN ').length - 1, 'format', 'it must contain only complete certificates');
  return blocks.map((block) => readCertificate(base64(block[1].replace(/\s/g, ''))));
}

/** @param {string} raw */
const unsigned = (raw) => raw.replace(/^\0+/, '');
/** @param {string} raw */
const base64url = (raw) => btoa(unsigned(raw)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** Reports whether the key of a certificate has signed a raw message. @type {(by: Certificate, algorithm: Algorithm, message: string, signature: string) => Promise<boolean>} */
export async function hasSigned({ keyType, curve, key }, { kind, hash, salt }, message, signature) {
  const refuse = () => Promise.reject(unsupported('the key of a certificate'));
  if (kind === 'ed25519') return keyType === ED25519 && key.length === 32 && signs({ raw: `\x01${key}` }, message, signature);
  if (kind === 'ecdsa') {
    if (keyType !== EC) return false;
    const [namedCurve, width] = (curve && CURVES[dotted(curve)]) ?? (await refuse());
    /** @type {string[] | null} */
    const numbers = orNull(() => only(signature).all(INTEGER).map(({ body }) => body));
    if (numbers?.length !== 2 || numbers.some((n) => !/^(\0[\x80-\xff]|[^\0\x80-\xff])/.test(n) || unsigned(n).length > width)) return false;
    const usable = await crypto.subtle.importKey('raw', bytesOf(key), { name: 'ECDSA', namedCurve }, false, ['verify']).catch(refuse);
    return crypto.subtle.verify({ name: 'ECDSA', hash }, usable, bytesOf(numbers.map((n) => unsigned(n).padStart(width, '\0')).join('')), bytesOf(message));
  }
  // RFC 4055 section 1.2 lets a certificate restrict its key to PSS.
  if (keyType !== RSA && (keyType !== PSS || kind !== 'pss')) return false;
  const [n, e] = only(key).all(INTEGER).map(({ body }) => body);
  if (!e || unsigned(n).length < 128) return false;
  const name = kind === 'pss' ? 'RSA-PSS' : 'RSASSA-PKCS1-v1_5';
  const usable = await crypto.subtle.importKey('jwk', { kty: 'RSA', n: base64url(n), e: base64url(e) }, { name, hash }, false, ['verify']).catch(refuse);
  return crypto.subtle.verify({ name, saltLength: salt }, usable, bytesOf(signature), bytesOf(message)).catch(() => false);
}

/** Why a certificate cannot be used for time stamps at a time, or ''. @type {(certificate: Certificate, time: string) => string} */
function flawOf({ name, notBefore, notAfter, extensions, purposes }, time) {
  if ([...extensions].some(([id, { critical }]) => critical && !MAY_BE_CRITICAL.includes(id))) return `the certificate "${name}" has an unknown critical extension`;
  if (time < notBefore || time > notAfter) return `the certificate "${name}" was not valid at the time of the stamp`;
  return purposes.length === 0 || purposes.includes(TIME_STAMPING) || purposes.includes('2.5.29.37.0') ? '' : `the certificate "${name}" does not allow time stamps`;
}

/** Name and policy constraints are rare in these chains, and are not evaluated here. @param {Certificate[]} chain */
const isConstrained = (chain) => chain.some(({ extensions }, i) => (extensions.has(NAME_CONSTRAINTS) && chain.slice(0, i).some((below) => below.extensions.has(ALT_NAMES)))
  || (i < chain.length - 1 && (extensions.has(POLICY_CONSTRAINTS) || extensions.has(MAPPINGS))));

/**
 * Returns the chains from a certificate to a root that were valid at a time. There is at least one.
 * @type {(leaf: Certificate, intermediates: Certificate[], roots: Certificate[], time: string) => Promise<Certificate[][]>}
 */
export async function chainsOf(leaf, intermediates, roots, time) {
  let [why, forged, checks] = [flawOf(leaf, time), '', 0];
  need(leaf.notBefore <= time && time <= leaf.notAfter, 'proof', why); // the token contradicts itself
  need(!why, 'untrusted', why);
  if (roots.some(({ der }) => der === leaf.der)) return [[leaf]];
  /** @type {Certificate[][]} */
  const chains = [];
  let top = leaf;
  const climb = async (/** @type {Certificate[]} */ chain) => {
    const child = (top = chain[chain.length - 1]);
    for (const [i, parent] of [...roots, ...intermediates].entries()) {
      if (parent.subject !== child.issuer || chain.some(({ subject, key }) => subject === parent.subject && key === parent.key)) continue;
      need(++checks <= MAX_SIGNATURE_CHECKS, 'proof', 'it has too many certificates');
      const mayIssue = parent.maySign && (i < roots.length || parent.isCA) && (!parent.usage || parent.usage & CERT_SIGN) && chain.length - 1 <= parent.pathLength;
      if (!mayIssue || !child.algorithm) continue;
      if (!(await hasSigned(parent, child.algorithm, child.signed, child.signature))) {
        // Two authorities can have one name, so only the key's identifier says that this key was meant.
        if (parent.keyID && parent.keyID === child.issuerKeyID) forged = child.name;
      } else if (flawOf(parent, time)) why = flawOf(parent, time);
      else if (i < roots.length) chains.push([...chain, parent]);
      else await climb([...chain, parent]);
    }
  };
  await climb([leaf]);
  need(chains.length > 0 || !forged, 'proof', `the signature of the certificate "${forged}" is wrong`);
  need(chains.length > 0, 'untrusted', why || `its certificate does not lead to a root that you trust. It needs the root certificate of "${nameOf(top.issuer)}"`);
  if (chains.every(isConstrained)) throw unsupported('certificates with name or policy constraints');
  return chains.filter((chain) => !isConstrained(chain));
}
