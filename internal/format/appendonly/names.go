package appendonly

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record"
)

const enumPrefix = "/enum "

// NameKey returns the key of the definition with a name. prefix says of which kind, as [TablePrefix] does.
func NameKey(prefix, name string) []byte {
	key := []byte(prefix + "'")
	for _, b := range []byte(name) {
		if b <= '!' {
			key, b = append(key, '!'), b+0x40
		}
		key = append(key, b)
	}
	return append(key, ' ')
}

// Stored is a value that a key had from record Since up to, but not including, record Until.
type Stored struct {
	Doc          []byte // nil if there is no such value, or if it is in chunks
	Since, Until uint64
}

// Past reads the SQL key space at earlier records.
type Past interface {
	// Last returns the last value that a key had before record seq. Until is seq, unless the key was deleted earlier.
	Last(key string, seq uint64) (Stored, error)
	// Written returns the keys with a prefix that record seq put or deleted.
	Written(prefix string, seq uint64) ([]string, error)
	// Any reports whether a key with a prefix had a value just before record seq.
	Any(prefix string, seq uint64) (bool, error)
}

// CheckNames refuses a transaction that gives another meaning to a name under which protected rows could be read: that
// of a column or of an enum label. next is the result of [Set.Apply], and seq the number that the
// transaction would get. An error is a [*Breach], or comes from src or past.
//
// Only a writer applies this rule. Release 0.2.0 stored such transactions, so they are no damage in a log.
func (s Set) CheckNames(next Set, ops []record.Op, seq uint64, src Source, past Past) error {
	n := naming{before: s, after: next, ops: ops, seq: seq, src: src, past: past}
	enumOp := -1
	for i := range ops {
		var err error
		switch op := &ops[i]; {
		case len(s.byKey) == 0 || op.Space != record.SpaceSQL || !op.Kind.WritesKey():
		case bytes.HasPrefix(op.Key, []byte(enumPrefix)):
			enumOp = i
		case op.Kind == record.OpPut && Defines(op):
			err = n.successor(i, string(op.Key))
		}
		if err != nil {
			return err
		}
	}
	if enumOp >= 0 {
		for _, key := range slices.Sorted(maps.Keys(next.byKey)) {
			if err := n.successor(enumOp, key); err != nil {
				return err
			}
		}
	}
	return nil
}

// naming is one call of [Set.CheckNames].
type naming struct {
	before, after Set
	ops           []record.Op
	seq           uint64
	src           Source
	past          Past
}

// breach returns one if the table had rows just before record until. Otherwise the old name never had a value.
func (n *naming) breach(t *Table, until uint64, op int, format string, args ...any) error {
	if used, err := n.past.Any(t.RowPrefix(), until); err != nil || !used {
		return err
	}
	return &Breach{Table: t.Name, Op: op, What: fmt.Sprintf(format, args...)}
}

// value returns what a key has before or after the transaction, or nil.
func (n *naming) value(key string, after bool) ([]byte, error) {
	for i := 0; after && i < len(n.ops); i++ {
		if op := &n.ops[i]; op.Space == record.SpaceSQL && op.Kind.WritesKey() && string(op.Key) == key {
			if op.Kind == record.OpDelete || op.Chunks != nil {
				return nil, nil
			}
			return n.src.Definition(i)
		}
	}
	last, err := n.past.Last(key, n.seq)
	if last.Until != n.seq {
		return nil, err
	}
	return last.Doc, err
}

// successor judges the definition that a key has after the transaction, if that continues a protected table.
func (n *naming) successor(op int, key string) error {
	t := n.after.byKey[key]
	for oldKey, was := range n.before.byKey {
		if t != nil && was.Number == t.Number {
			return cmp.Or(n.columns(op, oldKey, was, t), n.enums(op, oldKey, key, t))
		}
	}
	return nil
}

// columns compares the new names in t with all protected definitions of the table, from the one at key backwards.
func (n *naming) columns(op int, key string, was, t *Table) error {
	named := map[string]int{}
	for i, c := range t.Columns { // they begin with those of was
		if i >= len(was.Columns) || was.Columns[i].Name != c.Name {
			named[c.Name] = c.Number
		}
	}
	for until, keys, searched := n.seq, []string{key}, true; len(named) > 0 && len(keys) > 0; {
		last, err := n.past.Last(keys[0], until)
		switch old := Protected(last.Doc); {
		case err != nil:
			return err
		case old != nil && old.Number == t.Number && last.Until == until:
			for _, c := range old.Columns {
				if number, taken := named[c.Name]; taken && number != c.Number {
					return n.breach(t, until, op, "gives the name %q to another column than before; choose a name that no column had", c.Name)
				}
			}
			until, searched = last.Since, false
		case searched:
			keys = keys[1:]
		default: // that record may have renamed the table
			if keys, err = n.past.Written(TablePrefix, until); err != nil {
				return err
			}
			searched = true
		}
	}
	return nil
}

// enums requires that each enum column keeps its labels, in their order, or becomes text.
func (n *naming) enums(op int, oldKey, key string, t *Table) error {
	before, err1 := n.labels(oldKey, false)
	after, err2 := n.labels(key, true)
	if err := cmp.Or(err1, err2); err != nil {
		return err
	}
	for i, was := range before[:min(len(before), len(after))] {
		kept := slices.DeleteFunc(after[i], func(label string) bool { return !slices.Contains(was, label) })
		if after[i] != nil && (was == nil || !slices.Equal(was, kept)) {
			return n.breach(t, n.seq, op, "renames, removes or reorders enum labels of its column %q", t.Columns[i].Name)
		}
	}
	return nil
}

// labels returns those of each column of a table, before or after the transaction. They are nil unless it is an enum.
func (n *naming) labels(key string, after bool) ([][]string, error) {
	var table struct{ Columns []struct{ Enum string } }
	doc, err := n.value(key, after)
	if err != nil || json.Unmarshal(doc, &table) != nil {
		return nil, err
	}
	list := make([][]string, len(table.Columns))
	for i, c := range table.Columns {
		if c.Enum == "" {
			continue
		}
		if doc, err = n.value(string(NameKey(enumPrefix, c.Enum)), after); err != nil {
			return nil, err
		}
		var enum struct{ Labels []string }
		_ = json.Unmarshal(doc, &enum) // one that is missing or unreadable has no labels
		list[i] = append([]string{}, enum.Labels...)
	}
	return list, nil
}
