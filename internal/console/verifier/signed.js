// Claims about signatures in records: of an actor (§10.9), and of the log's authorities (§10.10).
import { Reader, base64, need, orNull, rawID, show, textOf } from "./bytes.js";
import { integer, matching, members, object, parse, positive, sorted, string, where } from "./json.js";
import { include, leafOf } from "./merkle.js";
import { LOG, MLDSA, WITNESS, logKeys, parseKey, signs, splitKey } from "./note.js";
import { checkRequest, exported, joinLines, opsOf, readRecord } from "./record.js";

const signedBy = (key, message, sigs) => key.type === LOG && sigs.some((sig) => sig.key === key.label && signs(key, message, base64(sig.sig)));

function checkOrigin(genesis, { checkpoint }) {
  need(genesis.origin === checkpoint.origin, "origin", `genesis is for the log ${show(genesis.origin)}`);
}

export function signedClaim({ r, json, log, keys, actor, newOrigins }) {
  const { seq } = parse(object({ seq: integer }), json);
  const genesis = readRecord(r.line("genesis"), "genesis");
  const tx = readRecord(r.line("record"), "tx");
  need(tx.seq === seq && tx.sig, "proof", `the file does not show a signed record ${seq}`);
  include(log, [genesis, tx]);
  if (!newOrigins?.signed(r, keys, log)) checkOrigin(genesis, log);
  const ops = opsOf(tx, joinLines(r.lines("op")));
  checkRequest(tx, ops);
  const checked = actor !== undefined;
  if (checked) {
    const key = parseKey(actor);
    need(key.type !== MLDSA, "version", "ML-DSA-44 is not checked here: use graven verify");
    need(signedBy(key, `graven/req/v1\n${genesis.vault}\n${tx.req}\n`, [tx.sig]), "signature", `key ${key.id} has not signed record ${seq}`);
  }
  return { subject: `signed:${seq}`, seq, line: textOf(tx.line), record: exported(tx), ops: ops.map(exported), checked };
}

const holder = object({ roles: sorted(matching(/^(authority|cosigner|log)$/)), vkey: where(string, (vkey) => splitKey(vkey).raw.length > 1, "a key") });
const head = { v: integer, kind: matching(/^authority$/) };
const authority = object({ ...head, epoch: integer, threshold: positive, keys: sorted(holder, (key) => key.vkey) });
const holders = (doc, role) => doc.keys.filter((key) => key.roles.includes(role)).map((key) => key.vkey);

export function readAuthority(line) {
  const { v } = members(head)(new Reader(line));
  need(v === 1, "version", `an authority has the unknown version ${v}`);
  const doc = parse(authority, line);
  need(doc.threshold <= holders(doc, "authority").length, "format", `the threshold ${doc.threshold} is above the number of keys`);
  return doc;
}

function checkSuccessor(doc, origin) {
  const keys = doc.keys.map((key) => parseKey(key.vkey));
  const atMostOne = (role, type) => holders(doc, role).map(parseKey).every((key, i) => i === 0 && key.type === type && key.name === origin);
  need(holders(doc, "log").length > 0 && atMostOne("log", LOG) && atMostOne("cosigner", MLDSA), "format", "an authority has wrong keys for the log");
  need(keys.every((key) => key.type !== WITNESS), "format", "an authority has the key of a witness");
  need(new Set(keys.map((key) => key.raw)).size === keys.length, "format", "an authority repeats a key");
}

function checkThreshold(doc, { record: { seq, sigs }, message }) {
  const keys = holders(doc, "authority").flatMap((vkey) => orNull(() => parseKey(vkey)) ?? []);
  const good = new Set(keys.filter((key) => signedBy(key, message, sigs)).map((key) => key.raw)).size;
  const unchecked = keys.filter((key) => key.type === MLDSA && sigs.some((sig) => sig.key === key.label)).length;
  need(good + unchecked >= doc.threshold, "signature", `record ${seq} has ${good} valid signatures, expected ${doc.threshold}`);
  need(good >= doc.threshold, "version", "ML-DSA-44 is not checked here: use graven verify");
}

export function readSuccession(r, newOrigins) {
  const reigns = [];
  do {
    const last = reigns.at(-1);
    const record = readRecord(r.line("record"), last ? "authority" : "genesis");
    const line = r.line("document");
    need(rawID(line) === (record.doc ?? record.authority), "proof", `record ${record.seq} does not match its document`);
    const doc = newOrigins?.read(line) ?? readAuthority(line);
    const reign = { record, doc, origin: doc.origin ?? record.origin ?? last.origin };
    if (last) {
      const { vault } = reigns[0].record;
      need(record.number === reigns.length && record.seq > last.record.seq, "proof", `record ${record.seq} is out of order`);
      reign.message = `graven/authority/v1\n${vault}\n${last.record.seq} ${btoa(leafOf(last.record.line))}\n{"number":${record.number},"doc":"${record.doc}"}\n`;
      checkSuccessor(doc, reign.origin);
      for (const by of [last.doc, doc]) (newOrigins?.checkThreshold ?? checkThreshold)(by, reign);
    }
    reigns.push(reign);
  } while (r.more);
  return reigns;
}

export function handoverClaim({ r, json, open, keys, newOrigins }) {
  const { number } = parse(object({ number: integer }), json);
  const reigns = readSuccession(r, newOrigins);
  need(number === reigns.length - 1, "proof", `the file does not end with authority ${number}`);
  const known = logKeys(keys, reigns[number].origin);
  const leads = (key) => {
    const i = reigns.findLastIndex(({ doc }) => holders(doc, "log")[0] === key.vkey); // anybody can write a key behind his own
    return i === number || (i >= 0 && signedBy(key, reigns[i + 1].message, reigns[i + 1].record.sigs));
  };
  need(known.some(leads), "signature", "the known key has not signed the handover");
  const [logKey] = holders(reigns[number].doc, "log");
  const log = open([parseKey(logKey), ...keys.filter((key) => !known.includes(key))]);
  checkOrigin(reigns[number], log);
  include(log, reigns.map((reign) => reign.record));
  return { subject: `handover:${number}`, checkpoint: log.checkpoint, number, seq: reigns[number].record.seq, logKey, ...newOrigins?.check(reigns, log) };
}
