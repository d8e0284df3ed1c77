// Witness policies in the format C2SP tlog-policy, read as strictly as package proof reads them.
import { need, rawOf, show, textOf } from '../../verifier/bytes.js';
import { LOG, MLDSA, WITNESS, parseKey } from '../../verifier/note.js';
import { readText } from '../../verifier/saved.js';
import { plainly } from '../lib/keyfile.js';
import { content, files } from './form.js';

/** @import { Gaps } from './gaps.js' */
/** A witness has `vkey`. A group has `members`, of which `need` must have signed. */
/** @typedef {{ name: string, vkey?: string, need?: number, members?: Member[], grouped?: boolean }} Member */

const MAX_ENTRIES = 4096;
/** @type {(ok: unknown, message: string) => void} */
const check = (ok, message) => need(ok, 'format', message);

/** @type {(member: Member, signed: string[]) => boolean} */
const isMet = ({ vkey, need: least = 0, members = [] }, signed) => (vkey ? signed.includes(vkey) : members.filter((inner) => isMet(inner, signed)).length >= least);
/** @type {(member: Member) => Member[]} */
const witnessesOf = (member) => member.members?.flatMap(witnessesOf) ?? [member];

export class Policy {
  /** @type {string[]} */
  logs = [];
  /** @type {string[]} */
  witnesses = [];
  /** @type {Member | null | undefined} null for "none" */
  quorum;
  /** @type {Map<string, Member>} */
  #names = new Map();
  #identities = new Set();

  /** @param {Uint8Array} file */
  constructor(file) {
    const lines = rawOf(readText(file)).split('\n');
    lines.forEach((/** @type {string} */ line, /** @type {number} */ i) => plainly(() => this.#read(line), (message) => `line ${i + 1}: ${message}`));
    check(this.logs.length > 0, 'it names no log');
    check(this.quorum !== undefined, 'it has no quorum; use "quorum none" to require no witness');
    const name = !/[\r\n][ \t\0]*$/.test(rawOf(file)) && /^[ \t]*quorum[ \t]+(\S+)$/.exec(lines.at(-2) ?? '')?.[1];
    check(!name || ![...this.#names.keys()].some((other) => other !== name && other.startsWith(name)), 'its last line has no line ending, so the name of the quorum may be truncated');
  }

  /** @param {string} line */
  #read(line) {
    check(!/[^\t -~\x80-\xff]/.test(line), 'it has a control character');
    const [word, ...rest] = line.split(/[ \t]+/).filter(Boolean);
    if (word === undefined || word.startsWith('#')) return;
    check(!line.includes('PRIVATE+KEY+'), 'this is a signing key, which must stay private');
    check(word === 'quorum' || this.logs.length + this.#names.size < MAX_ENTRIES, `there are more than ${MAX_ENTRIES} logs, witnesses and groups`);
    if (word === 'log') {
      check(rest.length === 1 || rest.length === 2, 'expected "log VKEY [URL]"');
      this.logs.push(this.#readKey(rest[0], word, [LOG]));
    } else if (word === 'witness') {
      check(rest.length === 2 || rest.length === 3, 'expected "witness NAME VKEY [URL]"');
      const vkey = this.#readKey(rest[1], word, [WITNESS, MLDSA]);
      this.witnesses.push(vkey);
      this.#define({ name: rest[0], vkey });
    } else if (word === 'group') {
      this.#readGroup(rest);
    } else {
      check(word === 'quorum', 'expected log, witness, group, quorum or a comment');
      check(rest.length === 1 && this.quorum === undefined, 'expected one line "quorum NAME" or "quorum none"');
      this.quorum = rest[0] === 'none' ? null : this.#find(rest[0]);
    }
  }

  /** @type {(word: string, role: string, types: number[]) => string} */
  #readKey(word, role, types) {
    const key = parseKey(textOf(word) ?? '');
    check(types.includes(key.type), `key ${key.id} is not the key of a ${role}`);
    for (const identity of [key.label, `${role} ${key.raw.slice(1)}`]) { // one public key under two names would count twice
      check(!this.#identities.has(identity), `key ${key.id} is already on an earlier line`);
      this.#identities.add(identity);
    }
    return key.vkey;
  }

  /** @param {string[]} words */
  #readGroup([name, count, ...names]) {
    check(names.length > 0, 'expected "group NAME all|any|K MEMBER ..."');
    const least = count === 'any' ? 1 : count === 'all' ? names.length : Number(/^[1-9]\d*$/.exec(count)?.[0]);
    check(least <= names.length, `the count is ${show(count)}, expected all, any or 1 to ${names.length}`);
    const members = names.map((memberName) => {
      const member = this.#find(memberName);
      check(!member.grouped, `${show(memberName)} is already in a group`);
      return Object.assign(member, { grouped: true });
    });
    this.#define({ name, need: least, members });
  }

  /** @param {Member} member */
  #define(member) {
    check(member.name !== 'none' && !this.#names.has(member.name), `the name ${show(member.name)} is reserved or already used`);
    this.#names.set(member.name, member);
  }

  /** @param {string} name */
  #find(name) {
    check(this.#names.has(name), `${show(name)} is not a witness or a group of an earlier line`);
    return /** @type {Member} */ (this.#names.get(name));
  }

  /** The name of a witness, if it counts towards the quorum. @param {string} vkey */
  nameOf(vkey) {
    const name = this.quorum && witnessesOf(this.quorum).find((witness) => witness.vkey === vkey)?.name;
    return name && (textOf(name) ?? show(name));
  }

  /** @param {{ vkey: string }[]} signers */
  isMetBy(signers) {
    return !this.quorum || isMet(this.quorum, signers.map(({ vkey }) => vkey));
  }

  /** @type {(signers: { vkey: string }[], gaps: Gaps, which?: string) => void} */
  require(signers, gaps, which = 'The checkpoint') {
    const names = signers.flatMap(({ vkey }) => this.nameOf(vkey) || []).join(', ') || 'none of its witnesses';
    if (!this.isMetBy(signers)) gaps.add(`${which} does not meet the quorum of your witness policy. It is cosigned by ${names}. Ask for evidence that enough witnesses have cosigned.`);
  }
}

/** The policy in a file input, if one is chosen. @param {string} id */
export async function chosenPolicy(id) {
  const [file] = files(id);
  const bytes = file && (await content(file));
  return bytes && plainly(() => new Policy(bytes), (message) => `${file.name} is not a valid witness policy: ${message}.`);
}
