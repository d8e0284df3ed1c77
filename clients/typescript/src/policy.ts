// Witness policies in the format C2SP tlog-policy, read as strictly as package proof of the Go module reads them.
import { QuorumError, VerificationError, checked } from "./errors.js";
import { type Bytes, type Checkpoint, LOG, MLDSA, ProofError, WITNESS, openCheckpoint, parseKey, rawOf, readText, show, textOf } from "./verifier.js";

const MAX_BYTES = 1 << 20;
const MAX_ENTRIES = 4096;

/** A witness has `key`. A group has `members`, of which `need` must have signed. */
type Member = { key: string } | { need: number; members: Member[] };

function check(ok: unknown, message: string): asserts ok {
  if (!ok) throw new ProofError("format", message);
}

class PolicyReader {
  readonly logs: string[] = [];
  readonly witnesses: string[] = [];
  /** Undefined until its line is read, and null for "none". */
  quorum: Member | null | undefined;
  readonly #names = new Map<string, Member>();
  readonly #grouped = new Set<Member>();
  readonly #seenKeys = new Set<string>();

  read(line: string): void {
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
    this.#define(rest[0], { key });
  }

  #readKey(word: string, role: string, types: number[]): string {
    const key = parseKey(textOf(word) ?? "");
    check(types.includes(key.type), `key ${key.id} has type ${key.type}, expected ${types.join(" or ")}`);
    // One public key under two names would count twice.
    for (const identity of [key.label, `${role} ${key.raw.slice(1)}`]) {
      check(!this.#seenKeys.has(identity), `key ${key.id} is already on an earlier line`);
      this.#seenKeys.add(identity);
    }
    return key.vkey;
  }

  #readGroup([name, count, ...names]: string[]): void {
    check(names.length > 0, 'expected "group NAME all|any|K MEMBER ..."');
    const need = count === "any" ? 1 : count === "all" ? names.length : Number(/^[1-9]\d*$/.exec(count)?.[0]);
    check(need <= names.length, `the count is ${show(count)}, expected all, any or 1 to ${names.length}`);
    const members = names.map((memberName) => {
      const member = this.#find(memberName);
      check(!this.#grouped.has(member), `${show(memberName)} is already in a group`);
      this.#grouped.add(member);
      return member;
    });
    this.#define(name, { need, members });
  }

  #readQuorum(words: string[]): void {
    check(words.length === 1, 'expected "quorum NAME" or "quorum none"');
    check(this.quorum === undefined, "there is already a quorum");
    this.quorum = words[0] === "none" ? null : this.#find(words[0]);
  }

  #define(name: string, member: Member): void {
    check(name !== "none" && !this.#names.has(name), `the name ${show(name)} is reserved or already used`);
    this.#names.set(name, member);
  }

  #find(name: string): Member {
    const member = this.#names.get(name);
    check(member, `${show(name)} is not a witness or a group of an earlier line`);
    return member;
  }
}

function readPolicy(raw: string): PolicyReader {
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
  return reader;
}

/** Undoes what editors do to a file. Without a final newline, the quorum's name must not be the start of a longer one. */
function readSaved(file: Bytes): string {
  const text = readText(file);
  const quorum = /[\r\n][ \t\0]*$/.test(rawOf(file)) ? undefined : /^[ \t]*quorum[ \t]+(\S+)\n(?![^])/m.exec(text)?.[1];
  const names = Array.from(text.matchAll(/^[ \t]*(?:witness|group)[ \t]+(\S+)/gm), (match) => match[1]);
  check(!quorum || !names.some((name) => name !== quorum && name.startsWith(quorum)), "the last line has no line ending, so the quorum's name may be truncated");
  return text;
}

function isMet(member: Member, signed: Set<string>): boolean {
  return "key" in member ? signed.has(member.key) : member.members.filter((inner) => isMet(inner, signed)).length >= member.need;
}

/** Says which witnesses must have cosigned a checkpoint. */
export class WitnessPolicy {
  /** The verifier keys of the policy's logs. */
  readonly logs: readonly string[];
  /** The verifier keys of its witnesses. */
  readonly witnesses: readonly string[];
  readonly #quorum: Member | null;

  /** Reads a policy file as people save it. With `exact`, it accepts no CRLF, byte order mark or missing final newline. */
  constructor(file: Bytes, { exact = false }: { exact?: boolean } = {}) {
    const reader = checked(() => readPolicy(rawOf(exact ? file : readSaved(file))));
    this.logs = reader.logs;
    this.witnesses = reader.witnesses;
    this.#quorum = reader.quorum ?? null;
  }

  /** Throws a QuorumError unless enough witnesses have cosigned a checkpoint that one of `logKeys` has signed. */
  check({ note, size, signatures }: Checkpoint, logKeys: readonly string[] = this.logs): void {
    if (!this.#quorum) return;
    const valid = new Set<string>();
    const unchecked = new Set<string>();
    for (const key of this.witnesses) {
      const { name, id, type } = parseKey(key);
      if (!signatures.some((signature) => signature.name === name && signature.id === id)) continue;
      try {
        openCheckpoint(note, [...logKeys, key]);
        (type === MLDSA ? unchecked : valid).add(key);
      } catch (error) {
        if (!(error instanceof ProofError)) throw error; // a wrong cosignature does not count
      }
    }
    if (isMet(this.#quorum, valid)) return;
    if (isMet(this.#quorum, new Set([...valid, ...unchecked]))) {
      throw new VerificationError("version", "the quorum depends on an ML-DSA-44 cosignature, which this client cannot check; use graven verify");
    }
    const names = [...valid].map((key) => show(parseKey(key).name)).join(", ") || "none of the policy's witnesses";
    throw new QuorumError(`the checkpoint at size ${size} lacks the quorum: it is cosigned by ${names}`);
  }
}
