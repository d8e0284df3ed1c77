// Rows of SQL (§19.4).
import { byte, decimal, need, orNull, rawID, rawOf, show, textOf } from "./bytes.js";
import { parse } from "./json.js";
import { listSubject } from "./range.js";

const isText = (value) => typeof value === "string";

function readDocument(line) {
  const doc = orNull(() => JSON.parse(textOf(line)));
  need(doc && line[0] === "{", "format", `${show(line)} is no document`);
  return doc;
}

function readList(r, word, open) {
  const list = open(r.take(Number(decimal(r.line(word)))));
  need(list.kind === "list", "proof", `the proof of the ${word} is no list`);
  const { space, from, to, at, time, ...rest } = parse(listSubject, rawOf(list.subject.slice("list:".length)));
  need(space === "73" && from && to && Object.keys(rest).length === 0, "proof", `the proof of the ${word} is not of a whole range of SQL`);
  const { origin, size, root } = list.checkpoint;
  return { ...list, from, to, view: [origin, size, root, list.commit.seq, at, time].join(" ") };
}

function checkValues({ entries }, lines) {
  need(entries.length === lines.length && lines.every((line, i) => rawID(line) === entries[i].value), "proof", "the documents are not the proven ones");
}

// `open` verifies a proof file.
export function rowsClaim(r, open) {
  const [line, lines] = [r.line("table"), r.lines("row")];
  const [schema, list] = [readList(r, "schema", open), readList(r, "rows", open)];
  r.end();
  need(schema.view === list.view, "proof", "table and rows are of different moments");
  checkValues(schema, [line]);
  checkValues(list, lines);
  const { table, name, columns } = readDocument(line);
  const isColumn = (column) => isText(column?.name) && isText(column.member) && isText(column.missing ?? "");
  need(Number.isSafeInteger(table) && table >= 0 && isText(name) && Array.isArray(columns) && columns.every(isColumn), "format", `${show(line)} is no table`);
  const spelled = rawOf(name).replace(/[\0-!]/g, (c) => "!" + byte(c.charCodeAt(0) + 0x40));
  need(rawOf(schema.entries[0].key) === `/table '${spelled} `, "proof", `the proven key is not that of the table ${show(name)}`);
  const stem = `${byte(0x60 + String(table).length)}${table} a0`;
  const { subject, checkpoint, commit, at, from, to } = list;
  need(stem + " " <= from && from < to && to <= stem + "!", "proof", `the proven range is not of the table ${show(name)}`);
  const rows = lines.map(readDocument).map((row) => {
    need(Object.values(row).every((value) => isText(value ?? "")), "format", "a row has a value that is no string");
    return columns.map(({ member, missing = null }) => (Object.hasOwn(row, member) ? row[member] : missing));
  });
  const whole = from === stem + " " && to === stem + "!";
  return { kind: "rows", subject, checkpoint, commit, at, whole, table: name, columns: columns.map((column) => column.name), rows };
}
