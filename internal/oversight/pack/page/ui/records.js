// The paged list of records. It holds one part and one page in memory, and the number of matches in each part.
import { tableFile } from "../../../../console/verifier/check/names.js";
import { decodeInteger } from "../../../../console/verifier/check/tables.js";
import { element, find, foreign, grouped, messageOf } from "./dom.js";

/** @import { Entry, Source } from "../../../../console/verifier/check/types.js" */

const PAGE = 100;
/** @type {(keyof Entry)[]} */
const SEARCHED = ["record", "time", "actor", "action", "table", "row", "key", "sha256", "type", "class", "file", "author", "lane", "reason", "claimed_actor"];
const KINDS = new Map(Object.entries({
  hold: "legal hold", "s3-metadata": "S3 headers and tags", "s3-tags": "later S3 tags", "s3-delete": "version, through S3", "s3-hold": "S3 legal hold", lock: "lock of a version",
  custody: "chain of custody", lane: "origin in a lane", reason: "reason", "claimed-actor": "claimed actor",
}));

// An entry that is not verified may have anything in any member, so each goes through String.

/** @param {string | undefined} text */
const timeOf = (text = "") => Object.assign(element("time", String(text).slice(0, 19).replace("T", " ")), { title: String(text) });

/** @param {unknown[]} texts */
const remark = (...texts) => element("small", foreign(texts.filter(Boolean).join(", ")));

/**
 * @param {Source} source
 * @param {Entry} entry
 */
function subjectOf(source, { kind, table = "", row, key = "", latest }) {
  if (kind === "keyless") return [element("small", "no key")];
  if (kind === "table") return [foreign(String(table)), element("small", "definition of the table")];
  if (kind !== "row") return [foreign(String(key)), KINDS.has(kind) ? remark(KINDS.get(kind)) : ""];
  const number = Number(decodeInteger(String(key).split(" ")[0]));
  const name = latest && source.report.counts.tables > 0 && number >= 0 ? source.link(tableFile(source.report.version, number, String(table)), String(table)) : foreign(String(table));
  return [foreign(String(row ?? key)), element("small", "row of ", name)];
}

/**
 * The name to save a value under: the last part of its key, with the package's extension if it has none.
 * @param {Entry} entry
 */
function documentName({ kind, key = "", file = "" }) {
  const last = (/** @type {string} */ path) => String(path).slice(String(path).lastIndexOf("/") + 1);
  const name = kind === "key" && !String(key).startsWith("b64:") ? last(key).replace(/[\p{C}\p{Zl}\p{Zp}\\:*?"<>|]/gu, "_").replace(/^[. ]+|[. ]+$/g, "") : "";
  if (!name) return last(file);
  return /\.[A-Za-z]\w*$/.test(name) ? name : name + String(file).slice(String(file).lastIndexOf("."));
}

/**
 * @param {Source} source
 * @param {Entry} entry
 */
function valueOf(source, entry) {
  const { file, size, type = "", class: name, stored, erased, lost } = entry;
  if (lost) return [foreign(`lost; written off by record ${lost}`)];
  if (erased) return [foreign(`erased by record ${erased}`)];
  if (!file) return [];
  const note = remark(`${grouped(Number(size))} bytes${stored ? " as stored" : ""}`, type, name && `class ${name}`);
  if (stored) note.append(", ", source.link(String(stored), "ciphertext"));
  if (String(entry.value_key).startsWith("stored/")) note.append(", ", source.link(String(entry.value_key), "key"), "; an empty line is an event that is erased or not selected");
  return [source.link(String(file), String(file).slice(String(file).lastIndexOf("/") + 1), { name: documentName(entry), type: String(type) }), note];
}

/**
 * @param {Source} source
 * @param {Entry} entry
 */
function rowOf(source, entry) {
  const { record, op, time, actor = "", action, version = "", latest, stamped, evidence, author, lane, reason, claimed_actor: claimed } = entry;
  const cells = [
    [foreign(String(record)), op ? remark(`op ${op}`) : ""],
    [timeOf(time)],
    [
      ...(lane ? [foreign(String(author ?? "")), remark(`in lane ${lane}`, actor && `merged by ${actor}`)] : [foreign(String(actor))]),
      claimed ? remark(`claims to act for ${claimed}`) : "",
    ],
    [foreign(String(action)), reason ? remark(`reason: ${reason}`) : ""],
    subjectOf(source, entry),
    [foreign(String(version)), latest ? element("small", "latest") : ""],
    valueOf(source, entry),
    stamped ? [timeOf(stamped), element("small", source.link(String(evidence), "evidence record"))] : [],
  ];
  return element("tr", ...cells.map((children) => element("td", ...children)));
}

export class Records {
  #table = find("records", HTMLTableElement);
  #rows = find("entries", HTMLElement);
  #status = find("shown", HTMLElement);
  #pageInput = find("page", HTMLInputElement);
  /** @type {Source | null} */
  #source = null;
  /** @type {((entry: Entry) => boolean) | null} */
  #matches = null;
  /** @type {number[] | null} the matches in each part, once they are counted */
  #counts = null;
  /** The search in words, because a printed page has no form. */
  #query = "";
  #page = 1;
  /** Counts the updates, so that one which was overtaken stops. */
  #updates = 0;

  constructor() {
    const [search, paging] = [find("search", HTMLFormElement), find("paging", HTMLFormElement)];
    for (const form of [search, paging]) form.addEventListener("submit", (event) => event.preventDefault());
    search.onsubmit = find("kind", HTMLElement).onchange = find("latest", HTMLElement).onchange = () => this.#search();
    this.#pageInput.onchange = () => this.#update(Math.floor(this.#pageInput.valueAsNumber) || 1);
    find("previous", HTMLElement).onclick = () => this.#update(this.#page - 1);
    find("next", HTMLElement).onclick = () => this.#update(this.#page + 1);
  }

  /**
   * Replaces the records. The old ones disappear at once, so they never get the mark of the new ones.
   * @param {Source | null} source
   * @param {string} [why] there is no source
   */
  show(source, why = "") {
    this.#source = source;
    this.#rows.replaceChildren();
    this.#status.textContent = why;
    return this.#search();
  }

  #search() {
    const words = find("words", HTMLInputElement).value.toLowerCase().split(/\s+/).filter(Boolean);
    const [kind, latest] = [find("kind", HTMLSelectElement).value, find("latest", HTMLInputElement).checked];
    const matches = (/** @type {Entry} */ entry) => {
      const text = SEARCHED.map((name) => entry[name]).join("\n").toLowerCase();
      return (!kind || entry.kind === kind) && (!latest || entry.latest !== false) && words.every((word) => text.includes(word));
    };
    this.#query = [words.length > 0 && JSON.stringify(words.join(" ")), kind && `the kind ${kind}`, latest && "latest versions only"].filter(Boolean).join(", ");
    [this.#matches, this.#counts] = this.#query ? [matches, null] : [null, this.#source?.counts ?? null];
    return this.#update(1);
  }

  /** @param {number} page */
  async #update(page) {
    const [update, source, matches] = [++this.#updates, this.#source, this.#matches];
    this.#table.ariaBusy = String(source !== null);
    if (!source) return;
    const read = async (/** @type {number} */ index) => {
      const entries = await source.part(index + 1);
      if (update !== this.#updates) throw new Error("a newer update has begun");
      return matches ? entries.filter(matches) : entries;
    };
    try {
      const counts = this.#counts ?? [];
      while (counts.length < source.counts.length) {
        counts.push((await read(counts.length)).length);
        this.#status.textContent = `Searching: ${Math.floor((100 * counts.length) / source.counts.length)} %`;
      }
      this.#counts = counts;
      await this.#showPage(source, counts, page, read);
    } catch (error) {
      if (update !== this.#updates) return;
      this.#rows.replaceChildren();
      this.#status.textContent = `The records cannot be listed: ${messageOf(error)}.`;
    }
    if (update === this.#updates) this.#table.ariaBusy = "false";
  }

  /**
   * @param {Source} source
   * @param {number[]} counts
   * @param {number} requested
   * @param {(index: number) => Promise<Entry[]>} read
   */
  async #showPage(source, counts, requested, read) {
    const total = counts.reduce((sum, count) => sum + count, 0);
    const pages = Math.max(1, Math.ceil(total / PAGE));
    this.#page = Math.max(1, Math.min(requested, pages));
    const [first, entries] = [(this.#page - 1) * PAGE, /** @type {Entry[]} */ ([])];
    for (let index = 0, before = 0; index < counts.length && before < first + PAGE; before += counts[index++]) {
      if (counts[index] > 0 && before + counts[index] > first) entries.push(...(await read(index)).slice(Math.max(0, first - before), first + PAGE - before));
    }
    this.#rows.replaceChildren(...entries.map((entry) => rowOf(source, entry)));
    const which = this.#matches ? ` that match ${this.#query}` : "";
    this.#status.textContent = total === 0 ? `There are no entries${which}.` : `Entries ${grouped(first + 1)} to ${grouped(first + entries.length)} of ${grouped(total)}${which}.`;
    Object.assign(this.#pageInput, { value: this.#page, max: pages });
    find("pages", HTMLElement).textContent = `of ${grouped(pages)}`;
    // Not `disabled`, which would take the focus away from a keyboard.
    find("previous", HTMLElement).ariaDisabled = String(this.#page === 1);
    find("next", HTMLElement).ariaDisabled = String(this.#page === pages);
  }
}
