// Shows a report.
import { describe } from "../../../../console/verifier/check/verdict.js";
import { element, find, foreign, grouped } from "./dom.js";

/** @import { Result, Source } from "../../../../console/verifier/check/types.js" */

/** @param {(Node | string)[]} nodes */
const listed = (nodes) => nodes.flatMap((node, i) => (i > 0 ? [", ", node] : [node]));

/** Empties a list, and returns a function that adds to it. @type {(id: string) => (name: string, ...value: (Node | string)[]) => void} */
function refill(id) {
  const list = find(id, HTMLElement);
  list.replaceChildren();
  return (name, ...value) => list.append(element("dt", name), element("dd", ...value));
}

/**
 * @param {Source | null} source
 * @param {Result} [result] if the source is verified
 */
export function showReport(source, result) {
  const [add, addTechnical] = ["report", "technical"].map(refill);
  if (!source) return;
  const { origin, key, selection, position, time, size, root, created, complete, counts } = source.report;
  add("Vault", foreign(origin));
  for (const note of source.report.notes.filter((text) => text.startsWith("NEW ORIGIN "))) add("Predecessor", foreign(note));
  addTechnical("Key", foreign(key), result ? "" : element("small", "This is the package's own claim. Do not verify with a key that you copied from here."));
  add("Selection", foreign(describe(selection)), selection.log ? ", with the whole log" : "", complete ? "" : " (not proven complete)");
  for (const note of source.report.notes.filter((text) => text.startsWith("NO SUCH STREAM: "))) add("Stream", foreign(note));
  addTechnical("Position", `record ${position}, committed at ${time} by the log's own clock`);
  addTechnical("Checkpoint", `${grouped(size)} records, root ${root}`);
  addTechnical("Created", `${created}, by the writer's clock`);
  addTechnical("Counts", /** @type {const} */ (["entries", "keys", "values", "erased", "stamped", "tables", "rows"]).map((name) => `${name}: ${grouped(counts[name])}`).join(", "));
  add("Files", ...listed(["report.txt", "trail.csv", "trail.jsonl"].map((name) => source.link(name, name))));
  if (selection.events) add("Result of the search", source.link("matches.jsonl", "matches.jsonl"));
  if (counts.possible > 0) add("Possible matches", `${grouped(counts.possible)}, whose time may be outside the dates, in `, source.link("possible.jsonl", "possible.jsonl"));
  if (counts.lost > 0) add("Lost values", grouped(counts.lost));
  if (counts.omitted > 0) add("Left out", `${grouped(counts.omitted)}, listed in `, source.link("omitted.jsonl", "omitted.jsonl"));
  if (result?.hasChanges) add("Changed fields", source.link("changes.csv", "changes.csv"));
  if (result?.tables.length) {
    add("Tables", ...listed(result.tables.map(({ name, file, rows }) => element("span", source.link(file, name), ` (rows: ${grouped(rows)})`))));
  } else if (counts.tables > 0) {
    add("Tables", Object.assign(element("a", "tables/"), { href: "tables/", target: "_blank" }));
  }
}
