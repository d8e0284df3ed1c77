package layout

// The file with a line for each changed field of a row (docs/format.md §31.14).

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"graven/internal/format/csvcell"
	"graven/internal/format/retain"
)

// ChangesFile is the name of that file, and ChangesHeader its first line.
const (
	ChangesFile   = "changes.csv"
	ChangesHeader = "table,key,column,old_value,new_value,action,actor,claimed_actor,time,reason,record,note\n"
)

// rowVersion is a version of a row, as far as the package has it.
type rowVersion struct {
	seq     uint64
	doc     []byte // nil for a delete, and if it is missing
	missing string // why
}

// HasChanges reports whether the package has [ChangesFile].
func (p *Plan) HasChanges() bool { return p.Version >= 6 && len(p.definitions) > 0 }

// ListsChanges reports whether a selected op goes to [Plan.AppendChanges].
func (p *Plan) ListsChanges(s *Selected) bool {
	return p.HasChanges() && (s.Kind == KindRow || s.Kind == KindTable)
}

// AppendChanges appends the lines of an entry or an omitted op. doc is the content of its file, if it is a row that has one.
// Call it in the order of the log. The plan keeps doc until the next version of the row, unless it is the latest.
func (p *Plan) AppendChanges(csv []byte, e *Entry, doc []byte) ([]byte, error) {
	if e.Kind == KindTable {
		return append(append(appendCells(csv, e.Table.name(), "", "", "", ""), ','), e.changeCells(p.tableAction(e), "")...), nil
	}
	old, now := p.replace(e, doc)
	if e.Omitted != "" {
		return csv, nil
	}
	t, defined := p.definitionAt(e)
	before, err := t.fields(old.doc)
	after, errAfter := t.fields(now.doc)
	if err = cmp.Or(err, errAfter); err != nil {
		return nil, fmt.Errorf("it is not a row: %w", err)
	}
	action, note := "update", ""
	if !e.Op.HasValue() {
		action = "delete"
	} else if old.doc == nil && old.missing == "" {
		action = "insert"
	}
	if now.missing != "" {
		note = "the new row is " + now.missing
	} else if old.missing != "" {
		note = "the old row is " + old.missing
	} else if defined > e.Record {
		note = fmt.Sprintf("it was written before record %d defined its table", defined)
	}
	start, first, last := len(csv), appendCells(nil, t.Name, cmp.Or(e.Row, KeyText(e.Op.Key)), ""), e.changeCells(action, note)
	for i, column := range t.columns {
		differs := (before[i] == nil) != (after[i] == nil) || before[i] != nil && *before[i] != *after[i]
		if now.missing == "" && (differs || old.missing != "" && now.doc != nil) {
			csv = csvcell.Text.Append(append(csv, first...), column)
			csv = append(append(appendField(appendField(csv, before[i]), after[i]), ','), last...)
		}
	}
	if len(csv) == start {
		csv = append(append(append(csv, first...), ",,,"...), last...)
	}
	return csv, nil
}

// replace returns the version of a row that an op replaces, and its own.
func (p *Plan) replace(e *Entry, doc []byte) (old, now rowVersion) {
	const absent = "not in the package"
	key := DigestOf(e.Op.Key)
	if old = p.earlierRows[key]; old.seq != e.Op.Prev {
		old = rowVersion{missing: absent}
	}
	switch now.seq = e.Record; {
	case !e.Op.HasValue():
	case e.Omitted != "":
		now.missing = absent
	case e.Erased != 0:
		now.missing = "erased"
	case e.Lost != 0:
		now.missing = "lost"
	default:
		now.doc = doc
	}
	if delete(p.earlierRows, key); !e.Latest {
		p.earlierRows[key] = rowVersion{now.seq, bytes.Clone(now.doc), now.missing}
	}
	return old, now
}

// definitionAt returns the definition that a row's table had in its record, and the record that has put it. A large
// transaction writes rows before the first.
func (p *Plan) definitionAt(e *Entry) (*Table, uint64) {
	number, _ := retain.TableOf(e.Op)
	versions := p.byNumber[number]
	if len(versions) == 0 {
		return e.Table, 0
	}
	later, _ := slices.BinarySearchFunc(versions, e.Record+1, func(d definition, seq uint64) int { return cmp.Compare(d.seq, seq) })
	d := versions[max(later-1, 0)]
	return d.Table, d.seq
}

func (p *Plan) tableAction(e *Entry) string {
	i := slices.IndexFunc(p.definitions, func(d definition) bool { return d.seq == e.Record && d.key == string(e.Op.Key) })
	switch {
	case i < 0:
		return "drop or rename table"
	case p.byNumber[p.definitions[i].Number][0].seq < e.Record:
		return "alter table"
	case len(p.definitions[i].earlier) > 0:
		return "replace all rows"
	}
	return "create table"
}

// changeCells returns the end of each of the entry's lines, from the action on.
func (e *Entry) changeCells(action, note string) []byte {
	cells := append(appendCells(nil, action, e.Actor, e.ClaimedActor, e.Time, e.Reason), ',')
	return append(appendCells(strconv.AppendUint(cells, e.Record, 10), "", note), '\n')
}

// appendCells appends texts with commas between them. An empty one is absent.
func appendCells(line []byte, texts ...string) []byte {
	for i, text := range texts {
		if i > 0 {
			line = append(line, ',')
		}
		if text != "" {
			line = csvcell.Text.Append(line, text)
		}
	}
	return line
}

// appendField appends a comma and a value, which is text whatever its type: a spreadsheet would make 12.50 and 12.5 alike.
func appendField(line []byte, value *string) []byte {
	if line = append(line, ','); value == nil {
		return line
	}
	return csvcell.Text.Append(line, *value)
}

// fields returns the values of a row's document, which are all NULL if that is nil.
func (t *Table) fields(doc []byte) ([]*string, error) {
	if doc == nil {
		return make([]*string, len(t.columns)), nil
	}
	return t.def.Row(doc)
}

// name is empty for the delete of a definition that was never put.
func (t *Table) name() string {
	if t == nil {
		return ""
	}
	return t.Name
}
