// What the supporting records of a part say: classes, and erasures (§31.5, §31.6).
import { need, rawID } from "../bytes.js";
import { names, parseDisposal } from "./disposal.js";
import { SYSTEM } from "./ranges.js";

/** @import { LogRecord, Op } from "./types.js" */
/** @import { Disposal, Use } from "./disposal.js" */

const FACT = SYSTEM + "retention/";

/**
 * Returns the id of the data key that an op names, if its value is encrypted (§25).
 * @param {Op} op
 */
export const dataKeyOf = (op) => /^ctr1\.([0-9a-f]{32})$/.exec(op.enc ?? "")?.[1];

/**
 * @template K, V
 * @param {Map<K, V[]>} map
 * @param {K} key
 * @param {V} value
 */
export const push = (map, key, value) => map.get(key)?.push(value) ?? map.set(key, [value]);

export class Support {
  /** @type {Map<string, { class: string, pseudonym: string }>} by data key */
  #markers = new Map();
  /** @type {Map<string, number>} the record that shredded each data key */
  #shreds = new Map();
  /** @type {Map<string, number[]>} the records that wrote off each data key */
  #losses = new Map();
  /** @type {Map<number, { disposal: Disposal, block: LogRecord }[]>} by the record that put them */
  #disposals = new Map();
  /** @type {Map<string, Use[]>} by the value's id */
  #uses = new Map();
  /** @type {Map<string, string[]>} the data key of each line of a shared batch, by SEQ/VALUE */
  #shares = new Map();
  #defaultClass;

  /** @param {{ support: LogRecord[], disposals: string[], lines: string[] }} part */
  constructor({ support, disposals, lines }) {
    need(support[0].kind === "genesis" && support[0].class, "proof", "its support does not begin with record 0");
    this.#defaultClass = String(support[0].class);
    const values = new Map(disposals.map((raw) => [rawID(raw), parseDisposal(raw)]));
    const lineKeys = new Map(lines.map((ids) => [rawID(`${ids.replaceAll(" ", "\n")}\n`), ids.split(" ")]));
    const blocks = new Map(support.filter(({ kind }) => kind === "block").map((block) => [block.seq, block]));
    for (const record of support) {
      for (const op of record.disclosed) {
        if (op.op !== "put" && op.op !== "append") continue;
        push(this.#uses, op.value, { seq: record.seq, op, class: this.classOf(record) });
        if (!op.stored?.startsWith(FACT)) continue;
        const [kind, name, ...rest] = op.stored.slice(FACT.length).split("/");
        const disposal = values.get(op.value);
        const block = disposal && blocks.get(disposal.record);
        if (kind === "key" && rest.length === 2) this.#markers.set(name, { class: rest[0], pseudonym: rest[1] });
        const ids = kind === "shared" && rest.length === 1 && lineKeys.get(op.value);
        if (ids) this.#shares.set(`${name}/${rest[0]}`, ids);
        if (kind === "shred" && rest.length === 0) this.#shreds.set(name, record.seq);
        if (kind === "lost" && rest.length === 1 && ["key", "shred"].includes(name)) push(this.#losses, rest[0], record.seq);
        if (kind === "dispose" && rest.length === 0 && disposal && block?.id === `sha256:${name}`) push(this.#disposals, record.seq, { disposal, block });
      }
    }
  }

  /** @param {LogRecord} tx */
  classOf(tx) {
    return tx.class ?? this.#defaultClass;
  }

  /** @param {string} dataKey */
  marker(dataKey) {
    const marker = this.#markers.get(dataKey);
    need(marker, "proof", `it lacks the marker of the data key ${dataKey}`);
    return /** @type {NonNullable<typeof marker>} */ (marker);
  }

  /**
   * Returns the pseudonym of each line of a shared batch.
   * @param {LogRecord} tx
   * @param {Op} op
   */
  pseudonymsOf(tx, op) {
    const ids = this.#shares.get(`${String(tx.seq).padStart(16, "0")}/${op.value.slice("sha256:".length)}`);
    need(ids, "proof", `it lacks the data keys of the shared batch in record ${tx.seq}, which a package has from version 5 on`);
    return (ids ?? []).map((id) => this.marker(id).pseudonym);
  }

  /**
   * Says whether a record after `seq` has shredded a data key or written it off.
   * @param {string} dataKey
   * @param {number} seq
   */
  fateOf(dataKey, seq) {
    if ((this.#shreds.get(dataKey) ?? 0) > seq) return "erased";
    return this.#losses.get(dataKey)?.some((by) => by > seq) ? "lost" : null;
  }

  /**
   * Reports whether the record `seq` wrote off the data key of an earlier op.
   * @param {number} seq
   * @param {LogRecord} tx
   * @param {Op} op
   */
  writesOff(seq, tx, op) {
    const dataKey = dataKeyOf(op);
    return seq > tx.seq && Boolean(dataKey && this.#losses.get(dataKey)?.includes(seq));
  }

  /**
   * Reports whether the record `seq` shredded the value of an op, or disposed of it.
   * @param {number} seq
   * @param {LogRecord} tx
   * @param {Op} op
   */
  erases(seq, tx, op) {
    if (seq <= tx.seq) return false;
    const dataKey = dataKeyOf(op);
    if (dataKey && this.#shreds.get(dataKey) === seq) return true;
    const own = { seq: tx.seq, op, class: this.classOf(tx) };
    const uses = [own, ...(this.#uses.get(op.value) ?? []).filter((twin) => twin.class === own.class)];
    return (this.#disposals.get(seq) ?? []).some((target) => uses.some((use) => names(target, use)));
  }
}
