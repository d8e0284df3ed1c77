// Time proofs (§30): a proof with a time stamp, an anchor or both, checked as package internal/format/proof/timed does.
import { bytesOf, hash64, need, rawOf, show } from '../bytes.js';
import { subjects } from '../index.js';
import { parse } from '../json.js';
import { extend } from '../merkle.js';
import { readHead } from '../note.js';
import { listSubject, unfolder } from '../range.js';
import { Lines } from './lines.js';

/** @import { Checkpoint, Range, Result, Version } from '../index.js' */
/** @import { Trust } from './trust.js' */
/** @typedef {{ evidence: string, checkpoint: string, path: string, support: string, handover: string }} Part */
/**
 * What it takes to date a claim: a record that the dated checkpoint covers, and a support that proves either the op of
 * `version` or the same result for `keys`.
 * @typedef {{ seq: number, what: string, version?: Version, keys?: Range, current?: boolean }} Need
 */

const MAX_KEY = 1024;

/** Parses a time proof, and verifies nothing. @param {string} raw */
export function readTimed(raw) {
  const r = new Lines(raw, 'graven-time-proof');
  /** @type {(kind: string) => Part | null} */
  const part = (kind) => {
    const evidence = r.optional(kind);
    return evidence ? { evidence, checkpoint: r.required('checkpoint'), path: r.optional('path'), support: r.optional('support'), handover: r.optional('handover') } : null;
  };
  const file = { proof: r.required('proof'), stamp: part('stamp'), anchor: part('anchor') };
  r.expect(file.stamp || file.anchor, 'a stamp or an anchor');
  r.end();
  return file;
}

/** @type {(r: Result) => Need} */
function needOf(r) {
  /** @type {(version: Version, what?: string) => Need} */
  const ofVersion = (version, what) => ({ seq: version.seq, version, what: what ?? `${version.live ? `Version ${version.n}` : 'The deletion'} of the key, in record ${version.seq},` });
  /** An empty list supports an absence. @type {(about: { space: string, key: Uint8Array }, at: number) => Need} */
  const ofAbsence = ({ space, key }, at) => ({
    seq: at, current: at === 0, what: 'in which the key has no value', keys: { space, prefix: key, at, ...(key.length < MAX_KEY && { to: Uint8Array.of(...key, 0) }) },
  });
  switch (r.kind) {
    case 'record': case 'op': case 'signed': case 'handover': return { seq: r.seq, what: `Record ${r.seq}` };
    case 'consistency': return { seq: r.size - 1, what: `The log up to record ${r.size - 1}` };
    case 'transition': return { seq: r.commit.seq, what: `The group that begins with record ${r.size}` };
    case 'present': return ofVersion(/** @type {Version} */ (r.version));
    case 'absent': return { ...ofAbsence(r, 0), seq: r.version?.seq ?? 0 };
    case 'past': return r.version ? ofVersion(r.version) : ofAbsence(r, r.at);
    case 'history': return r.versions.length === 0 ? ofAbsence(r, r.at) : ofVersion(r.versions[0], r.versions.length > 1 ? `Each of the ${r.versions.length} versions shown` : undefined);
    case 'list': case 'count': {
      const what = r.kind === 'list' ? 'which has the listed keys and values' : 'which has this count';
      if (r.at > 0) return { seq: r.at, what };
      const keys = parse(listSubject, rawOf(r.subject.slice(r.kind.length + 1)));
      for (const name of ['prefix', 'from', 'to']) keys[name] &&= bytesOf(keys[name]);
      return { seq: 0, current: true, keys, what };
    }
    default: return { seq: r.checkpoint.size - 1, what: `Record ${r.checkpoint.size - 1}` };
  }
}

/** The op lines of a verified raw proof, as the file has them. @param {string} raw */
const opLines = (raw) => raw.slice(0, raw.indexOf('\nsum ')).split('\n').filter((line) => line.startsWith('op ')).map((line) => line.slice(3));

/**
 * Requires that an op is the one to which the claim attributes its version. The newest version is in the proof's line
 * `op`. An older one is in a record that the proof includes, where key and number identify the op.
 * @type {(op: Extract<Result, { kind: 'op' }>, version: Version, raw: string) => boolean}
 */
function wrote({ op, line }, version, raw) {
  const [newest] = opLines(raw);
  return JSON.parse(newest).n === version.n ? rawOf(line) === newest : op.n === version.n && rawOf(op.key ?? '') === rawOf(version.key) && (op.space ?? '6b') === (JSON.parse(newest).space ?? '6b');
}

/** @type {(r: Result, raw: string) => string} a list, a count or an absence, in a form that can be compared */
function resultText(r, raw) {
  if (r.kind === 'count') return String(r.count);
  return JSON.stringify(r.kind === 'list' ? [r.more, r.entries.map(({ seq }) => seq), opLines(raw).map(unfolder())] : [false, [], []]);
}

/** @type {(a: Checkpoint, b: Checkpoint) => boolean} */
const isSame = (a, b) => a.origin === b.origin && a.size === b.size && a.root === b.root;

/**
 * Checks that a dated checkpoint is part of the proof's log and covers the claim, and says what it dates.
 * @type {(r: Result, raw: string, part: Part, text: string, trust: Trust) => string}
 */
export function link(r, raw, part, text, trust) {
  const [old, head] = [readHead(text), r.checkpoint];
  need(!old.extended && part.path.length % 32 === 0, 'format', 'the dated checkpoint or its path is malformed');
  if (part.handover) {
    const handover = trust.open(part.handover);
    const loss = handover.kind === 'handover' && isSame(handover.checkpoint, head) && handover.predecessors?.find(({ origin }) => origin === old.origin);
    need(loss && old.size <= loss.size, 'proof', `the log does not continue ${show(old.origin)} at size ${old.size}`);
  } else {
    need(old.origin === head.origin, 'proof', `the dated checkpoint is for ${show(old.origin)}, but the proof is for ${show(head.origin)}`);
  }
  extend({ size: BigInt(head.size), root: head.root, hashes: part.path.match(/.{32}/gs) ?? [] }, old.size, hash64(old.root));
  const support = part.support ? trust.open(part.support) : undefined;
  need(!support || isSame(support.checkpoint, head), 'proof', 'the support has another checkpoint than the proof');

  const [{ seq, what, version, keys, current }, size] = [needOf(r), Number(old.size)];
  need(seq < size, 'proof', `the claim depends on record ${seq}, but the dated checkpoint covers only ${size} records`);
  const expected = version ? `op:{"seq":${seq},"op":${support?.kind === 'op' ? support.number : 0}}` : keys && subjects[r.kind === 'count' ? 'count' : 'list'](current ? { ...keys, at: size - 1 } : keys);
  need(support?.subject === expected, 'proof', `the support is about ${show(support?.subject ?? '')}, expected ${show(expected ?? '')}`);
  if (version) need(support?.kind === 'op' && wrote(support, version, raw), 'proof', `record ${seq} did not write the version that the log's state attributes to it`);
  if (keys) need(support && resultText(r, raw) === resultText(support, part.support), 'proof', 'the result has changed since the dated checkpoint');
  const state = keys && support ? support : r;
  return state.kind === 'list' || state.kind === 'count' ? `The state after record ${state.commit.seq}, ${what},` : what;
}
