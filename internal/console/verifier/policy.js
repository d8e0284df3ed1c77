// Witness policies in the format C2SP tlog-policy, read as strictly as package proof reads them; policy.d.ts describes them.
import { ProofError, need, rawOf, show, textOf } from "./bytes.js";
import { LOG, MLDSA, WITNESS, parseKey } from "./note.js";
import { readText } from "./saved.js";

/** @import { Bytes } from "./index.js" */
/** @typedef {{ name: string, vkey: string } | { name: string, need: number, members: Member[] }} Member */

const MAX_BYTES = 1 << 20;
const MAX_ENTRIES = 4096;

/** @type {(ok: unknown, message: string) => void} */
const check = (ok, message) => need(ok, "format", message);

class PolicyReader {
  /** @type {string[]} */
  logs = [];
  /** @type {string[]} */
  witnesses = [];
  /** @type {Member | null | undefined} undefined until its line is read, and null for "none" */
  quorum;
  /** @type {Map<string, Member>} */
  #names = new Map();
  #grouped = new Set();
  #seenKeys = new Set();

  /** @param {string} line */
  read(line) {
    check(!/[^\t -~\x80-\xff]/.test(line), "it has a control character; lines must end with a line feed only");
    const [word, ...rest] = line.split(/[ \t]+/).filter(Boolean);
    if (word === undefined || word.startsWith("#")) return;
    check(!line.includes("PRIVATE+KEY+"), "this is a signing key, which must stay private; use the matching verifier key");
    if (word === "quorum") return this.#readQuorum(rest);
    check(this.logs.length + this.#names.size < MAX_ENTRIES, `there are more than ${MAX_ENTRIES} logs, witnesses and groups`);
    if (word === "group") return this.#readGroup(rest);
    if (word === "log") {
      check(rest.length === 1 || rest.length === 2, 'expected "log VKEY [URL]"');
      this.logs.push(this.#readKey(rest[0], word, [LOG]));
      return;
    }
    check(word === "witness", "expected log, witness, group, quorum or a comment");
    check(rest.length === 2 || rest.length === 3, 'expected "witness NAME VKEY [URL]"');
    const key = this.#readKey(rest[1], word, [WITNESS, MLDSA]);
    this.witnesses.push(key);
    this.#define({ name: rest[0], vkey: key });
  }

  /** @type {(word: string, role: string, types: number[]) => string} */
  #readKey(word, role, types) {
    const key = parseKey(textOf(word) ?? "");
    check(types.includes(key.type), `key ${key.id} has type ${key.type}, expected ${types.join(" or ")}`);
    // One public key under two names would count twice.
    for (const identity of [key.label, `${role} ${key.raw.slice(1)}`]) {
      check(!this.#seenKeys.has(identity), `key ${key.id} is already on an earlier line`);
      this.#seenKeys.add(identity);
    }
    return key.vkey;
  }

  /** @param {string[]} words */
  #readGroup([name, count, ...names]) {
    check(names.length > 0, 'expected "group NAME all|any|K MEMBER ..."');
    const least = count === "any" ? 1 : count === "all" ? names.length : Number(/^[1-9]\d*$/.exec(count)?.[0]);
    check(least <= names.length, `the count is ${show(count)}, expected all, any or 1 to ${names.length}`);
    const members = names.map((memberName) => {
      const member = this.#find(memberName);
      check(!this.#grouped.has(member), `${show(memberName)} is already in a group`);
      this.#grouped.add(member);
      return member;
    });
    this.#define({ name, need: least, members });
  }

  /** @param {string[]} words */
  #readQuorum(words) {
    check(words.length === 1, 'expected "quorum NAME" or "quorum none"');
    check(this.quorum === undefined, "there is already a quorum");
    this.quorum = words[0] === "none" ? null : this.#find(words[0]);
  }

  /** @param {Member} member */
  #define(member) {
    const { name } = member;
    check(name !== "none" && !this.#names.has(name), `the name ${show(name)} is reserved or already used`);
    this.#names.set(name, member);
  }

  /** @param {string} name */
  #find(name) {
    const member = this.#names.get(name);
    check(member, `${show(name)} is not a witness or a group of an earlier line`);
    return /** @type {Member} */ (member);
  }
}

/** @param {Bytes} file */
export function readPolicy(file, exact = false) {
  /** @type {string} */
  const raw = rawOf(exact ? file : readSaved(file));
  check(raw.length <= MAX_BYTES, `the policy has more than ${MAX_BYTES} bytes`);
  check(raw.endsWith("\n"), "the policy does not end with a line feed, so it may be truncated");
  const reader = new PolicyReader();
  raw.split("\n").forEach((line, i) => {
    try {
      reader.read(line);
    } catch (error) {
      throw error instanceof ProofError ? new ProofError(error.code, `line ${i + 1} of the policy: ${error.message}`) : error;
    }
  });
  check(reader.logs.length > 0, "the policy names no log");
  check(reader.quorum !== undefined, 'the policy has no quorum; use "quorum none" to require no witness');
  return { logs: reader.logs, witnesses: reader.witnesses, quorum: reader.quorum };
}

/** Undoes what editors do to a file. Without a final newline, the quorum's name must not be the start of a longer one. @param {Bytes} file */
function readSaved(file) {
  const text = readText(file);
  const quorum = /[\r\n][ \t\0]*$/.test(rawOf(file)) ? undefined : /^[ \t]*quorum[ \t]+(\S+)\n(?![^])/m.exec(text)?.[1];
  const names = Array.from(text.matchAll(/^[ \t]*(?:witness|group)[ \t]+(\S+)/gm), (match) => match[1]);
  check(!quorum || !names.some((name) => name !== quorum && name.startsWith(quorum)), "the last line has no line ending, so the quorum's name may be truncated");
  return text;
}

/** @type {(member: Member, signed: Set<string>) => boolean} */
export function isMet(member, signed) {
  return "vkey" in member ? signed.has(member.vkey) : member.members.filter((inner) => isMet(inner, signed)).length >= member.need;
}
