// Keys, signatures and checkpoints (§7).
import { base64, bytesOf, decimal, hash, hash64, hex, native, need, numberOf, orNull, rawOf, show, textOf } from "./bytes.js";
import { Point, SHA512 } from "./third_party/noble.js";

export const LOG = 1;
export const WITNESS = 4;
export const MLDSA = 6;
const { p: PRIME, n: ORDER } = Point.CURVE();
const littleEndian = (raw) => numberOf([...raw].reverse());
const pointOf = (raw) => orNull(() => Point.fromBytes(bytesOf(raw), true));

export const isOrigin = (text) => rawOf(text).length <= 255 && /^[^\p{White_Space}\p{Cc}+]+$/u.test(text);

// Remembers the newest results: many proofs come under one key and one checkpoint.
function cached(compute) {
  const results = new Map();
  return (text) => {
    if (results.size > 64) results.clear();
    if (!results.has(text)) results.set(text, compute(text));
    return results.get(text);
  };
}

export function splitKey(vkey) {
  const [, name, id, rest] = /^([^+]*)\+([0-9a-f]{8})\+(.+)$/.exec(vkey) ?? [];
  need(name && isOrigin(name), "format", "a verifier key is not NAME+HHHHHHHH+base64");
  const raw = base64(rest);
  need(hex(hash(rawOf(name) + "\n" + raw)).startsWith(id), "format", `${id} is not the id of the key ${show(name)}`);
  return { vkey, name, id, raw, type: raw.charCodeAt(0), label: `${name}+${id}` };
}

export const parseKey = cached((vkey) => {
  const key = splitKey(vkey);
  need([LOG, WITNESS, MLDSA].includes(key.type), "version", `key ${key.id} has the unknown type ${key.type}`);
  const raw = key.raw.slice(1); // if it is no point, it is a key that signs nothing
  const good = key.type === MLDSA ? raw.length === 1312 : raw.length === 32 && littleEndian(raw) % (1n << 255n) < PRIME && !pointOf(raw)?.isSmallOrder();
  need(good, "format", `key ${key.id} is not a valid public key`);
  return key;
});

// The equation without the cofactor, which the library's own verify multiplies by.
const ed25519 = cached((raw) => {
  if (native.ed25519) return native.ed25519(raw);
  const [r, s, key] = [raw.slice(0, 32), littleEndian(raw.slice(32, 64)), pointOf(raw.slice(64, 96))];
  if (!key || s >= ORDER) return false;
  const k = littleEndian(rawOf(new SHA512().update(bytesOf(r + raw.slice(64))).digest())) % ORDER;
  // Negated, the base point goes without the library's table, which takes longer than a page's checks.
  const sum = Point.BASE.negate().multiplyUnsafe(s).add(key.multiplyUnsafe(k));
  return rawOf(sum.negate().toBytes()) === r;
});

export const signs = (key, message, sig) => sig.length === 64 && ed25519(sig + key.raw.slice(1) + message);

function parseSignature(line) {
  const [, name, rest] = /^— ([^\p{White_Space}+]+) (.*)$/u.exec(line) ?? [];
  need(name, "format", `${show(line)} is not a signature line`);
  const raw = base64(rest);
  need(raw.length > 4, "format", `the signature of ${show(name)} is empty`);
  return { name, id: hex(raw.slice(0, 4)), sig: raw.slice(4) };
}

function isSigned(key, text, sig, mldsa) {
  if (key.type === LOG) return signs(key, text, sig);
  const seconds = numberOf(sig.slice(0, 8));
  return seconds < 1n << 63n && (key.type === MLDSA ? mldsa(key, seconds, sig.slice(8)) : signs(key, `cosignature/v1\ntime ${seconds}\n${text}`, sig.slice(8)));
}

function signatureOf({ name, id, sig, key }) {
  const type = key?.type ?? { 64: LOG, 72: WITNESS, 2428: MLDSA }[sig.length];
  const algorithm = type === MLDSA ? "ML-DSA-44" : type ? "Ed25519" : "unknown";
  return { name, id, checked: Boolean(key) && type !== MLDSA, algorithm, ...(type > LOG && { seconds: Number(numberOf(sig.slice(0, 8))) }) };
}

export function logKeys(keys, origin) {
  const logs = keys.filter((key) => key.type === LOG && key.name === origin);
  need(logs.length > 0, "origin", `no key was given for the log ${show(origin)}`);
  return logs;
}

export function readHead(text) {
  const [origin, size, root, ...rest] = textOf(text)?.split("\n") ?? [];
  need(origin && rest.pop() === "" && !rest.includes(""), "format", "a checkpoint is not three lines");
  hash64(root);
  return { text, origin, size: decimal(size), root, extended: rest.length > 0 };
}

// Reads a checkpoint of any log.
export function readNote(raw) {
  need(textOf(raw) && raw.length <= 512 << 10 && !/[\0-\t\v-\x1f]/.test(raw), "format", "a checkpoint is not plain text of at most 512 KiB");
  const end = raw.indexOf("\n\n") + 1;
  const lines = raw.slice(end + 1).split("\n");
  need(end && lines.pop() === "" && lines.length >= 1 && lines.length <= 100, "format", "a checkpoint is not three lines and 1 to 100 signatures");
  return { ...readHead(raw.slice(0, end)), lines: lines.map(textOf).map(parseSignature) };
}

export function checkNote(note, keys, mldsa) {
  const lines = note.lines.map((line) => ({ ...line }));
  for (const key of keys) {
    const [line, second] = lines.filter(({ name, id }) => name === key.name && id === key.id);
    if (!line) continue;
    need(!second, "signature", `key ${key.id} has signed twice`);
    need(isSigned(key, note.text, line.sig, mldsa), "signature", `the signature of ${show(key.label)} is wrong`);
    line.key = key;
  }
  return lines;
}

// Returns the checkpoint, and its exact size.
export function openNote(raw, keys) {
  const note = readNote(raw);
  const { origin, size, root } = note;
  need(!note.extended, "format", "a checkpoint is not three lines");
  need(isOrigin(origin), "format", `${show(origin)} is not an origin`);
  need(hash64(root) === hash("") || size > 0n, "format", "size 0 has the wrong root");
  const logs = logKeys(keys, origin);
  const lines = checkNote(note, keys, (key, seconds, sig) => sig.length === 2420);
  need(lines.some((line) => logs.includes(line.key)), "signature", `the key of ${show(origin)} has not signed; if it has changed, ask for a handover`);
  return { size, root, checkpoint: { origin, size: Number(size), root, note: textOf(raw), signatures: lines.map(signatureOf) } };
}

export const openCheckpoint = (note, vkeys) => openNote(rawOf(note), vkeys.map(parseKey)).checkpoint;
