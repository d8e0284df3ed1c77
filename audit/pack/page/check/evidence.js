// The hash trees of RFC 4998 evidence records (§29.3). Signatures and certificates of tokens are not checked here.
import { Reader, bytesOf, hex, need, rawOf } from "../../../../console/verifier/bytes.js";
import { SHA256, SHA512 } from "../../../../console/verifier/third_party/noble.js";

/** @typedef {typeof SHA256 | typeof SHA512} Hash */
/** @typedef {{ tag: number, body: string, der: string }} Value of DER; both strings are raw */
/** @typedef {{ Hash: Hash, lists: string[][], token: string, imprint: string, time: string }} Stamp */
/** @typedef {{ der: string, stamps: Stamp[] }} Chain */

const [OCTETS, TIME, SEQUENCE, FIELD_0, FIELD_2] = [0x04, 0x18, 0x30, 0xa0, 0xa2];
/** @type {Record<string, Hash | undefined>} by the encoding of their object identifiers */
const HASHES = { "0609608648016503040201": SHA256, "0609608648016503040203": SHA512 };

/**
 * Splits concatenated values.
 * @param {string} raw
 */
function split(raw) {
  /** @type {Value[]} */
  const values = [];
  for (const r = new Reader(raw); r.more; ) {
    const [start, tag, first] = [r.at, r.byte(), r.byte()];
    r.expect(first !== 0x80 && first <= 0x84, "a length of DER");
    const body = r.take(first < 0x80 ? first : parseInt(hex(r.take(first - 0x80)), 16));
    values.push({ tag, body, der: raw.slice(start, r.at) });
  }
  return values;
}

/**
 * @param {Value | undefined} value
 * @param {number} tag
 */
function bodyOf(value, tag) {
  need(value?.tag === tag, "format", "it is not an evidence record");
  return /** @type {Value} */ (value).body;
}

/** @param {Value | undefined} value */
const inside = (value, tag = SEQUENCE) => split(bodyOf(value, tag));

/** @param {Value[]} algorithm */
function hashOf([identifier]) {
  const Hash = HASHES[hex(identifier?.der ?? "")];
  need(Hash, "version", "it uses a hash other than SHA-256 and SHA-512; use graven verify");
  return /** @type {Hash} */ (Hash);
}

/**
 * @param {Value} value an ArchiveTimeStamp
 * @returns {Stamp}
 */
function readStamp(value) {
  const fields = inside(value);
  const token = fields.at(-1);
  const signedData = inside(inside(inside(token)[1], FIELD_0)[0]);
  const info = inside(inside(inside(inside(signedData[2])[1], FIELD_0)[0], OCTETS)[0]);
  const [algorithm, imprint] = inside(info[2]);
  const [Hash, declared, tree] = [hashOf(inside(algorithm)), fields.find(({ tag }) => tag === FIELD_0), fields.find(({ tag }) => tag === FIELD_2)];
  need(!declared || hashOf(split(declared.body)) === Hash, "proof", "a time stamp and its token use different hashes");
  const time = /^(\d{4})(\d\d)(\d\d)(\d\d)(\d\d)(\d\d)(?:\.(\d+))?Z$/.exec(bodyOf(info[4], TIME));
  need(time, "format", "a token has no valid time");
  const [, year, month, day, hour, minute, second, fraction = ""] = time ?? [];
  return {
    Hash,
    lists: split(tree?.body ?? "").map((list) => inside(list).map((node) => bodyOf(node, OCTETS))),
    token: String(token?.der),
    imprint: bodyOf(imprint, OCTETS),
    time: `${year}-${month}-${day}T${hour}:${minute}:${second}.${fraction.padEnd(9, "0").slice(0, 9)}Z`,
  };
}

/**
 * @param {string} raw
 * @returns {Chain[]}
 */
export function readEvidence(raw) {
  const [record, surplus] = split(raw);
  const fields = inside(record);
  const chains = inside(fields.at(-1)).map((chain) => ({ der: chain.der, stamps: inside(chain).map(readStamp) }));
  need(!surplus && fields[0].der === "\x02\x01\x01", "format", "it is not an evidence record of version 1");
  need(chains.length > 0 && chains.every(({ stamps }) => stamps.length > 0), "format", "it has no time stamp");
  return chains;
}

/**
 * @param {Hash} Hash
 * @param {string} raw
 * @returns {string}
 */
const sum = (Hash, raw) => rawOf(new Hash().update(bytesOf(raw)).digest());

/** @param {string} body */
function sequence(body) {
  let length = "";
  for (let rest = body.length; rest > 0; rest >>>= 8) length = String.fromCharCode(rest & 0xff) + length;
  return String.fromCharCode(SEQUENCE) + (body.length < 0x80 ? "" : String.fromCharCode(0x80 + length.length)) + length + body;
}

/**
 * Reports whether the reduced hash tree of a stamp leads from an object's hash to the imprint of its token.
 * @param {Stamp} stamp
 * @param {string} object
 */
function leadsToImprint({ Hash, lists, imprint }, object) {
  if (lists.length === 0) return object === imprint;
  if (!lists[0].includes(object) || lists.flat().some((node) => node.length !== object.length)) return false;
  const parent = (/** @type {string[]} */ nodes) => (nodes.length === 1 ? nodes[0] : sum(Hash, [...nodes].sort().join("")));
  return lists.slice(1).reduce((node, list) => parent([...list, node]), parent(lists[0])) === imprint;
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
    const [data, before] = [digestOf(Hash), earlier && sum(Hash, sequence(earlier))];
    // The text of the RFC puts the data's hash first, and its figure 4 sorts the two. Both are in use.
    let covered = earlier ? [sum(Hash, data + before), sum(Hash, before + data)] : [data];
    for (const stamp of stamps) {
      const follows = stamp.Hash === Hash && covered.some((object) => leadsToImprint(stamp, object));
      need(follows, "proof", ++number === 1 ? "it is not about this value" : `time stamp ${number} does not cover the value and the stamps before it`);
      need(stamp.time >= previous, "proof", `time stamp ${number} is older than the one that it renews`);
      [previous, covered] = [stamp.time, stamp === stamps.at(-1) ? [] : [sum(Hash, stamp.token)]];
    }
    earlier += der;
  }
  return chains[0].stamps[0].time;
}
