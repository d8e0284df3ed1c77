package data

import (
	"bytes"
	"errors"
	"iter"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/changes"
	"graven/internal/sql/proven"
)

// tableReader decodes the SQL changes of one command.
type tableReader struct {
	*changes.Decoder
	a      *cli.App
	warned bool
}

// use makes the reader work on w.
func (t *tableReader) use(w target.View) *tableReader {
	t.Decoder = changes.NewDecoder(w.Tables())
	return t
}

// tolerate turns an error that only prevents decoding into a warning, so that the log itself can still
// be read in a damaged vault or with limited access.
func (t *tableReader) tolerate(err error) error {
	if !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrDenied) {
		return err
	}
	if !t.warned {
		t.warned = true
		t.a.Talk("warning: changes made in SQL cannot be decoded: %s", cli.OneLine(err.Error()))
	}
	return nil
}

// opChange is a change in SQL with the op that stands for it.
type opChange struct {
	*changes.Change
	op *record.Op
}

// withRows yields the outline of a transaction, each change of a table followed by the rows that it implies. Such a
// row has no op in the record, so it gets one that describes its stored version.
func (t *tableReader) withRows(outline []changes.Change, ops []record.Op) iter.Seq2[opChange, error] {
	return func(yield func(opChange, error) bool) {
		for i := range outline {
			if !yield(opChange{&outline[i], &ops[outline[i].Op]}, nil) {
				return
			}
			for c, err := range t.Rows(&outline[i]) {
				if err != nil && t.tolerate(err) == nil {
					break
				}
				op := &record.Op{Kind: record.OpDelete, Space: record.SpaceSQL, Key: c.Key}
				if e := c.After; e != nil {
					op.Kind, op.Value, op.Size = record.OpPut, e.Value, e.Size
				}
				if !yield(opChange{&c, op}, err) {
					return
				}
			}
		}
	}
}

// uncommittedRows reports whether ops that change nothing in SQL write rows all the same. A large transaction does so
// before it commits.
func uncommittedRows(ops []record.Op) bool {
	return slices.ContainsFunc(ops, func(op record.Op) bool {
		parts := bytes.SplitN(op.Key, []byte(" "), 3)
		return op.Kind.WritesKey() && len(parts) == 3 && op.Key[0] != '/' && string(parts[1]) == "a0"
	})
}

// storedKey is the key of a change as log and show print keys of other spaces.
func storedKey(c *changes.Change) string {
	return keyOf(&record.Op{Space: record.SpaceSQL, Key: c.Key})
}

// otherTables names the tables of a list of changes, except for that of the first change.
func otherTables(list []changes.Change) string {
	seen := map[string]bool{list[0].Name: true}
	var names []string
	for i := range list {
		if c := &list[i]; c.Concerns(c.Name) && !seen[c.Name] {
			seen[c.Name] = true
			names = append(names, proven.Quote(c.Name))
		}
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}

// sqlItem is a change in JSON.
func sqlItem(c *changes.Change) map[string]any {
	item := map[string]any{"object": c.Object, "action": c.Action}
	switch c.Object {
	case changes.Unknown:
	case changes.Row:
		item["table"] = c.Name
		if c.RowID != "" {
			item["row_id"] = c.RowID
		} else {
			item["primary_key"] = fieldsJSON(c.PrimaryKey)
		}
	default:
		item[string(c.Object)] = c.Name
		if c.Action == changes.Rename {
			item["old_name"] = c.OldName
		}
	}
	return item
}

// addStates adds the content before and after a change to its JSON item.
func addStates(item map[string]any, before, after changes.State) {
	for name, s := range map[string]changes.State{"before": before, "after": after} {
		switch {
		case s.Problem != "":
			item[name+"_problem"] = s.Problem
		case s.Fields != nil:
			item[name] = fieldsJSON(s.Fields)
		case s.Lines != nil:
			item[name] = s.Lines
		}
	}
}

func fieldsJSON(fields []changes.Field) map[string]*string {
	object := make(map[string]*string, len(fields))
	for _, f := range fields {
		object[f.Column] = f.Value
	}
	return object
}
