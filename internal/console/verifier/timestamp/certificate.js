// Reads X.509 certificates (RFC 5280 section 4.1), and refuses those that Go's crypto/x509 refuses.
import { base64, bytesOf, need, orNull, rawOf, textOf } from '../bytes.js';
import { BITS, Fields, INTEGER, OID, SEQUENCE, SET, TIME, dotted, field, integerOf, isNatural, only, split, timeOf } from '../check/der.js';
import { readText } from '../saved.js';
import { identifierOf, interpret, readExtensions } from './extensions.js';

/** @import { Value } from '../check/der.js' */
/** @typedef {ReturnType<typeof readCertificate>} Certificate */
/** @typedef {{ kind: 'rsa' | 'pss' | 'ecdsa' | 'ed25519', hash: string, salt?: number }} Algorithm */

export const RSA = '1.2.840.113549.1.1.1';
export const PSS = '1.2.840.113549.1.1.10';
export const EC = '1.2.840.10045.2.1';
export const TIME_STAMPING = '1.3.6.1.5.5.7.3.8';
export const ED25519 = '1.3.101.112';
/** @type {Record<string, string | undefined>} */
export const HASH_NAMES = { '2.16.840.1.101.3.4.2.1': 'SHA-256', '2.16.840.1.101.3.4.2.2': 'SHA-384', '2.16.840.1.101.3.4.2.3': 'SHA-512' };
/** @type {Record<string, Algorithm | undefined>} */
export const ALGORITHMS = Object.fromEntries(['SHA-256', 'SHA-384', 'SHA-512'].flatMap((hash, i) => [
  [`1.2.840.113549.1.1.${11 + i}`, { kind: 'rsa', hash }], [`1.2.840.10045.4.3.${2 + i}`, { kind: 'ecdsa', hash }]]));
/** @type {Record<string, string | undefined>} */
const ATTRIBUTES = { '2.5.4.3': 'CN', '2.5.4.5': 'SERIALNUMBER', '2.5.4.6': 'C', '2.5.4.7': 'L', '2.5.4.8': 'ST', '2.5.4.10': 'O', '2.5.4.11': 'OU' };
const NULL = '\x05\0';
/** @type {Record<number, ((raw: string) => string | null) | undefined>} decoders by tag; null is an invalid string */
const STRINGS = {
  0x0c: textOf,
  0x12: (raw) => (/^[\d ]*$/.test(raw) ? raw : null),
  0x13: (raw) => (/^[A-Za-z\d &-/:=?]*$/.test(raw) ? raw : null),
  0x14: (raw) => raw,
  0x16: (raw) => (/[\x80-\xff]/.test(raw) ? null : raw),
  0x1e(raw) {
    const text = orNull(() => new TextDecoder('utf-16be', { fatal: true }).decode(bytesOf(raw)));
    return /[\ufdd0-\ufdef\ufffe-\u{10ffff}]/u.test(text ?? '') ? null : text;
  },
};

/** @param {{ body: string }} value a BIT STRING */
function wholeBytes({ body }) {
  need(body[0] === '\0', 'format', 'a key or a signature is not whole bytes');
  return body.slice(1);
}

/** @param {string} raw a Name */
function nameOf(raw) {
  return only(raw).all(SET).flatMap((set) => new Fields(set.body).all(SEQUENCE)).map(({ body }) => {
    const fields = new Fields(body);
    const [id, value] = [identifierOf(fields.next(OID)), fields.rest[0]];
    const text = STRINGS[value?.tag]?.(value.body);
    need(typeof text === 'string', 'format', 'a certificate has an invalid name');
    return `${ATTRIBUTES[id] ?? id}=${text}`;
  }).reverse().join(',');
}

/** @param {Fields} algorithm */
function hashName(algorithm) {
  const name = HASH_NAMES[dotted(algorithm.next(OID))];
  return algorithm.rest.every(({ der }) => der === NULL) ? name : undefined;
}

/** The parameters of RSASSA-PSS (RFC 4055 section 3.1). @param {Fields} algorithm after its identifier */
export function pssParameters(algorithm) {
  const fields = new Fields(algorithm.optional(SEQUENCE)?.body ?? '');
  const [hash, mask, salt, trailer] = [0, 1, 2, 3].map((n) => fields.optional(field(n))).map((value) => value && new Fields(value.body));
  need([hash, mask, salt, trailer].every((inner) => !inner || inner.rest.length === 1), 'format', 'the parameters of a signature are malformed');
  const generator = mask?.enter();
  const isMGF1 = generator && dotted(generator.next(OID)) === '1.2.840.113549.1.1.8' && (!trailer || integerOf(trailer.next(INTEGER)) === 1);
  return { hash: hash && hashName(hash.enter()), mask: isMGF1 && hashName(generator.enter()), salt: salt ? integerOf(salt.next(INTEGER)) : 20 };
}

/** @type {(algorithm: Fields) => Algorithm | undefined} */
function certificateAlgorithm(algorithm) {
  const id = identifierOf(algorithm.next(OID));
  if (id === ED25519 && algorithm.rest.length === 0) return { kind: 'ed25519', hash: '' };
  if (id !== PSS) return ALGORITHMS[id];
  const { hash, mask, salt } = orNull(() => pssParameters(algorithm)) ?? {};
  return hash && hash === mask && salt * 8 === Number(hash.slice(4)) ? { kind: 'pss', hash, salt } : undefined;
}

/** A bound of the validity. Old certificates omit its seconds, or give an offset from UTC. @param {Value | undefined} value */
function boundOf(value) {
  const [, digits = '', zone] = /^(\d+)(Z|[+-](?!0000)(?:[01]\d|2[0-3])[0-5]\d)$/.exec(value?.body ?? '') ?? [];
  const lacksSeconds = value?.tag !== TIME && digits.length === 10;
  const local = timeOf(value && { ...value, body: `${digits}${lacksSeconds ? '00' : ''}Z` });
  const time = new Date(local.slice(0, 19) + zone.replace(/\d\d$/, ':$&')).toISOString();
  need(/^\d/.test(time), 'format', 'it has an invalid time');
  return time.replace('Z', '000000Z');
}

/** Reads a SubjectPublicKeyInfo. The numbers of a key are checked when it is used. @param {Value} info */
function readKey(info) {
  const fields = new Fields(info.body);
  const algorithm = fields.enter();
  const [keyType, parameters, key] = [dotted(algorithm.next(OID)), algorithm.rest[0]?.der, wholeBytes(fields.next(BITS))];
  const isValid = { [RSA]: parameters === NULL, [EC]: key[0] === '\x04', [ED25519]: !parameters }[keyType] ?? true;
  need(isValid, 'format', 'a certificate has an invalid key');
  return { keyInfo: info.der, keyType, key, curve: algorithm.optional(OID) };
}

/** @param {string} der */
export function readCertificate(der) {
  const outer = only(der);
  const [signed, algorithm, signature] = [outer.next(SEQUENCE), outer.next(SEQUENCE), wholeBytes(outer.next(BITS))];
  const fields = new Fields(signed.body);
  const stated = new Fields(fields.optional(field(0))?.body ?? '\x02\x01\0');
  const [version, serial] = [integerOf(stated.next(INTEGER)) + 1, fields.next(INTEGER).body];
  stated.end();
  need(version >= 1 && version <= 3 && isNatural(serial) && fields.next(SEQUENCE).der === algorithm.der, 'format', 'a certificate has an invalid version, serial number or algorithm');
  const [issuer, validity, subject, keyInfo] = [0, 1, 2, 3].map(() => fields.next(SEQUENCE));
  const [notBefore, notAfter] = [0, 1].map((i) => boundOf(split(validity.body)[i]));
  for (const uniqueID of [0x81, 0x82]) fields.optional(uniqueID);
  const listed = version === 3 && fields.optional(field(3));
  return {
    der, signed: signed.der, signature, algorithm: certificateAlgorithm(new Fields(algorithm.body)), version, serial, notBefore, notAfter,
    issuer: issuer.der, subject: subject.der, issuerName: nameOf(issuer.der), name: nameOf(subject.der),
    ...readKey(keyInfo), ...interpret(readExtensions(listed ? new Fields(listed.body).enter() : new Fields(''))),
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
