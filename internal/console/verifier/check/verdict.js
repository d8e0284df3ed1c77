// The verdict on a valid package, for a reader who knows nothing of proofs. The command graven verify says the same;
// testdata/verdicts.json has the cases that both must match.
import { describeSearch } from "../events.js";
import { keyText } from "./csv.js";
import { moment, number } from "./wording.js";

/** @import { Result, Selection } from "./types.js" */
/**
 * What the caller has checked the package with.
 * @typedef {object} Grounds
 * @property {string} basis where the vault's key came from, such as "your witness policy"
 * @property {string[]} [cosigners] the names of those whose cosignatures were verified
 * @property {boolean} [stampsTrusted] the time stamps lead to a root that the reader chose
 * @property {number} [lapsed] how many time stamps were not renewed in time
 * @property {boolean} [hidesFiles] an added file may have gone unseen
 */

/** @param {string} text */
const quoted = (text) => JSON.stringify(text);
/** @param {string[]} items */
const listed = (items) => (items.length > 1 ? `${items.slice(0, -1).join(", ")} and ${items.at(-1)}` : items.join(""));
/** @type {(n: number, noun: string) => string} */
const counted = (n, noun) => `${number(n)} ${noun}${n === 1 ? "" : "s"}`;
/** From version 5 on, a report counts single events among the values. @type {(n: number, version: number) => string} */
function goneValues(n, version) {
  const s = n === 1 ? "" : "s";
  return `${number(n)} ${version >= 5 ? `event${s}, ` : ""}version${s} or note${s}`;
}
/** A bound of a selection, which is never rounded. @param {string} time */
const bound = (time) => time.replace("T", " ").replace(/\.?0*Z$/, " UTC");

/** @param {Selection} selection */
function placeOf({ prefix, tables = [] }) {
  const places = [];
  if (prefix) places.push(`the documents whose names begin with ${quoted(keyText(prefix))}`);
  if (tables.length > 0) places.push(`the ${tables.length > 1 ? "tables" : "table"} ${listed(tables.map(quoted))}`);
  return listed(places);
}

/** Names what a selection selects, as the object of a sentence. @param {Selection} selection */
export function describe(selection) {
  const { hold, pseudonym, from, before, ownDates, events } = selection;
  if (events) return describeSearch(events);
  const parts = [];
  if (hold) parts.push(`the records under legal hold for the matter ${quoted(hold)}`);
  if (pseudonym) parts.push(`the records of the person with the pseudonym ${pseudonym}`);
  const what = [...parts, placeOf(selection)].filter(Boolean).join(" in ") || "all documents and tables";
  const dates = [from && `on or after ${bound(from)}`, before && `before ${bound(before)}`].filter(Boolean).join(" and ");
  return dates ? `${what}, limited to what was written ${dates}${ownDates ? ", or is dated then by its writer" : ""}` : what;
}

/** @type {(result: Result, grounds: Grounds) => string[]} */
function caveatsOf({ report: { version, complete, counts }, signed, doubts }, { stampsTrusted, lapsed = 0, hidesFiles }) {
  return [
    !signed && "The report is not signed, so anyone may have chosen what the package contains.",
    !complete && "Not proven: that no record is missing. For that, ask for a package with the whole log.",
    hidesFiles && "Not checked: in a dropped folder, the browser hides some added files. To check for those too, choose the folder with the button.",
    counts.erased > 0 && `Erased: the content of ${goneValues(counts.erased, version)}. The vault has recorded each erasure.`,
    counts.lost > 0 && `Lost: the content of ${goneValues(counts.lost, version)}. The vault has recorded each loss.`,
    counts.omitted > 0 && `Left out: ${counted(counts.omitted, "change")}. The file omitted.jsonl lists each with the reason.`,
    ...doubts,
    counts.stamped > 0 && !stampsTrusted && "Not checked: who issued the time stamps. That requires the root certificate of their authority.",
    lapsed > 0 && `Expired: the time stamps of ${counted(lapsed, "file")}.`,
    "Not checked: the times and authors that the vault states, that it indexed its records correctly, and that it shows everyone the same history.",
  ].filter((sentence) => typeof sentence === "string");
}

/**
 * Counts the documents if the package has nothing else. The report counts only keys with their whole history, and does not
 * tell documents from batches of events.
 * @param {Result} result
 */
function amountOf({ report: { selection, counts }, matches }) {
  if (selection.events) return counted(matches, "event");
  const [files, prefix] = [counted(counts.values, "file"), selection.prefix ?? ""];
  const mayHaveEvents = "events/".startsWith(prefix) || prefix.startsWith("events/");
  const isNarrower = selection.hold || selection.pseudonym || selection.from || selection.before;
  if (!counts.keys || mayHaveEvents || isNarrower || selection.tables?.length) return `${files}, counting versions and notes such as reasons`;
  if (counts.keys === 1) return `1 document, with its versions and notes in ${files}`;
  return `${counted(counts.keys, "document")} including any deleted ones, with their versions and notes in ${files}`;
}

/**
 * Returns three sentences: what the package holds, that it is intact, and whom that rests on. The caveats say what was
 * left out or not checked, and must be shown with them.
 * @type {(result: Result, grounds: Grounds) => { sentences: string[], caveats: string[] }}
 */
export function verdictOf(result, grounds) {
  const { selection, time, origin, complete } = result.report;
  const isSealed = result.signed && complete && !grounds.hidesFiles;
  const signers = [...new Set([origin, ...(grounds.cosigners ?? [])])].map((name, i) => `the ${i > 0 ? "witness" : "vault"} ${quoted(name)}`);
  const sentences = [
    `This package contains ${describe(selection)}, as of ${moment(time)} (${amountOf(result)}).`,
    isSealed ? "It is intact: nothing was changed, added or removed." : "Its records are intact: each is exactly as the vault stored it.",
    `This rests on the ${signers.length > 1 ? "signatures" : "signature"} of ${listed(signers)}, checked with ${grounds.basis}.`,
  ];
  return { sentences, caveats: caveatsOf(result, grounds) };
}
