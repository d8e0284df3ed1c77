// Rows of SQL inside a group (§19.10); within.d.ts describes it.
import { need, rawOf, show } from "./bytes.js";
import { integer, parse } from "./json.js";
import { leavesOf } from "./range.js";
import { readList } from "./rows.js";
import { versionOf } from "./state.js";

/** @typedef {import("./bytes.js").Reader} Reader */
/** @typedef {import("./index.js").Result} Result */
/** @typedef {(raw: string) => Result} Open */

/** @type {(r: Reader, word: string, open: Open) => Extract<Result, { kind: "past" }> & { entries: object[] }} */
function readPast(r, word, open) {
  const past = /** @type {Extract<Result, { kind: "past" }>} */ (open(r.take(parse(integer, r.line(word)))));
  need(past.kind === "past" && past.space === "73" && past.subject.endsWith(`"at":${past.at}}`), "proof", `the proof of the ${word} is not an SQL key at a position`);
  return { ...past, entries: past.version?.live ? [past.version] : [] };
}

/**
 * Takes the list of a later commit back to the position of the schema. With `encrypted`, the caller checks encrypted rows.
 * @type {(r: Reader, open: Open, encrypted?: boolean) => object[]}
 */
export function within(r, open, encrypted) {
  const [schema, list] = [readPast(r, "schema", open), readList(r, "rows", open)];
  const { at } = schema;
  const { origin, size, root } = schema.checkpoint;
  /** @type {(proof: Result) => boolean} */
  const sameLog = ({ checkpoint }) => checkpoint.origin === origin && checkpoint.size === size && checkpoint.root === root;
  need(sameLog(list) && at < list.commit.seq, "proof", "table and rows have different checkpoints or positions");
  /** @type {{ key: string, created: number, seq: number, op: Parameters<typeof versionOf>[0]["op"] }[]} */
  const leaves = leavesOf.get(list.entries);
  const entries = leaves.flatMap((leaf) => {
    if (leaf.created > at) return [];
    if (leaf.seq <= at) return leaf.op ? [versionOf(leaf)] : [];
    const past = readPast(r, "rows", open);
    need(sameLog(past) && past.at === at && rawOf(past.key) === leaf.key.slice(1), "proof", `expected the key ${show(leaf.key)} after record ${at}`);
    return past.entries;
  });
  need(encrypted || !entries.some((entry) => "enc" in entry), "version", "the rows are encrypted: use graven verify");
  const subject = list.subject.replace(/(,"at":\d+|,"time":"[^"]*")?}$/, `,"at":${at}}`);
  return [schema, { ...list, subject, at, entries }];
}
