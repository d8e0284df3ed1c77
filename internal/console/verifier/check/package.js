// Verifies an audit package by the rules of §31. It is a second implementation next to graven/internal/oversight/pack/verify, and
// reads the files in the same order, one part at a time. It needs no DOM.
import { need, rawOf } from "../bytes.js";
import { quote } from "../json.js";
import { openNote, parseKey } from "../note.js";
import { FileError, within, wrong } from "./errors.js";
import { Files, SUMS } from "./files.js";
import { doubts, proven, unchecked } from "./findings.js";
import { withOriginalLineEndings } from "./lineendings.js";
import { readBasis, readNamed } from "./part.js";
import { Plan } from "./plan.js";
import { COUNTS, openReport } from "./report.js";
import { Selector } from "./select.js";
import { withOriginalNames } from "./spelling.js";
import { refuseStrays } from "./strays.js";
import { readTables } from "./tables.js";
import { Tally } from "./tally.js";
import { BASIS, readTrail } from "./trail.js";
import { Versions } from "./versions.js";

/** @import { Counts, Folder, Gap, Options, Report, Result } from "./types.js" */

const REPORT = "report.txt";
const NAMED = "proofs/keys.txt";
const MAX_NOTE = 512 << 10;

/**
 * @param {Files} files
 * @param {string[]} vkeys
 * @param {boolean} allowUnsigned
 * @param {Gap} gap
 */
async function readReport(files, vkeys, allowUnsigned, gap) {
  const stream = await files.open(REPORT, MAX_NOTE);
  const raw = await stream.line(MAX_NOTE);
  const opened = within(REPORT, () => openReport(raw, vkeys, allowUnsigned, gap));
  await files.start(opened.sums, await stream.sum());
  return opened;
}

/**
 * @param {Files} files
 * @param {Report} report
 */
async function readCheckpoint(files, { key, size, root }) {
  const raw = await files.read("checkpoint");
  const { checkpoint } = within("checkpoint", () => openNote(raw, [parseKey(key)]));
  if (checkpoint.size !== size || checkpoint.root !== root) throw wrong("checkpoint", "it is not the checkpoint of the report");
}

/** @type {(folder: Folder, vkeys: string[], options: Options & { gap: Gap }) => Promise<Result>} */
async function checkFiles(folder, vkeys, { allowUnsigned = false, gap, progress, checkCheckpoint, checkTokens }) {
  const files = new Files(folder, progress);
  const { report, sums, signed } = await readReport(files, vkeys, allowUnsigned, gap);
  await readCheckpoint(files, report);

  const rawBasis = await files.read(BASIS);
  const basis = within(BASIS, () => readBasis(rawBasis));
  const plan = within(BASIS, () => new Plan(report.version, report.selection, basis, report.withheld));
  const rawNamed = report.version > 1 ? await files.read(NAMED) : null;
  const selector = new Selector(plan, rawNamed === null ? new Set() : within(NAMED, () => readNamed(rawNamed)));
  if (report.complete !== plan.complete) throw wrong(REPORT, `it says complete ${report.complete}, which the selection does not give`);

  const counts = /** @type {Counts} */ (Object.fromEntries(COUNTS.map((name) => [name, 0])));
  const authorities = report.counts.roots > 0 ? await files.read("authorities.pem") : "";
  counts.roots = authorities.split("-----BEGIN CERTIFICATE-----").length - 1;
  const [versions, rows] = [new Versions(sums, report, plan, checkCheckpoint), new Tally(sums)];
  counts.lists = await versions.readLists(files);
  const { pages, undecodedRows } = await readTrail({
    files, report, plan, selector, versions, rows, counts, checkTokens: (name, chains) => checkTokens?.(name, chains, authorities),
  }, basis);
  const tables = await readTables(files, rows, plan.tables, plan.version);
  [counts.tables, counts.rows] = [tables.length, rows.removed];
  for (const name of COUNTS) {
    if (counts[name] !== report.counts[name]) throw wrong(REPORT, `it counts ${report.counts[name]} ${name}, but the package has ${counts[name]}`);
  }

  await files.expect("pages/index.js", rawOf(`gravenIndex(${quote(report.summary)},[${pages.map(({ entries }) => entries)}]);\n`));
  for (const name of ["index.html", "README.txt"]) await files.finish(await files.open(name));
  await files.end();
  await refuseStrays(files, gap);
  const found = { signed, undecodedRows, tokensChecked: Boolean(checkTokens), hosted: Boolean(checkCheckpoint) };
  return {
    report, signed, pages, tables, hasChanges: plan.hasChanges, matches: plan.search?.tally.matches ?? 0,
    proven: proven(report, selector, signed), unchecked: unchecked(report, selector, found), doubts: doubts(report, selector, undecodedRows),
  };
}

/**
 * Tells a package, even a damaged one, from a folder that was chosen by mistake.
 * @param {Folder} folder
 */
export async function isPackage(folder) {
  const report = await folder.file(REPORT);
  if ((await report?.slice(0, MAX_NOTE).text())?.includes("graven/audit-package/")) return true;
  return Boolean((report && (await folder.file(SUMS))) ?? (await folder.file(BASIS)) ?? (await folder.file("trail.jsonl")));
}

/**
 * Verifies the package in a folder. If it was changed, the error is a ProofError that names the first file that is
 * wrong, whatever the gaps. Gaps alone give a ProofError with the code "unverified". Errors from reading the folder are
 * passed on.
 * @param {Folder} folder
 * @param {string[]} vkeys the trusted keys of the log
 * @param {Options} options
 * @returns {Promise<Result>}
 */
export async function verifyPackage(folder, vkeys, options = {}) {
  need(await isPackage(folder), "unverified", "This is not an audit package. Choose the folder that has index.html and report.txt.");
  /** @type {Set<string>} */
  const gaps = new Set();
  /** @type {Gap} */
  const gap = options.gap ?? ((sentence) => gaps.add(sentence));
  let done = { files: 0, bytes: 0, share: 0 };
  const progress = (now = done) => options.progress?.((done = now));
  const check = (/** @type {Folder} */ view) => checkFiles(view, vkeys, { ...options, gap, progress });
  const named = withOriginalNames(folder, gap);
  const result = await check(named).catch(async (error) => {
    // A file that cannot be read again must not withdraw a failure.
    const original = error instanceof FileError && (await withOriginalLineEndings(named, error.file, () => progress()).catch(() => null));
    if (!original) throw error;
    gap(`Line endings were converted, first in ${error.file}, as Git and transfers in text mode do. Get the package again in a ZIP archive, and unpack it without converting text.`);
    return check(original);
  });
  need(gaps.size === 0, "unverified", [...gaps].join(" "));
  return result;
}
