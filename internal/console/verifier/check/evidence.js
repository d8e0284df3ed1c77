// The hash trees of RFC 4998 evidence records (§29.3). Signatures and certificates of tokens are not checked here.
import { bytesOf, need, rawOf } from "../bytes.js";
import { SHA256, SHA512 } from "../third_party/noble.js";
import { Fields, INTEGER, OCTETS, OID, SEQUENCE, SET, TIME, definite, dotted, encode, field, only, timeOf } from "./der.js";

/** @import { Value } from "./der.js" */
/** @typedef {new () => { update(bytes: Uint8Array): { digest(): Uint8Array }, digest(): Uint8Array }} Hash */
/** @typedef {Record<string, Hash | undefined>} Hashes by their object identifiers */
/**
 * An RFC 3161 token. `content` is its raw TSTInfo, of which `details` are the fields after the time.
 * @typedef {{ der: string, Hash: Hash, imprint: string, time: string, content: string, details: string, certificates: Value[], signer: string }} Token
 */
/** @typedef {Token & { lists: string[][] }} Stamp */
/** @typedef {{ der: string, stamps: Stamp[] }} Chain */

const MAX_TOKEN = 256 << 10;
export const TST_INFO = "1.2.840.113549.1.9.16.1.4";
/** @type {Hashes} those that Graven writes */
export const HASHES = { "2.16.840.1.101.3.4.2.1": SHA256, "2.16.840.1.101.3.4.2.3": SHA512 };

/** @type {(algorithm: Fields, hashes: Hashes) => Hash} */
function hashOf(algorithm, hashes) {
  const id = dotted(algorithm.next(OID));
  need(hashes[id], "version", `it uses the hash algorithm ${id}, which this page does not support; use graven verify`);
  return /** @type {Hash} */ (hashes[id]);
}

/**
 * Follows RFC 5652 sections 3 and 5.1, and RFC 3161 section 2.4.2.
 * @type {(der: string, hashes: Hashes) => Token}
 */
export function readToken(der, hashes) {
  need(der.length <= MAX_TOKEN, "format", "a token has more than 256 KiB");
  const outer = only(definite(der));
  need(dotted(outer.next(OID)) === "1.2.840.113549.1.7.2", "format", "a token is not a CMS SignedData");
  const signed = only(outer.next(field(0)).body);
  outer.end();
  signed.next(INTEGER);
  for (const { body } of signed.enter(SET).all(SEQUENCE)) dotted(new Fields(body).next(OID));
  const encapsulated = signed.enter();
  need(dotted(encapsulated.next(OID)) === TST_INFO, "format", "a token does not contain a time stamp");
  const content = encapsulated.enter(field(0)).next(OCTETS).body;
  const certificates = new Fields(signed.optional(field(0))?.body ?? "").rest.filter(({ tag }) => tag === SEQUENCE);
  signed.optional(field(1));
  const signers = signed.enter(SET).all(SEQUENCE);
  signed.end();
  need(signers.length === 1, "format", "a token must have exactly one signature");

  const info = only(content);
  need(info.next(INTEGER).body === "\x01", "format", "a token does not have version 1");
  info.next(OID);
  const imprint = info.enter();
  const Hash = hashOf(imprint.enter(), hashes);
  info.next(INTEGER);
  const time = timeOf(info.next(TIME));
  return { der, Hash, imprint: imprint.next(OCTETS).body, time, content, details: info.rest.map((value) => value.der).join(""), certificates, signer: signers[0].body };
}

/** @type {(value: Value, hashes: Hashes) => Stamp} */
function readStamp(value, hashes) {
  const fields = new Fields(value.body);
  const [declared, , tree] = [0, 1, 2].map((n) => fields.optional(field(n)));
  const token = readToken(fields.next(SEQUENCE).der, hashes);
  fields.end();
  need(!declared || hashOf(new Fields(declared.body), hashes) === token.Hash, "proof", "a time stamp and its token use different hashes");
  const lists = new Fields(tree?.body ?? "").all(SEQUENCE).map((list) => new Fields(list.body).all(OCTETS).map((node) => node.body));
  need(lists.every((list) => list.length > 0), "format", "a hash tree has an empty list");
  return { ...token, lists };
}

/** @type {(raw: string, hashes?: Hashes) => Chain[]} */
export function readEvidence(raw, hashes = HASHES) {
  const fields = only(raw);
  need(fields.next(INTEGER).body === "\x01", "format", "it is not an evidence record of version 1");
  fields.next(SEQUENCE);
  fields.optional(field(0));
  need(!fields.optional(field(1)), "version", "it has encryptionInfo, which Graven does not support");
  const chains = fields.enter().all(SEQUENCE).map(({ der, body }) => ({ der, stamps: new Fields(body).all(SEQUENCE).map((stamp) => readStamp(stamp, hashes)) }));
  fields.end();
  need(chains.length > 0 && chains.every(({ stamps }) => stamps.length > 0), "format", "it has no time stamp");
  return chains;
}

/** @type {(Hash: Hash, raw: string) => string} */
export const sum = (Hash, raw) => rawOf(new Hash().update(bytesOf(raw)).digest());

/**
 * Reports whether the reduced hash tree of a stamp leads from an object's hash to the imprint of its token.
 * @param {Stamp} stamp
 * @param {string} object
 */
function leadsToImprint({ Hash, lists, imprint }, object) {
  if (lists.length === 0) return object === imprint;
  if (!lists[0].includes(object) || lists.flat().some((node) => node.length !== object.length)) return false;
  const parent = (/** @type {string[]} */ nodes) => (nodes.length === 1 ? nodes[0] : sum(Hash, [...nodes].sort().join("")));
  const climb = (/** @type {string} */ first) => lists.slice(1).reduce((node, list) => parent([...list, node]), first);
  // The RFC can be read to say that a first list of one hash is hashed again, and some archives do so.
  return climb(parent(lists[0])) === imprint || (lists[0].length === 1 && climb(sum(Hash, object)) === imprint);
}

/**
 * Checks that each time stamp covers the data and the stamps before it (RFC 4998 section 5.3), and returns the time of
 * the first.
 * @param {Chain[]} chains
 * @param {(Hash: Hash) => string} digestOf returns a raw hash of the data
 */
export function checkChains(chains, digestOf) {
  let [earlier, previous, number] = ["", "", 0];
  for (const { der, stamps } of chains) {
    const { Hash } = stamps[0];
    const [data, before] = [digestOf(Hash), earlier && sum(Hash, encode(SEQUENCE, earlier))];
    // The text of the RFC puts the data's hash first, and its figure 4 sorts the two. Both are in use.
    let covered = earlier ? [sum(Hash, data + before), sum(Hash, before + data)] : [data];
    for (const stamp of stamps) {
      const follows = stamp.Hash === Hash && covered.some((object) => leadsToImprint(stamp, object));
      need(follows, "proof", ++number === 1 ? "it is not about this value" : `time stamp ${number} does not cover the value and the stamps before it`);
      need(stamp.time >= previous, "proof", `time stamp ${number} is older than the one that it renews`);
      [previous, covered] = [stamp.time, stamp === stamps.at(-1) ? [] : [sum(Hash, stamp.der)]];
    }
    earlier += der;
  }
  return chains[0].stamps[0].time;
}
