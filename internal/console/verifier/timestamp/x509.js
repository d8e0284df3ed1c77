// Chains of X.509 certificates (RFC 5280), checked as Go's crypto/x509 checks them for a time-stamp authority.
// WebCrypto verifies the signatures. What this module cannot judge is an error with the code "version".
// What it must refuse without a sign of tampering is an error with the code "untrusted".
import { ProofError, bytesOf, need, numberOf, orNull } from '../bytes.js';
import { INTEGER, dotted, isNatural, only } from '../check/der.js';
import { signs } from '../note.js';
import { EC, ED25519, PSS, RSA, TIME_STAMPING } from './certificate.js';
import { keepsNameConstraints } from './names.js';
import { keepsPolicyConstraints } from './policies.js';

/** @import { Algorithm, Certificate } from './certificate.js' */

/** @type {Record<string, [string, number] | undefined>} the name, and the bytes of a number */
const CURVES = { '1.2.840.10045.3.1.7': ['P-256', 32], '1.3.132.0.34': ['P-384', 48], '1.3.132.0.35': ['P-521', 66] };
const ANY_PURPOSE = '2.5.29.37.0';
const CERT_SIGN = 0x0400; // of the first two bytes of the key usage
const MAX_SIGNATURE_CHECKS = 100;

/** @param {string} what */
const unsupported = (what) => new ProofError('version', `This page cannot check ${what}. Use the command graven verify.`);
/** @param {string} raw */
const unsigned = (raw) => raw.replace(/^\0+/, '');
/** @param {string} raw */
const base64url = (raw) => btoa(unsigned(raw)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** The raw numbers of an RSA key or an ECDSA signature, or none if it is malformed. @type {(der: string) => string[]} */
function pairOf(der) {
  const numbers = orNull(() => only(der).all(INTEGER).map(({ body }) => body));
  return numbers?.length === 2 && numbers.every(isNatural) ? numbers : [];
}

/** Go's limits, which those of browsers differ from. @type {(n: bigint, e: bigint) => boolean} */
const isRSAKey = (n, e) => n >= 1n << 1023n && n % 2n === 1n && e > 1n && e < 1n << 31n && e % 2n === 1n;

/** Reports whether the key of a certificate has signed a raw message. @type {(by: Certificate, algorithm: Algorithm, message: string, signature: string) => Promise<boolean>} */
export async function hasSigned({ keyType, curve, key }, { kind, hash, salt }, message, signature) {
  const refuse = () => Promise.reject(unsupported('the key of a certificate'));
  if (kind === 'ed25519') return keyType === ED25519 && key.length === 32 && signs({ raw: `\x01${key}` }, message, signature);
  if (kind === 'ecdsa') {
    if (keyType !== EC) return false;
    const [namedCurve, width] = (curve && CURVES[dotted(curve)]) ?? (await refuse());
    const numbers = pairOf(signature);
    if (numbers.length === 0 || numbers.some((n) => unsigned(n).length > width)) return false;
    const usable = await crypto.subtle.importKey('raw', bytesOf(key), { name: 'ECDSA', namedCurve }, false, ['verify']).catch(refuse);
    return crypto.subtle.verify({ name: 'ECDSA', hash }, usable, bytesOf(numbers.map((n) => unsigned(n).padStart(width, '\0')).join('')), bytesOf(message));
  }
  // RFC 4055 section 1.2 lets a certificate restrict its key to PSS.
  if (keyType !== RSA && (keyType !== PSS || kind !== 'pss')) return false;
  const [n, e] = pairOf(key);
  if (!e || !isRSAKey(numberOf(n), numberOf(e)) || signature.length !== unsigned(n).length) return false;
  const name = kind === 'pss' ? 'RSA-PSS' : 'RSASSA-PKCS1-v1_5';
  const usable = await crypto.subtle.importKey('jwk', { kty: 'RSA', n: base64url(n), e: base64url(e) }, { name, hash }, false, ['verify']).catch(refuse);
  return crypto.subtle.verify({ name, saltLength: salt }, usable, bytesOf(signature), bytesOf(message)).catch(() => false);
}

/** Why a certificate cannot be used at a time, or ''. @type {(certificate: Certificate, time: string) => string} */
function flawOf({ name, notBefore, notAfter, hasUnknownCritical }, time) {
  if (hasUnknownCritical) return `the certificate "${name}" has an unknown critical extension`;
  return time < notBefore || time > notAfter ? `the certificate "${name}" was not valid at the time of the stamp` : '';
}

/** Which restriction a chain breaks, or ''. @param {Certificate[]} chain */
function breachOf(chain) {
  const unfit = chain.find(({ purposes }) => purposes.length > 0 && !purposes.includes(TIME_STAMPING) && !purposes.includes(ANY_PURPOSE));
  if (unfit) return `the certificate "${unfit.name}" does not allow time stamps`;
  if (!keepsNameConstraints(chain)) return 'a certificate has a name that its issuers do not allow';
  return keepsPolicyConstraints(chain) ? '' : 'its certificates lack a policy that they require';
}

/** @type {(parent: Certificate, isRoot: boolean, chain: Certificate[]) => boolean} */
function mayExtend(parent, isRoot, chain) {
  const isOldRoot = isRoot && parent.version < 3;
  const isAuthority = parent.isCA || isOldRoot;
  const signsCertificates = parent.usage === 0 || Boolean(parent.usage & CERT_SIGN);
  const isLoop = chain.some(({ subject, keyInfo, rawAltNames }) => subject === parent.subject && keyInfo === parent.keyInfo && rawAltNames === parent.rawAltNames);
  return isAuthority && signsCertificates && !isLoop && chain.length - 1 <= parent.pathLength;
}

/**
 * The possible issuers in the order in which Go tries them: the key identifier matches, is missing, or differs.
 * @type {(child: Certificate, pool: Certificate[]) => Certificate[]}
 */
function issuersOf({ issuer, issuerKeyID = '' }, pool) {
  const rank = (/** @type {Certificate} */ { keyID = '' }) => (keyID === issuerKeyID ? 0 : keyID && issuerKeyID ? 2 : 1);
  const distinct = new Map(pool.filter(({ subject }) => subject === issuer).map((parent) => [parent.der, parent]));
  return [...distinct.values()].sort((a, b) => rank(a) - rank(b));
}

/**
 * Returns the chains from a certificate to a root that were valid at a time. There is at least one.
 * @type {(leaf: Certificate, intermediates: Certificate[], roots: Certificate[], time: string) => Promise<Certificate[][]>}
 */
export async function chainsOf(leaf, intermediates, roots, time) {
  let [why, forged, checks] = [flawOf(leaf, time) || breachOf([leaf]), '', 0];
  need(leaf.notBefore <= time && time <= leaf.notAfter, 'proof', why); // the token contradicts itself
  need(!why, 'untrusted', why);
  if (roots.some(({ der }) => der === leaf.der)) return [[leaf]];
  /** @type {Certificate[][]} */
  const chains = [];
  /** @type {unknown[]} errors about keys, which matter only if no other chain is valid */
  const unusable = [];
  let top = leaf;
  const climb = async (/** @type {Certificate[]} */ chain) => {
    const child = (top = chain[chain.length - 1]);
    const candidates = [roots, intermediates].flatMap((pool, i) => issuersOf(child, pool).map((parent) => ({ parent, isRoot: i === 0 })));
    for (const { parent, isRoot } of candidates) {
      need(++checks <= MAX_SIGNATURE_CHECKS, 'proof', 'it has too many certificates');
      if (!mayExtend(parent, isRoot, chain) || !child.algorithm) continue;
      const isSigned = await hasSigned(parent, child.algorithm, child.signed, child.signature).catch((error) => void unusable.push(error));
      // Two authorities can have one name, so only the key's identifier says that this key was meant.
      if (isSigned === false && parent.keyID && parent.keyID === child.issuerKeyID) forged = child.name;
      if (!isSigned) continue;
      const longer = [...chain, parent];
      const flaw = flawOf(parent, time) || (isRoot ? breachOf(longer) : '');
      if (flaw) why = flaw;
      else if (isRoot) chains.push(longer);
      else await climb(longer);
    }
  };
  await climb([leaf]);
  if (chains.length > 0) return chains;
  need(!forged, 'proof', `the signature of the certificate "${forged}" is wrong`);
  throw unusable[0] ?? new ProofError('untrusted', why || `its certificate does not lead to a root that you trust. It needs the root certificate of "${top.issuerName}"`);
}
