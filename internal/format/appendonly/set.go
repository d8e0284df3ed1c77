package appendonly

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
)

// TablePrefix begins the keys of table definitions in the SQL key space.
const TablePrefix = "/table "

// catalogKey must exist, or readers see no tables at all.
const catalogKey = "/catalog"

// Breach is a transaction that the rule forbids.
type Breach struct {
	Table string // the name of the protected table
	Op    int    // the op that shows the breach
	What  string // what the transaction does, such as "drops it"
}

func (b *Breach) Error() string {
	return fmt.Sprintf("table %q is append-only, and op %d of the transaction %s", b.Table, b.Op, b.What)
}

// Is gives the error its reason.
func (*Breach) Is(target error) bool { return target == errreason.AppendOnly }

// Source supplies what the ops of one transaction do not say. Its arguments are indexes of ops.
type Source interface {
	// Definition returns the value of a put of a table's key. It is not asked for a value in chunks.
	Definition(op int) ([]byte, error)
	// Replaces reports whether the key of a put had a value before the transaction.
	Replaces(op int) (bool, error)
}

// Entry is a protected table and the key of its definition.
type Entry struct {
	Key   []byte `json:"key"`
	Table *Table `json:"definition"`
}

// Set holds the protected tables at one position of a log. The zero value is empty. A Set and its tables never
// change, so it is safe for concurrent use.
type Set struct {
	byKey  map[string]*Table
	byRows map[string]*Table // by the prefix of their rows' keys
}

// NewSet returns the set with these entries.
func NewSet(entries []Entry) Set {
	s := Set{byKey: map[string]*Table{}, byRows: map[string]*Table{}}
	for _, e := range entries {
		s.add(string(e.Key), e.Table)
	}
	return s
}

// Protected returns the table that a stored definition describes if that is append-only, and otherwise nil.
func Protected(doc []byte) *Table {
	if t, err := parseTable(doc); err == nil && t.AppendOnly {
		return t
	}
	return nil
}

func (s Set) add(key string, t *Table) { s.byKey[key], s.byRows[t.RowPrefix()] = t, t }

// Len returns the number of protected tables.
func (s Set) Len() int { return len(s.byKey) }

// Entries returns the protected tables in the order of their keys.
func (s Set) Entries() []Entry {
	entries := make([]Entry, 0, len(s.byKey))
	for _, key := range slices.Sorted(maps.Keys(s.byKey)) {
		entries = append(entries, Entry{[]byte(key), s.byKey[key]})
	}
	return entries
}

// Defines reports whether an op writes or deletes the definition of a table.
func Defines(op *record.Op) bool {
	return op.Space == record.SpaceSQL && op.Kind.WritesKey() && bytes.HasPrefix(op.Key, []byte(TablePrefix))
}

// Apply judges the next transaction and returns the set after it. An error is a [*Breach], or comes from src.
func (s Set) Apply(ops []record.Op, src Source) (Set, error) {
	var definitions []int
	for i := range ops {
		switch op := &ops[i]; {
		case Defines(op):
			definitions = append(definitions, i)
		case s.Len() > 0 && op.Space == record.SpaceSQL && op.Kind.WritesKey():
			if err := s.checkWrite(op, i, src); err != nil {
				return s, err
			}
		}
	}
	if definitions == nil {
		return s, nil
	}
	next, err := s.redefine(ops, definitions, src)
	if err != nil {
		return s, err
	}
	return next, nil
}

// first returns the name of some protected table, for a breach that concerns them all.
func (s Set) first() string { return s.Entries()[0].Table.Name }

// checkWrite judges a put or delete of a key that is no table definition.
func (s Set) checkWrite(op *record.Op, i int, src Source) error {
	deletes := op.Kind == record.OpDelete
	if deletes && string(op.Key) == catalogKey {
		return &Breach{s.first(), i, "deletes the catalogue"}
	}
	end := bytes.IndexByte(op.Key, ' ') + len(" a0 ")
	t := s.byRows[string(op.Key[:min(end, len(op.Key))])]
	if t == nil {
		return nil
	}
	if deletes {
		return &Breach{t.Name, i, fmt.Sprintf("deletes its row with the key %q", op.Key)}
	}
	// A row that was deleted before the table became append-only may be inserted again.
	replaces, err := src.Replaces(i)
	if err == nil && replaces {
		err = &Breach{t.Name, i, fmt.Sprintf("changes its row with the key %q", op.Key)}
	}
	return err
}

// redefine judges the ops that write table definitions. A protected table whose key is written must continue in
// exactly one of the new definitions: under the same key, or under another one if it is renamed.
func (s Set) redefine(ops []record.Op, definitions []int, src Source) (Set, error) {
	next := NewSet(s.Entries())
	leaving := map[int64]bool{} // the protected tables whose key is written, until their new definition is found
	for _, i := range definitions {
		if t := s.byKey[string(ops[i].Key)]; t != nil {
			leaving[t.Number] = true
			delete(next.byKey, string(ops[i].Key))
		}
	}
	for _, i := range definitions {
		if ops[i].Kind != record.OpPut {
			continue
		}
		t, err := s.definition(&ops[i], i, src)
		if err != nil {
			return s, err
		}
		if t == nil {
			continue
		}
		for _, number := range t.Earlier {
			if owner := s.byRows[(&Table{Number: number}).RowPrefix()]; owner != nil {
				return s, &Breach{owner.Name, i, fmt.Sprintf("gives its rows to the history of table %q, or gives it another number", t.Name)}
			}
		}
		switch was := next.byRows[t.RowPrefix()]; {
		case was != nil && !leaving[t.Number]:
			return s, &Breach{was.Name, i, fmt.Sprintf("gives its number to a second definition, of table %q", t.Name)}
		case was != nil:
			if what := was.change(t); what != "" {
				return s, &Breach{was.Name, i, what}
			}
			delete(leaving, t.Number)
		}
		if t.AppendOnly {
			next.add(string(ops[i].Key), t)
		}
	}
	for _, i := range definitions {
		t := s.byKey[string(ops[i].Key)]
		switch {
		case t == nil || !leaving[t.Number]:
		case ops[i].Kind == record.OpDelete:
			return s, &Breach{t.Name, i, "drops it"}
		default:
			return s, &Breach{t.Name, i, "gives it another number"}
		}
	}
	return next, nil
}

// definition reads the value of a put of a table's key. A value that the rule cannot read could redefine a
// protected table, so it is a breach once there is one. Until then it is ignored, and the result is nil.
func (s Set) definition(op *record.Op, i int, src Source) (*Table, error) {
	t, why := new(Table), errors.New("it is larger than the vault's value limit")
	if op.Chunks == nil {
		doc, err := src.Definition(i)
		if err != nil {
			return nil, err
		}
		if t, why = parseTable(doc); why == nil {
			return t, nil
		}
	}
	what := fmt.Sprintf("writes a definition to the key %q that cannot be checked: %v", op.Key, why)
	switch {
	case t.AppendOnly:
		return nil, &Breach{t.Name, i, what}
	case s.Len() > 0:
		return nil, &Breach{s.first(), i, what}
	}
	return nil, nil
}
