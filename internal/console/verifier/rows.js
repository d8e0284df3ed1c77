// Rows of SQL (§19.4).
import { need, rawID, rawOf, show } from "./bytes.js";
import { integer, parse } from "./json.js";
import { listSubject } from "./range.js";
import { readRow, readTable, spell } from "./table.js";

export function readList(r, word, open) {
  const list = open(r.take(parse(integer, r.line(word))));
  need(list.kind === "list", "proof", `the proof of the ${word} is not a list`);
  const { space, from, to, at, time, ...rest } = parse(listSubject, rawOf(list.subject.slice("list:".length)));
  need(space === "73" && Object.keys(rest).length === 0, "proof", `the proof of the ${word} is not a complete SQL range`);
  const { origin, size, root } = list.checkpoint;
  return { ...list, from, to, view: [origin, size, root, list.commit.seq, at, time].join(" ") };
}

export function atCommit(r, open) {
  const [schema, list] = [readList(r, "schema", open), readList(r, "rows", open)];
  need(schema.view === list.view, "proof", "table and rows have different checkpoints or positions");
  return [schema, { ...list, at: Math.min(list.at, list.commit.seq) }];
}

function checkValues({ entries }, lines) {
  const same = ({ value, size, enc }, i) => value === rawID(lines[i]) && size === lines[i].length && !enc;
  need(entries.length === lines.length && entries.every(same), "proof", "the documents do not match the proof");
}

// `open` verifies a proof file.
export function rowsClaim(r, open, proofs = atCommit) {
  const [line, lines] = [r.line("table"), r.lines("row")];
  const [schema, list] = proofs(r, open);
  r.end();
  checkValues(schema, [line]);
  checkValues(list, lines);
  const table = readTable(line);
  const { name, columns, stem } = table;
  need(rawOf(schema.entries[0].key) === `/table ${spell("text", name)} `, "proof", `the proof does not match the table ${show(name)}`);
  const { subject, checkpoint, commit, at, from, to } = list;
  need(stem + " " <= from && from < to && to <= stem + "!", "proof", `the range does not match the table ${show(name)}`);
  const rows = lines.map((line, i) => readRow(table, line, rawOf(list.entries[i].key)));
  const whole = from === stem + " " && to === stem + "!";
  return { kind: "rows", subject, checkpoint, commit, at, whole, table: name, columns: columns.map((column) => column.name), rows };
}
