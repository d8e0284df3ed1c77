// Rows of SQL (§19.4, §19.9).
import { need, rawID, rawOf, show } from "./bytes.js";
import { integer, parse } from "./json.js";
import { leavesOf, listSubject } from "./range.js";
import { versionOf } from "./state.js";
import { readRow, readTable, spell } from "./table.js";

function readList(r, word, open) {
  const list = open(r.take(parse(integer, r.line(word))));
  need(list.kind === "list", "proof", `the proof of the ${word} is not a list`);
  const { space, from, to, at, time, ...rest } = parse(listSubject, rawOf(list.subject.slice("list:".length)));
  need(space === "73" && Object.keys(rest).length === 0, "proof", `the proof of the ${word} is not a complete SQL range`);
  const { origin, size, root } = list.checkpoint;
  return { ...list, from, to, view: [origin, size, root, list.commit.seq, at, time].join(" ") };
}

function readPast(r, word, open) {
  const past = open(r.take(parse(integer, r.line(word))));
  need(past.kind === "past" && past.space === "73" && past.subject.endsWith(`"at":${past.at}}`), "proof", `the proof of the ${word} is not an SQL key at a position`);
  return { ...past, entries: past.version?.live ? [past.version] : [] };
}

function atCommit(r, open) {
  const [schema, list] = [readList(r, "schema", open), readList(r, "rows", open)];
  need(schema.view === list.view, "proof", "table and rows have different checkpoints or positions");
  return [schema, { ...list, at: Math.min(list.at, list.commit.seq) }];
}

// Takes the list of a later commit back to the position of the schema.
function withinGroup(r, open) {
  const [schema, list] = [readPast(r, "schema", open), readList(r, "rows", open)];
  const { at } = schema;
  const sameLog = ({ checkpoint }) => ["origin", "size", "root"].every((name) => checkpoint[name] === schema.checkpoint[name]);
  need(sameLog(list) && at < list.commit.seq, "proof", "table and rows have different checkpoints or positions");
  const entries = leavesOf.get(list.entries).flatMap((leaf) => {
    if (leaf.created > at) return [];
    if (leaf.seq <= at) return leaf.op ? [versionOf(leaf)] : [];
    const past = readPast(r, "rows", open);
    need(sameLog(past) && past.at === at && rawOf(past.key) === leaf.key.slice(1), "proof", `expected the key ${show(leaf.key)} after record ${at}`);
    return past.entries;
  });
  const subject = list.subject.replace(/(,"at":\d+|,"time":"[^"]*")?}$/, `,"at":${at}}`);
  return [schema, { ...list, subject, at, entries }];
}

function checkValues({ entries }, lines) {
  const same = ({ value, size, enc }, i) => value === rawID(lines[i]) && size === lines[i].length && !enc;
  need(entries.length === lines.length && entries.every(same), "proof", "the documents do not match the proof");
}

// `open` verifies a proof file.
export function rowsClaim(r, open, within) {
  const [line, lines] = [r.line("table"), r.lines("row")];
  const [schema, list] = (within ? withinGroup : atCommit)(r, open);
  r.end();
  checkValues(schema, [line]);
  need(!within || !list.entries.some(({ enc }) => enc), "version", "the rows are encrypted: use graven verify");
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
