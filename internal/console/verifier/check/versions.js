// The proof of completeness: the versions of the trail are exactly those that lists and later versions name (§31.4, §31.5).
import { base64, bytesOf, hex, need, rawOf, show } from "../bytes.js";
import { parse } from "../json.js";
import { leafOf } from "../merkle.js";
import { listSubject, unfolder } from "../range.js";
import { readLeaf } from "../state.js";
import { subjects } from "../subject.js";
import { verify } from "../verify.js";
import { within, wrong } from "./errors.js";
import { padded } from "./names.js";
import { Tally } from "./tally.js";

/** @import { Op, Options, Report } from "./types.js" */
/** @import { Files } from "./files.js" */
/** @import { Plan } from "./plan.js" */
/** @import { Range } from "./ranges.js" */
/** @typedef {{ key: string, n: number, seq: number, digest?: string }} Version its key has the space */

export class Versions {
  #tally;
  #report;
  #plan;

  /**
   * @param {string} seed
   * @param {Report} report
   * @param {Plan} plan
   * @param {Options["checkCheckpoint"]} checkCheckpoint
   */
  constructor(seed, report, plan, checkCheckpoint) {
    this.checkCheckpoint = checkCheckpoint;
    this.#tally = new Tally(seed);
    this.#report = report;
    this.#plan = plan;
  }

  /**
   * @param {Version} version
   * @param {boolean} latest
   */
  #element({ key, n, seq, digest }, latest) {
    // Before the commit, a later version may name the latest one, and has no digest of it.
    const mark = !latest ? "0" : this.#report.position < this.#report.commit ? "1" : `2${digest}`;
    return this.#tally.element(`${n} ${seq} ${mark}${key}`);
  }

  /**
   * @param {Version} version
   * @param {boolean} current whether no other version lies between this one and the position
   */
  #named(version, current) {
    this.#tally.remove(this.#element(version, current && version.seq <= this.#report.position && !this.#plan.isRetired(version.key)));
  }

  /**
   * Takes note of an op that writes a key of the ranges.
   * @param {number} seq
   * @param {Op} op
   * @param {boolean} latest what the trail claims
   */
  disclose(seq, op, latest) {
    this.#tally.add(this.#element({ key: op.stored, n: op.n, seq, digest: latest ? leafOf(op.line) : "" }, latest));
    if (op.n > 1) this.#named({ key: op.stored, n: op.n - 1, seq: op.prev }, seq > this.#report.position);
  }

  /**
   * Verifies the list of the start of a range, and returns where it ends.
   * @param {string} raw
   * @param {Range} range
   * @returns {string}
   */
  #readList(raw, { low, high }) {
    const { key, size, root, commit, time } = this.#report;
    const [list, space] = [verify(bytesOf(raw), [key]), low[0]];
    need(list.kind === "list", "proof", "it is not a list");
    const { to = "" } = parse(listSubject, rawOf(list.subject.slice("list:".length)));
    const end = to ? space + to : String.fromCharCode(space.charCodeAt(0) + 1);
    const expected = subjects.list({ space: hex(space), from: bytesOf(low.slice(1)), to: bytesOf(to), at: commit + 1 === size ? 0 : commit });
    need(list.subject === expected && low < end && end <= high, "proof", `it proves ${show(list.subject)}, which does not continue the selection at the key ${show(low.slice(1))}`);
    const same = list.checkpoint.size === size && list.checkpoint.root === root && list.commit.seq === commit && list.commit.time === time;
    need(same, "proof", "its checkpoint, commit or time is not the one in report.txt");
    this.checkCheckpoint?.(list.checkpoint);

    // The claim has neither digests nor deleted keys, so they are read from the lines that were just verified.
    const [unfold, entries] = [unfolder(), list.entries.values()];
    for (const line of raw.slice(0, raw.indexOf("\ncommit ")).split("\n")) {
      if (line.startsWith("op ")) {
        const entry = entries.next().value;
        this.#named({ key: space + rawOf(entry.key), n: entry.n, seq: entry.seq, digest: leafOf(unfold(line.slice(3))) }, true);
      } else if (line.startsWith("leaf ")) {
        const leaf = readLeaf(line.slice(5));
        const digest = base64(line.slice(5)).slice(3 + leaf.key.length).slice(0, 32);
        if (low <= leaf.key && leaf.key < end) this.#named({ ...leaf, digest }, true);
      }
    }
    return end;
  }

  /**
   * Verifies that the list proofs cover the ranges without a gap, and returns their number.
   * @param {Files} files
   */
  async readLists(files) {
    let count = 0;
    for (const range of this.#plan.ranges) {
      for (let { low } = range; low !== range.high; ) {
        const name = `proofs/lists/${padded(++count)}.proof`;
        const raw = await files.read(name);
        low = within(name, () => this.#readList(raw, { low, high: range.high }));
      }
    }
    return count;
  }

  end() {
    const { balanced, added, removed } = this.#tally;
    if (!balanced) throw wrong("trail.jsonl", `the trail is incomplete or was changed: its ${added} versions are not the ${removed} that the lists and the later versions name`);
  }
}
