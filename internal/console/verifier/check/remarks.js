// The author, the lane, the reason and the claimed actor of a record (§31.9, §31.14). Its first entry claims them, and its companions prove them.
import { bytesOf, orNull, rawOf, textOf } from "../bytes.js";
import { verify } from "../verify.js";
import { wrong } from "./errors.js";
import { digestOf } from "./select.js";

/** @import { Op } from "./types.js" */
/** @import { Selected, Selector } from "./select.js" */

const NOBODY = { author: "", lane: "" };
const NO_REMARKS = { ...NOBODY, reason: "", claimed_actor: "" };
/** @type {Record<string, "reason" | "claimed_actor" | undefined>} by kind */
const TEXTS = { reason: "reason", "claimed-actor": "claimed_actor" };
const MAX_REASON = 4096;
const OVERHEAD = 72; // of encryption
const MAX_RECEIPT = 64 << 20;

/**
 * @param {Op} op
 * @param {Selected} selected
 */
export const explains = ({ size }, { kind }) => (Boolean(TEXTS[kind]) && size <= MAX_REASON + OVERHEAD) || (kind === "lane" && size <= MAX_RECEIPT);

/**
 * Returns the actor of the record that the lane's key has signed in a receipt. It throws if that is malformed.
 * @param {string} raw
 */
function authorIn(raw) {
  const { name, key, proof } = JSON.parse(textOf(raw));
  const [{ kind, record }, lane] = [verify(bytesOf(rawOf(proof)), [key]), typeof name === "string" ? name : ""];
  return kind === "record" && record.kind === "tx" && record.v === 1 && rawOf(lane).length <= 256 ? { author: record.actor ?? "", lane } : NOBODY;
}

export class Remarks {
  #seq = 0;
  #claimed = { ...NO_REMARKS };
  #proven = this.#claimed;
  /** @type {Map<string, typeof NOBODY>} of the named receipts */
  #authors = new Map();
  #selector;

  /** @param {Selector} selector */
  constructor(selector) {
    this.#selector = selector;
  }

  /**
   * Returns the remarks that an entry must have.
   * @param {number} seq
   * @param {typeof NO_REMARKS} claimed
   */
  claim(seq, claimed) {
    if (seq !== this.#seq) {
      this.check();
      [this.#seq, this.#claimed, this.#proven] = [seq, claimed, { ...NO_REMARKS }];
    }
    return this.#claimed;
  }

  /**
   * @param {Op} op
   * @param {Selected} selected
   * @param {string} raw its value
   */
  explain(op, { kind, accompanies }, raw) {
    const member = TEXTS[kind];
    if (member) {
      const [before, text] = [this.#proven[member], textOf(raw)];
      if (text !== null && rawOf(before).length <= MAX_REASON) this.#proven[member] = before ? `${before}; ${text}` : text;
    } else if (accompanies && op.key.startsWith(".graven-lanes/resolved/")) {
      const by = this.#authors.get(digestOf(op.stored.replace("resolved", "merged")));
      this.#selector.unproven ||= !by;
      Object.assign(this.#proven, by ?? NOBODY);
    } else {
      const [by, key] = [orNull(() => authorIn(raw)) ?? NOBODY, digestOf(op.stored)];
      if (this.#selector.named.has(key)) this.#authors.set(key, by);
      Object.assign(this.#proven, by);
    }
  }

  check() {
    if (JSON.stringify(this.#claimed) !== JSON.stringify(this.#proven)) throw wrong("trail.jsonl", `record ${this.#seq} has another author, lane, reason or claimed actor than the proofs give`);
  }
}
