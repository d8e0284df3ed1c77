// The signature and the certificates of an RFC 3161 token, with the checks of package internal/format/proof/tsa.
import { ProofError, bytesOf, need, orNull, rawOf } from '../bytes.js';
import { BOOLEAN, Fields, INTEGER, OCTETS, OID, SEQUENCE, SET, dotted, encode, field, integerOf, timeOf } from '../check/der.js';
import { TST_INFO } from '../check/evidence.js';
import { ALGORITHMS, EC, HASH_NAMES, PSS, RSA, TIME_STAMPING, pssParameters, readCertificate } from './certificate.js';
import { readExtensions } from './extensions.js';
import { chainsOf, hasSigned } from './x509.js';

/** @import { Token } from '../check/evidence.js' */
/** @import { Algorithm, Certificate } from './certificate.js' */
/** @typedef {{ authority: string, expires: string, accuracy: number }} Verified `accuracy` is in seconds, or 0 */

const [CONTENT_TYPE, MESSAGE_DIGEST, SIGNING_TIME, CERTIFICATE_V1, CERTIFICATE_V2] = ['3', '4', '5', '16.2.12', '16.2.47'].map((arcs) => `1.2.840.113549.1.9.${arcs}`);
const SIGNATURES = 0xc000; // digitalSignature or contentCommitment, of the key usage

/** @type {(hash: string, raw: string) => Promise<string>} */
const digestOf = async (hash, raw) => rawOf(new Uint8Array(await crypto.subtle.digest(hash, bytesOf(raw))));
/** @param {string} why */
const invalid = (why) => new ProofError('proof', why);

/** Checks the fields of a TSTInfo after its time, and returns its accuracy. @param {string} details */
function readAccuracy(details) {
  const fields = new Fields(details);
  const stated = new Fields(fields.optional(SEQUENCE)?.body ?? '');
  const [seconds, millis, micros] = [INTEGER, 0x80, 0x81].map((tag) => integerOf(stated.optional(tag) ?? { body: '\0' }));
  need(Math.min(seconds, millis, micros) >= 0 && seconds <= 1 << 30 && Math.max(millis, micros) <= 1000, 'proof', 'its accuracy is out of range');
  for (const tag of [BOOLEAN, INTEGER, field(0)]) fields.optional(tag);
  for (const [id, { critical }] of readExtensions(new Fields(fields.optional(field(1))?.body ?? ''))) need(!critical, 'untrusted', `it has the unknown critical extension ${id}`);
  return (seconds * 1e6 + millis * 1e3 + micros) / 1e6;
}

/** A SignerInfo (RFC 5652 section 5.3). @param {string} raw */
function readSigner(raw) {
  const fields = new Fields(raw);
  fields.next(INTEGER);
  const keyID = fields.optional(0x80)?.body;
  const named = keyID === undefined ? fields.enter() : null;
  const [issuer, serial] = [named?.next(SEQUENCE).der, named?.next(INTEGER).body];
  const hash = HASH_NAMES[dotted(fields.enter().next(OID))];
  if (!hash) throw new ProofError('untrusted', 'its signature does not use SHA-256, SHA-384 or SHA-512');
  const attributes = fields.enter(field(0)).all(SEQUENCE);
  const algorithm = fields.enter();
  return {
    hash, algorithmID: dotted(algorithm.next(OID)), parameters: algorithm, signature: fields.next(OCTETS).body,
    signed: encode(SET, attributes.map(({ der }) => der).sort().join('')),
    /** @param {Certificate} certificate */
    identifies: (certificate) => (named ? certificate.issuer === issuer && certificate.serial === serial : certificate.keyID === keyID),
    /** The values of a signed attribute. @param {string} id */
    attribute: (id) => attributes.map(({ body }) => new Fields(body)).find((attribute) => dotted(attribute.next(OID)) === id)?.enter(SET),
  };
}

/**
 * The certificate that the signed attributes name: by RFC 5816, or else by RFC 2634.
 * @type {(signer: ReturnType<typeof readSigner>, certificates: Certificate[]) => Promise<Certificate>}
 */
async function signingCertificate(signer, certificates) {
  const modern = signer.attribute(CERTIFICATE_V2);
  const named = (modern ?? signer.attribute(CERTIFICATE_V1))?.enter().enter().enter();
  if (!named) throw invalid('it does not name its signing certificate');
  const algorithm = modern && named.optional(SEQUENCE);
  const hash = algorithm ? HASH_NAMES[dotted(new Fields(algorithm.body).next(OID))] : modern ? 'SHA-256' : 'SHA-1';
  const [sum, issuerSerial] = [named.next(OCTETS).body, named.optional(SEQUENCE)];
  let candidates = certificates;
  if (modern) {
    const fields = issuerSerial && new Fields(issuerSerial.body);
    const [issuer, serial] = [fields?.enter().next(field(4)).body, fields?.next(INTEGER).body];
    candidates = certificates.filter(fields ? (c) => c.issuer === issuer && c.serial === serial : signer.identifies).slice(0, 1);
  }
  for (const candidate of candidates) if (hash && (await digestOf(hash, candidate.der)) === sum) return candidate;
  throw invalid('it does not include its signing certificate');
}

/** @type {(signer: ReturnType<typeof readSigner>, certificate: Certificate) => Algorithm | undefined} */
function algorithmOf({ algorithmID, parameters, hash, attribute }, { keyType }) {
  if (algorithmID === PSS) return { kind: 'pss', hash, salt: pssParameters(parameters).salt };
  if (!attribute(CERTIFICATE_V2)) return { kind: keyType === EC ? 'ecdsa' : 'rsa', hash };
  return algorithmID === RSA ? { kind: 'rsa', hash } : ALGORITHMS[algorithmID];
}

/** @param {Certificate[]} chain */
const expiryOf = (chain) => chain.map(({ notAfter }) => notAfter).sort()[0];

/**
 * Checks a token's signature, and that its certificate is for time stamps only and led to one of the roots at the
 * token's time.
 * @type {(token: Token, roots: Certificate[]) => Promise<Verified>}
 */
export async function verifyToken(token, roots) {
  const signer = readSigner(token.signer);
  /** @type {Certificate[]} */
  const certificates = token.certificates.flatMap(({ der }) => orNull(() => readCertificate(der)) ?? []);
  const [type, digest] = [signer.attribute(CONTENT_TYPE)?.next(OID), signer.attribute(MESSAGE_DIGEST)?.next(OCTETS).body];
  need(type && dotted(type) === TST_INFO && digest === (await digestOf(signer.hash, token.content)), 'proof', 'its signature is for other content');
  need(token.certificates.length > 0, 'untrusted', 'it includes no certificates');
  const certificate = await signingCertificate(signer, certificates);
  const algorithm = algorithmOf(signer, certificate);
  need(algorithm, 'untrusted', 'its signature uses an unknown algorithm');
  need(algorithm && (await hasSigned(certificate, algorithm, signer.signed, signer.signature)), 'proof', 'its signature is wrong');

  const accuracy = readAccuracy(token.details);
  const { name, purposes, purposesCritical, usage } = certificate;
  need(purposesCritical && purposes.join() === TIME_STAMPING, 'untrusted', `the certificate "${name}" must have time stamping as its only extended key usage, marked as critical`);
  need(!usage || usage & SIGNATURES, 'untrusted', `the key usage of the certificate "${name}" does not allow signatures`);
  const chains = await chainsOf(certificate, certificates, roots, token.time);
  const stated = signer.attribute(CERTIFICATE_V2) && signer.algorithmID !== PSS && signer.attribute(SIGNING_TIME);
  const signedAt = stated && timeOf(stated.rest[0]);
  need(!signedAt || chains.some((chain) => chain.every((c) => c.notBefore <= signedAt && signedAt <= c.notAfter)), 'proof', 'its signing time is outside the validity of its certificates');
  // Under a single root, package tsa goes by the first chain, and vaults have recorded that expiry.
  const counted = roots.length > 1 ? chains : chains.slice(0, 1);
  return { authority: name, expires: String(counted.map(expiryOf).sort().at(-1)), accuracy };
}
