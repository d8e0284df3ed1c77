// Says in sentences what a verification has shown, and what it has not.
import { NOT_PROVEN } from "../events.js";
import { keyText } from "./csv.js";
import { USER } from "./ranges.js";
import { SEARCH_VERSION } from "./search.js";
import { emptyLineNotes } from "./shared.js";
import { describe } from "./verdict.js";

/** @import { Report, Selection } from "./types.js" */
/** @import { Selector } from "./select.js" */

const COMPANIONS = "S3 metadata, S3 delete, lock, custody record, lane receipt or reason";

/** @param {Selection} selection */
const filteredValue = ({ pseudonym }) =>
  pseudonym ? "value of the data subject is missing, and no other version of its key is unlisted." : "value under a hold on a class or a data subject is missing, and no later delete of its key.";

/**
 * Tells whether the selection, or a hold of its matter, takes files by their own dates.
 * @type {(selection: Report["selection"], plan: Selector["plan"]) => boolean}
 */
const goesByOwnDates = ({ ownDates }, { scopes }) => Boolean(ownDates) || scopes.some((scope) => scope.startsWith("dates:"));

/**
 * The limits of this package that its report does not show, in short. `proven` and `unchecked` have them in full.
 * @type {(report: Report, selector: Selector, undecodedRows: number) => string[]}
 */
export function doubts({ selection, position, notes }, { plan, unproven }, undecodedRows) {
  const hasAttachments = plan.version > 2 && Boolean(selection.hold);
  return [
    notes.some((note) => note.startsWith("NEW ORIGIN ")) && "The vault declares that it lost records and was recovered; see the details.",
    ...(plan.search?.proven(position).slice(1) ?? []),
    plan.search && "Not proven: that every event reached the vault in time, or that what it says is true.",
    (plan.version === 1 || unproven || hasAttachments) && "Not proven: that the notes on the records, such as reasons, locks and tags, are complete.",
    plan.withheld.length > 0 && !unproven && !hasAttachments && "Not proven: that no note of S3 on the records, such as a lock, is missing.",
    goesByOwnDates(selection, plan) && "Not proven: the files' own dates, which are their writers' claims, or that every file with such a date is here.",
    selection.pseudonym && "Not proven: whose pseudonym this is, or that no other record concerns that person.",
    undecodedRows > 0 && 'Not checked: some labels in the column "row" of the list of records.',
  ].filter((sentence) => typeof sentence === "string");
}

/**
 * @param {Report} report
 * @param {Selector} selector
 * @param {boolean} signed
 */
export function proven({ selection, position, counts }, { plan, unproven, omitted, empty }, signed) {
  const { filtered } = plan;
  const scopes = plan.scopes.slice(0, 5).map((scope) => JSON.stringify(keyText(scope))).join(", ") + (plan.scopes.length > 5 ? ` and ${plan.scopes.length - 5} more` : "");
  return [
    `The package contains ${describe(selection)}, up to record ${position}. Compare that with what you asked for.`,
    `The key that you entered has signed the checkpoint${signed ? " and the report" : ""}. Every file has the SHA-256 that the report leads to, and none is missing or added.`,
    "Every entry of the trail is in the log, and every file is the value that its record names.",
    plan.search && plan.version < SEARCH_VERSION && "matches.jsonl has the result. The package also contains all other events of these hours.",
    plan.search && plan.version >= SEARCH_VERSION && "matches.jsonl has the sure matches, and possible.jsonl the possible ones. The package also contains all other events of the batches that were read.",
    ...(plan.search?.proven(position) ?? []),
    plan.dated && "A version outside the dates is listed in omitted.jsonl without its value, and does not count as missing.",
    selection.hold && `The list of the matter's holds is complete. In force: ${scopes || "none"}.`,
    plan.ranges.some(({ low }) => low[0] === USER) &&
      `None of ${filtered ? "the keys under a hold on a key or a prefix" : "the selected keys"} is missing, deleted ones included, and the history of each is complete.`,
    plan.tables.length > 0 && `No row of the ${plan.open ? "selected tables" : "tables under a hold on a table"} is missing. The CSV file of a table has its rows at that record, except erased ones.`,
    filtered && plan.complete && `No ${filteredValue(selection)}`,
    plan.open && !plan.narrowed && "No table is missing, and no value that was appended without a key.",
    plan.hasChanges && "changes.csv has the old and the new value of each field that an entry changes.",
    plan.hasChanges && (plan.sparing || plan.narrowed) && "That the tables have had no names other than those in the package is the vault's claim.",
    plan.version > 1 && !unproven && plan.withheld.length === 0 && `No ${COMPANIONS} of an entry is missing.`,
    ...[...omitted].map(([why, count]) => `LEFT OUT, and listed in omitted.jsonl as "${why}": ${count}.`),
    counts.lost > empty.lost && `LOST values, which have no file and are in no table: ${counts.lost - empty.lost}. The log has written off their data keys; the trail names the records.`,
    ...emptyLineNotes(empty),
    counts.erased > 0 && "For each erased value, the log has the record that shredded it or disposed of it.",
    counts.stamped > 0 && "The hash trees of each evidence record lead from the stored value to the imprints of its tokens, and the listed time is that of the first token.",
  ].filter((sentence) => typeof sentence === "string");
}

/**
 * @param {Report} report
 * @param {Selector} selector
 * @param {{ signed: boolean, undecodedRows: number, tokensChecked: boolean, hosted: boolean }} found `hosted`: the page is not the package's own, and reports on cosignatures itself
 */
export function unchecked({ counts, selection }, { plan, unproven }, { signed, undecodedRows, tokensChecked, hosted }) {
  return [
    plan.search && `T${NOT_PROVEN.slice(1)}`,
    plan.lacksDefinition && "That no table under a hold is missing. The package has no definition for some rows that the vault has marked with its name.",
    plan.withheld.length > 0 && `That the entries have no ${plan.withheld.join(", no ")}, as the vault claims. That proof would name keys outside the selection; a package with the whole log has it.`,
    plan.sparing && "The class of a value in clear text, because the package has only some of the vault's bindings.",
    plan.filtered && !plan.complete && `That no ${filteredValue(selection)} Only a package with the whole log proves that.`,
    (plan.version === 1 || unproven) && `That no ${COMPANIONS} of an entry is missing.`,
    plan.version > 2 && selection.hold && "That the later S3 tags, the file metadata and the versions from before a binding belong to the matter, and that none is missing.",
    goesByOwnDates(selection, plan) && "That a file which is selected by its own date has that date, and that no such file is missing.",
    selection.pseudonym && "Whose pseudonym it is, and whether values that were not written for the data subject concern that person.",
    !signed && "Who made the package. Its report is not signed, so anyone may have chosen the selection and written index.html and README.txt.",
    counts.stamped > 0 && !tokensChecked &&
      "The signatures, certificate chains and expiry of the time stamps. So the times of stamps are not proven here; run graven verify with --tsa-root.",
    counts.stamped < counts.values && `The age of the values that have no time stamp: ${counts.values - counts.stamped} of ${counts.values}.`,
    !hosted && "Cosignatures of witnesses, and whether the log has shown another history to others. Run graven verify with the witnesses' keys.",
    "Times and actors, which are the log's own claims, and that the log's state follows from its records. graven audit checks the state.",
    undecodedRows > 0 &&
      `The readable primary key (the column "row") in ${undecodedRows} of the entries, because this page decodes only integers, texts, dates and UUIDs. Their column "key" is checked.`,
    "Empty folders, symbolic links and files that the browser hides from a page. Files such as .DS_Store are ignored.",
    !hosted && "This page itself. Whoever could change the package could also change its index.html.",
  ].filter((sentence) => typeof sentence === "string");
}
