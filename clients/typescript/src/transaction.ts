import { isId } from "./bytes.js";
import { Source, type Value } from "./content.js";
import { checkBound, checkInteger, checkKey, checkOptions, checkText } from "./input.js";
import { type Bytes, type Op, bytesOf, hex, rawOf } from "./verifier.js";

/** What must be true of a key when the transaction commits. */
export type Condition =
  | { /** The key has no value. */ absent: true }
  | { /** The key has a value. */ present: true }
  | { /** This record wrote the key's newest version, or with 0, it has none. */ seq: number | bigint }
  | { /** The key's value has this id, "sha256:...". */ value: string };

export const REASON_TYPE = "text/vnd.graven.reason";
export const CLAIMED_ACTOR_TYPE = "text/vnd.graven.claimed-actor";

export interface TransactionOptions {
  /** The idempotency id: the same transaction with the same id is written once. The default is random. */
  id?: string;
  /** The retention class of the values. The default is that of each key's binding, or else the vault's. */
  class?: string;
  /** The person whom the values are about, so that a shred can erase them. The class must be encrypted. */
  dataSubject?: string;
  /** Why the transaction is written, in up to 4,096 bytes. It becomes the last op. */
  reason?: string;
  /** The person for whom you act, in up to 256 bytes. It is recorded as your claim, beside the token's actor. */
  claimedActor?: string;
}

export interface AppendOptions {
  /** The media type. */
  type?: string;
  /** The data subject of this value alone. */
  dataSubject?: string;
}

export interface PutOptions extends AppendOptions {
  if?: Condition;
}

export interface DeleteOptions {
  if?: Condition;
  /** Do not fail if the key has no value. */
  allowAbsent?: boolean;
}

/** @internal One op of a transaction. */
export interface Step {
  /** The op as the record must have it, without what describes its value. */
  op: Op;
  /** The member of the API's message Op, and its fields without the value. */
  kind: string;
  fields: { dataSubject?: string; [name: string]: unknown };
  source?: Source;
}

const optionalText = (text: string | undefined, what: string) => checkText(text ?? "", what) || undefined;

function checkCondition(condition: Condition): Record<string, unknown> {
  const [[name, value] = [], ...others] = Object.entries(condition ?? {});
  if (others.length === 0) {
    if (name === "seq") return { seq: checkInteger(value as number, "the seq of a condition") };
    if (name === "value" ? isId(value) : (name === "absent" || name === "present") && value === true) return { [name as string]: value };
  }
  throw new TypeError('a condition must be one of { absent: true }, { present: true }, { seq: N } and { value: "sha256:..." }');
}

const optionalCondition = (condition: Condition | undefined) => (condition === undefined ? undefined : checkCondition(condition));

/** Writes and conditions that are committed together or not at all. Each method returns the transaction. */
export class Transaction {
  readonly id: string;
  readonly class: string | undefined;
  readonly dataSubject: string | undefined;
  readonly reason: string | undefined;
  readonly claimedActor: string | undefined;
  readonly #conditions: Step[] = [];
  readonly #writes: Step[] = [];

  constructor(options: TransactionOptions = {}) {
    checkOptions(options, "id", "class", "dataSubject", "reason", "claimedActor");
    this.id = optionalText(options.id, "id") ?? hex(rawOf(crypto.getRandomValues(new Uint8Array(16))));
    this.class = optionalText(options.class, "class");
    this.dataSubject = optionalText(options.dataSubject, "dataSubject");
    this.reason = optionalText(options.reason, "reason");
    if (this.reason?.trim() === "" || new TextEncoder().encode(this.reason).length > 4096) throw new TypeError("reason must have at most 4,096 bytes, and not be blank");
    const name = (this.claimedActor = optionalText(options.claimedActor, "claimedActor"));
    if (name && (/^\s*$|\p{Cc}/u.test(name) || new TextEncoder().encode(name).length > 256)) throw new TypeError("claimedActor must have at most 256 bytes and no control characters, and not be blank");
    if (this.class && !/^[a-z0-9._-]+$/.test(this.class)) throw new TypeError("class must be a name of lower-case letters, digits and ._-");
  }

  /** @internal The ops in the order of the record, which has all conditions first. */
  get steps(): Step[] {
    const steps = [...this.#conditions, ...this.#writes];
    const last = new Transaction();
    if (this.claimedActor) last.append(this.claimedActor, { type: CLAIMED_ACTOR_TYPE });
    if (this.reason) last.append(this.reason, { type: REASON_TYPE });
    return steps.length === 0 ? steps : [...steps, ...last.#writes];
  }

  /** Sets a key to a value. */
  put(key: Bytes, value: Value, options: PutOptions = {}): this {
    const raw = checkKey(key);
    const condition = optionalCondition(checkOptions(options, "type", "dataSubject", "if").if);
    return this.#write({ op: "put", key: bytesOf(raw), if: condition }, { key64: btoa(raw), if: condition }, value, options);
  }

  /** Records a value without a key. */
  append(value: Value, options: AppendOptions = {}): this {
    return this.#write({ op: "append" }, {}, value, checkOptions(options, "type", "dataSubject"));
  }

  /** Deletes a key. Its history stays. */
  delete(key: Bytes, options: DeleteOptions = {}): this {
    const raw = checkKey(key);
    const condition = optionalCondition(checkOptions(options, "if", "allowAbsent").if);
    const fields = { key64: btoa(raw), if: condition, allowAbsent: options.allowAbsent };
    this.#writes.push({ op: { op: "delete", key: bytesOf(raw), if: condition }, kind: "delete", fields });
    return this;
  }

  /** Makes the transaction depend on a key that it does not write. */
  require(key: Bytes, condition: Condition): this {
    const [raw, test] = [checkKey(key), checkCondition(condition)];
    this.#conditions.push({ op: { op: "if", key: bytesOf(raw), ...test }, kind: "require", fields: { key64: btoa(raw), if: test } });
    return this;
  }

  /** Requires that no key of [from, to) has changed after record `since`, new keys included. An empty bound is none. */
  requireUnchanged(from: Bytes, to: Bytes, since: number | bigint): this {
    const [low, high, seq] = [checkBound(from, "from"), checkBound(to, "to"), checkInteger(since, "since")];
    const op: Op = { op: "if", from: low ? bytesOf(low) : undefined, to: high ? bytesOf(high) : undefined, since: seq };
    this.#conditions.push({ op, kind: "requireUnchanged", fields: { from64: btoa(low), to64: btoa(high), since: seq } });
    return this;
  }

  #write(op: Op, fields: object, value: Value, options: AppendOptions): this {
    const [type, dataSubject] = [optionalText(options.type, "type"), optionalText(options.dataSubject, "dataSubject")];
    this.#writes.push({ op: { ...op, type }, kind: op.op, fields: { ...fields, type, dataSubject }, source: new Source(value) });
    return this;
  }
}
