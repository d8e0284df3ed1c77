// Walks the parts, makes every line of the trail again from the proofs, and compares it (§31.5, §31.6, §31.8).
import { bytesOf, hex, need, orNull, rawOf, textOf } from "../bytes.js";
import { linesOf as linesOfBatch } from "../eventgzip.js";
import { SHA256 } from "../third_party/noble.js";
import { CHANGES_FILE, Changes } from "./changes.js";
import { WIDTHS, csvColumns, csvLine, keyText, linesOf } from "./csv.js";
import { excerpt, inFile, within, wrong } from "./errors.js";
import { padded, pageFile, valueFile } from "./names.js";
import { openPart } from "./part.js";
import { Remarks, explains } from "./remarks.js";
import { SEARCH_VERSION } from "./search.js";
import { SHARED_VERSION, accountForLines, isSharedBatch, readShared } from "./shared.js";
import { Support, dataKeyOf } from "./support.js";
import { expectRow, rowText } from "./tables.js";
import { readPlaintext, readStamps, readStored } from "./values.js";

/** @import { Counts, Entry, LogRecord, Op, Report, Result } from "./types.js" */
/** @import { FullKey } from "../sealedlines.js" */
/** @import { Chain } from "./evidence.js" */
/** @import { Files, Stream } from "./files.js" */
/** @import { Version } from "./part.js" */
/** @import { Plan } from "./plan.js" */
/** @import { Selected, Selector } from "./select.js" */
/** @import { Tally } from "./tally.js" */
/** @import { Versions } from "./versions.js" */
/** @typedef {{ files: Files, report: Report, plan: Plan, selector: Selector, versions: Versions, rows: Tally, counts: Counts, checkTokens: (name: string, chains: Chain[]) => unknown }} State */

export const BASIS = "proofs/basis.txt";
const [MATCHES, POSSIBLE] = ["matches.jsonl", "possible.jsonl"];
const MAX_ROW = 256 << 20; // the vault reads no larger value at once

/** @param {unknown} value */
const claimedText = (value) => (typeof value === "string" && !/\p{Cs}/u.test(value) ? value : "");

class Trail {
  /** The next op that may come is `op` of record `seq`. */
  #next = { seq: 0, op: 0 };
  /** Of what a search has found so far. */
  #matches = new SHA256();
  #possible = new SHA256();
  /** @type {Result["pages"]} */
  pages = [];
  /** The number of entries whose member `row` was taken as given. */
  undecodedRows = 0;

  /**
   * @param {State} state
   * @param {Version[]} basis
   * @param {Stream} csv
   * @param {Stream} jsonl
   * @param {Stream | null} omitted
   * @param {Changes | null} changes
   */
  constructor(state, basis, csv, jsonl, omitted, changes) {
    this.state = state;
    /** For each version of the basis, whether the parts have shown it. */
    this.basis = new Map(basis.map(({ seq, op }) => [`${seq} ${op.line}`, false]));
    this.changes = changes;
    this.csv = csv;
    this.jsonl = jsonl;
    this.omitted = omitted;
    this.width = WIDTHS.basic;
    this.remarks = new Remarks(state.selector);
  }

  /**
   * Requires that a record follows all before it, and where the whole log is to be shown, without a gap.
   * @param {LogRecord} record
   */
  #advance({ seq, wide, disclosed }) {
    const [{ report, plan }, next] = [this.state, this.#next];
    const [first, end] = [disclosed[0]?.number ?? 0, (disclosed.at(-1)?.number ?? -1) + 1];
    need(seq <= report.commit, "proof", `record ${seq} is after commit ${report.commit}`);
    need(seq > next.seq || (seq === next.seq && first >= next.op), "proof", `record ${seq} is repeated or out of order`);
    const adjacent = seq === next.seq && first === next.op && end - first === disclosed.length;
    need(adjacent || !plan.wholeLog, "proof", `the trail is incomplete: record ${next.seq} is missing, or some of its ops`);
    this.#next = wide && end < wide.count ? { seq, op: end } : { seq: seq + 1, op: 0 };
  }

  /**
   * Takes note that a part has an op, and reports whether that is in the basis.
   * @param {number} seq
   * @param {Op} op
   */
  #shows(seq, op) {
    const key = `${seq} ${op.line}`;
    return this.basis.has(key) && Boolean(this.basis.set(key, true));
  }

  async readPart() {
    const { files, report, plan, selector, versions, counts } = this.state;
    const number = ++counts.parts;
    const name = `proofs/records/${padded(number)}.txt`;
    const raw = await files.read(name);
    const part = within(name, () => openPart(raw, report));
    const support = within(name, () => new Support(part));
    const lines = [];
    for (const { seq, disclosed } of part.support.filter(({ seq }) => seq <= report.position)) {
      for (const op of disclosed.filter((op) => plan.isRule(op))) this.#shows(seq, op);
    }
    for (const record of part.records) {
      within(name, () => this.#advance(record));
      for (const op of record.disclosed) {
        const counted = record.seq <= report.position;
        const selected = counted ? within(name, () => selector.select(record, op, support)) : null;
        const inBasis = selected?.kind === "hold" || selected?.kind === "table" || (counted && plan.isRule(op) && plan.tracks(op));
        if (inBasis && !this.#shows(record.seq, op)) throw wrong(BASIS, `it lacks op ${op.number} of record ${record.seq}`);
        if (counted && plan.isPointer(op)) this.#shows(record.seq, op); // it has only some
        const entry = selected ? await this.#readEntry(record, op, selected, support) : null;
        if (entry?.line) lines.push(entry.line.slice(0, -1) + ",\n");
        if (plan.tracks(op)) versions.disclose(record.seq, op, entry?.latest === true);
      }
    }
    this.pages.push({ entries: lines.length, sum: await files.expect(pageFile(number), `gravenPage(${number},[\n${lines.join("")}]);\n`) });
  }

  /**
   * The log alone does not give `latest`, `file`, `stamped`, `value_key`, `erased` and `lost`. They are taken from the line of
   * trail.jsonl, and each is checked in its own way.
   * @param {LogRecord} record
   * @param {Op & { number: number }} op
   * @param {Selected} selected
   * @param {Support} support
   */
  async #readEntry(record, op, selected, support) {
    const { kind, table, tracked, omitted } = selected;
    const { plan, rows, counts } = this.state;
    const file = (omitted && this.omitted) || this.jsonl;
    const line = await file.line();
    const claimed = orNull(() => JSON.parse(textOf(line)));
    const refuse = (/** @type {string} */ why) => wrong(file.name, `line ${file.number} ${why}`);
    if (claimed?.record !== record.seq || claimed.op !== op.number) throw refuse(`is ${excerpt(line) || "missing"}, but the proofs give op ${op.number} of record ${record.seq}`);

    const row = table && kind === "row" ? rowText(table, op.key) : "";
    if (row === null) this.undecodedRows++;
    const action = kind !== "s3-delete" ? op.op : op.op === "put" ? "delete" : "restore";
    /** @type {Entry} */
    const entry = {
      record: record.seq, op: op.number, time: record.time, actor: record.actor, action, kind, table: table?.name,
      row: row ?? claimedText(claimed.row), key: keyText(op.key ?? ""), version: op.n, latest: tracked ? claimed.latest === true : undefined, omitted,
    };
    if (omitted) {
      file.compare(line, linesOf(entry, this.width, plan.version).jsonl);
      counts.omitted++;
      await this.changes?.expect(entry, op, table, null);
      return { line: "", latest: entry.latest };
    }
    const remarks = this.remarks.claim(record.seq, { author: claimedText(claimed.author), lane: claimedText(claimed.lane), reason: claimedText(claimed.reason), claimed_actor: claimedText(claimed.claimed_actor) });
    Object.assign(entry, remarks, { sha256: op.value?.slice("sha256:".length), size: op.size, type: op.type, class: selected.class });
    const search = kind === "key" ? plan.search : undefined;
    /** @type {string | null} */
    let content = null;
    if (op.op !== "delete" && claimed.lost) {
      if (this.width < WIDTHS.losses || !support.writesOff(claimed.lost, record, op)) throw refuse(`says that record ${excerpt(JSON.stringify(claimed.lost))} wrote off the value's key, which the proofs and trail.csv do not show`);
      entry.lost = claimed.lost;
      counts.lost++;
    } else if (op.op !== "delete" && claimed.erased) {
      if (!support.erases(claimed.erased, record, op)) throw refuse(`says that record ${excerpt(JSON.stringify(claimed.erased))} erased the value, which the proofs do not show`);
      entry.erased = claimed.erased;
    } else if (op.op !== "delete") {
      const place = `${padded(counts.parts)}/${record.seq}-${op.number}`;
      entry.file = valueFile(plan.version, place, table ? rawOf(table.name) : (op.key ?? ""), claimedText(claimed.file));
      if (entry.file !== claimed.file) throw refuse(`does not name the file ${entry.file}`);
      const inCSV = kind === "row" && entry.latest && plan.tables.some((other) => other === table);
      const { members, doc, key } = await this.#readValue(entry.file, place, op, claimed, inCSV || explains(op, selected) || Boolean(search) || (kind === "row" && Boolean(this.changes)));
      if (key) within(entry.file, () => accountForLines(key, record.seq, selected.persons, support, this.state.selector.empty));
      content = doc;
      if (inCSV && table) within(entry.file, () => expectRow(rows, table, doc, plan.version));
      if (explains(op, selected)) this.remarks.explain(op, selected, doc);
      Object.assign(entry, members);
    }
    const batch = search ? await linesOfBatch(op, content).catch((error) => Promise.reject(inFile(entry.file ?? file.name, error))) : null;
    within(entry.file ?? file.name, () => {
      for (const match of search?.scan(op, batch) ?? []) (match.possible ? this.#possible : this.#matches).update(bytesOf(`${match.line}\n`));
    });

    const { csv, jsonl } = linesOf(entry, this.width, plan.version);
    this.jsonl.compare(line, jsonl);
    await this.csv.expect(csv);
    await this.changes?.expect(entry, op, table, content);
    counts.entries++;
    if (kind === "key" && entry.latest) counts.keys++;
    if (entry.file) counts.values++;
    if (entry.erased) counts.erased++;
    if (entry.stamped) counts.stamped++;
    return { line, latest: entry.latest };
  }

  /**
   * Checks the files of an entry, and returns the members that they confirm.
   * @param {string} file
   * @param {string} place
   * @param {Op} op
   * @param {Record<string, unknown>} claimed
   * @param {boolean} needed whether to return the raw value too
   */
  async #readValue(file, place, op, claimed, needed) {
    const { files } = this.state;
    /** @type {Partial<Entry>} */
    const members = {};
    let [doc, key] = ["", /** @type {FullKey | undefined} */ (undefined)];
    const keep = (/** @type {Uint8Array} */ chunk) => needed && doc.length < Math.min(op.size, MAX_ROW) && (doc += rawOf(chunk));
    if (isSharedBatch(op)) {
      if (this.state.plan.version < SHARED_VERSION) throw wrong(file, `it is a shared batch of events, which requires version ${SHARED_VERSION} of the format; export it again with Graven 0.6.0 or later`);
      [members.value_key, members.stored] = [`stored/${place}.key`, `stored/${place}.bin`];
      ({ key, doc } = await readShared(files, members.value_key, file, op));
      await readStored(files, members.stored, op);
    } else if (dataKeyOf(op)) {
      [members.value_key, members.stored] = [claimedText(claimed.value_key), `stored/${place}.bin`];
      await readPlaintext(files, file, op, members.value_key, keep);
      await readStored(files, members.stored, op);
    } else {
      await readStored(files, file, op, keep);
    }
    if (claimed.stamped) {
      const name = (members.evidence = `evidence/${place}.ers`);
      members.stamped = await readStamps(files, name, op, members.stored ?? file, (chains) => this.state.checkTokens(name, chains));
    }
    return { members, doc, key };
  }

  /**
   * @param {string} name
   * @param {SHA256} found
   * @param {number} lines
   */
  async #readResult(name, found, lines) {
    const { files } = this.state;
    if ((await files.finish(await files.open(name))) !== hex(rawOf(found.digest()))) throw wrong(name, `it is not the result of the search, which finds ${lines} such events in the batches`);
  }

  async end() {
    const { files, report, plan, selector, versions, counts } = this.state;
    counts.erased += selector.empty.erased;
    counts.lost += selector.empty.lost;
    for (const stream of [this.csv, this.jsonl].concat(this.omitted ?? [], this.changes?.file ?? [])) {
      stream.compare(await stream.line(), "");
      await files.finish(stream);
    }
    if (plan.search) {
      const { matches, possible } = plan.search.tally;
      await this.#readResult(MATCHES, this.#matches, matches - possible);
      if (plan.version >= SEARCH_VERSION) await this.#readResult(POSSIBLE, this.#possible, possible);
      counts.possible = possible;
    }
    if (plan.wholeLog && this.#next.seq !== report.commit + 1) {
      throw wrong(this.jsonl.name, `the trail is incomplete: the proofs end before record ${this.#next.seq}, expected every record up to ${report.commit}`);
    }
    versions.end();
    this.remarks.check();
    if ([...this.basis.values()].includes(false)) throw wrong(BASIS, "it has a version that is not in the trail");
  }
}

/**
 * @param {State} state
 * @param {Version[]} basis
 */
export async function readTrail(state, basis) {
  const omitted = state.plan.version > 1 ? await state.files.open("omitted.jsonl") : null;
  const changes = state.plan.hasChanges ? new Changes(state.plan, await state.files.open(CHANGES_FILE)) : null;
  await changes?.expectHeader();
  const trail = new Trail(state, basis, await state.files.open("trail.csv"), await state.files.open("trail.jsonl"), omitted, changes);
  const header = await trail.csv.line();
  const earlier = [WIDTHS.remarks, WIDTHS.losses].find((width) => state.plan.version > 1 && header === csvLine(csvColumns(width)));
  trail.width = state.plan.version > 5 ? WIDTHS.all : (earlier ?? WIDTHS.basic);
  trail.csv.compare(header, csvLine(csvColumns(trail.width)));
  while (state.counts.parts < state.report.counts.parts) await trail.readPart();
  await trail.end();
  return { pages: trail.pages, undecodedRows: trail.undecodedRows };
}
