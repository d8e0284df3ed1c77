// The report (§31.2).
import { Reader, base64, hash64, hex, need, rawOf, textOf } from "../bytes.js";
import { array, id, integer, key, matching, object, parse, sized, sorted, time, yes } from "../json.js";
import { LOG, parseKey, signs } from "../note.js";
import { showsTampering } from "./errors.js";
import { CHANGES } from "./ranges.js";

/** @import { Counts, Gap, Report } from "./types.js" */

/** @type {(keyof Counts)[]} */
export const COUNTS = ["entries", "keys", "values", "erased", "stamped", "tables", "rows", "roots", "lists", "parts", "omitted", "lost", "possible"];
const terms = array(sized(1, 1024));
const selection = object({
  "prefix?": key, "tables?": sorted(sized(1, 255)), "hold?": sized(1, 128), "pseudonym?": matching(/^[0-9a-f]{32}$/), "from?": time, "before?": time, "ownDates?": yes,
  "events?": object({
    stream: sized(1, 63), "from?": time, "before?": time, "where?": terms, "text?": terms, "any?": array(terms), "anyText?": array(terms), "aliases?": array(sized(3, 2064)),
  }),
  "log?": yes,
});

/**
 * Reads a report up to its line `sums`. It verifies nothing.
 * @param {Reader} r
 * @returns {Report}
 */
export function readSummary(r) {
  r.expect(textOf(r.raw) !== null && r.skip("graven/audit-package/v"), "the report of an audit package");
  const version = parse(integer, r.until("\n"));
  need(version >= 1 && version <= 6, "version", `the package has version ${version} of its format, which this page cannot tell from a forgery; use a page from a newer program`);
  const number = (/** @type {string} */ name) => parse(integer, r.line(name));
  const moment = (/** @type {string} */ name) => parse(time, `"${r.line(name)}"`);
  const report = {
    version,
    origin: textOf(r.line("origin")),
    size: number("size"),
    root: btoa(hash64(r.line("root"))),
    key: textOf(r.line("key")),
    created: moment("created"),
    selection: parse(selection, r.line("selection")),
    position: number("position"),
    commit: number("commit"),
    time: moment("time"),
    complete: r.skip("complete true\n"),
  };
  r.expect(report.complete || r.skip("complete false\n"), 'a line "complete"');
  const kinds = version > 5 ? r.line("withheld") : "none";
  const withheld = Object.keys(CHANGES).filter((kind) => kinds.split(" ").includes(kind));
  r.expect(kinds === (withheld.join(" ") || "none"), "the kinds of changes that are withheld");
  const absent = version === 1 ? ["omitted", "lost"] : /\nomitted \d+\nlost [1-9]/.test(r.raw) ? [] : ["lost"];
  if (version < 5) absent.push("possible");
  const counts = /** @type {Counts} */ (Object.fromEntries(COUNTS.map((name) => [name, absent.includes(name) ? 0 : number(name)])));
  return { ...report, withheld, counts, notes: r.lines("note").map(textOf), summary: textOf(r.raw.slice(0, r.at)) };
}

/**
 * Returns the log keys in a text that the reader has entered, such as the output of `graven key`.
 * @param {string} text
 * @returns {string[]}
 */
export function readKeys(text) {
  const keys = text.split(/\s+/).filter((word) => word.includes("+") && parseKey(word).type === LOG);
  need(keys.length > 0, "format", "expected the log's verifier key, which has the form NAME+HHHHHHHH+base64");
  return keys;
}

/**
 * Tells the report of a newer release from one whose version was changed. Every version is a signed note, so a
 * signature that names a trusted key must be right.
 * @param {string} raw
 * @param {string[]} vkeys
 */
function refuseChangedVersion(raw, vkeys) {
  const end = raw.lastIndexOf("\n\n") + 1;
  const lines = end > 0 ? raw.slice(end + 1).split("\n") : [];
  for (const signer of vkeys.map(parseKey)) {
    const start = rawOf(`— ${signer.name} `);
    const signatures = lines.filter((line) => line.startsWith(start)).map((line) => base64(line.slice(start.length)));
    for (const signature of signatures.filter((each) => hex(each.slice(0, 4)) === signer.id)) {
      need(signs(signer, raw.slice(0, end), signature.slice(4)), "signature", "it claims another version of the format, but its signature is wrong, so the report was changed");
    }
  }
}

/**
 * Reads report.txt, and checks its signature under the key that it names. An unknown key or no signature is a gap.
 * @param {string} raw
 * @param {string[]} vkeys
 * @param {boolean} allowUnsigned
 * @param {Gap} gap
 * @returns {{ report: Report, sums: string, signed: boolean }} sums is in hex
 */
export function openReport(raw, vkeys, allowUnsigned, gap) {
  const r = new Reader(raw);
  let report;
  try {
    report = readSummary(r);
  } catch (error) {
    if (!showsTampering(error)) refuseChangedVersion(raw, vkeys);
    throw error;
  }
  const sums = parse(id, `"${r.line("sums")}"`).slice("sha256:".length);
  const [text, signed, signer] = [raw.slice(0, r.at), r.more, parseKey(report.key)];
  need(signer.type === LOG && signer.name === report.origin, "signature", `the key ${signer.label} is not a key of the log that the report names`);
  if (!vkeys.includes(report.key)) {
    gap(`The package is from the key ${signer.label}, which is not the one that you entered. This page cannot tell that from a forgery. Ask for the log's current key through a channel that you trust.`);
  }
  if (!signed && !allowUnsigned) gap('The report is not signed, and anyone can remove a signature. If you expect a package from a mirror or a backup, select "Accept an unsigned report".');
  if (signed) {
    r.expect(r.skip(rawOf(`\n— ${signer.name} `)), "the signature of the log");
    const signature = base64(r.until("\n"));
    r.end();
    need(hex(signature.slice(0, 4)) === signer.id && signs(signer, text, signature.slice(4)), "signature", "its signature is wrong, so the report was changed");
  }
  need(report.position <= report.commit, "proof", `position ${report.position} is after commit ${report.commit}`);
  return { report, sums, signed };
}
