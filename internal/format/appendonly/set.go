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
	// OfReason says that the table requires a reason. Otherwise it is append-only.
	OfReason bool
}

func (b *Breach) Error() string {
	rule := "is append-only"
	if b.OfReason {
		rule = "requires a reason for each change"
	}
	return fmt.Sprintf("table %q %s, and op %d of the transaction %s", b.Table, rule, b.Op, b.What)
}

// Is gives the error its reason.
func (b *Breach) Is(target error) bool {
	return target == errreason.AppendOnly && !b.OfReason || target == errreason.NeedsReason && b.OfReason
}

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
	byKey     map[string]*Table // those that are append-only
	byRows    map[string]*Table // the same, by the prefix of their rows' keys
	explained explained
}

// NewSet returns the set with these entries.
func NewSet(entries []Entry) Set {
	s := Set{byKey: map[string]*Table{}, byRows: map[string]*Table{}}
	explained := map[string]*Table{}
	for _, e := range entries {
		if e.Table.AppendOnly {
			s.add(string(e.Key), e.Table)
		}
		if e.Table.RequireReason {
			explained[string(e.Key)] = e.Table
		}
	}
	s.explained = newExplained(explained)
	return s
}

// Protected returns the table that a stored definition describes if that has either mark, and otherwise nil.
func Protected(doc []byte) *Table {
	if t, err := parseTable(doc); err == nil && (t.AppendOnly || t.RequireReason) {
		return t
	}
	return nil
}

func (s Set) add(key string, t *Table) { s.byKey[key], s.byRows[t.RowPrefix()] = t, t }

// Len returns the number of marks that the protected tables have.
func (s Set) Len() int { return len(s.byKey) + len(s.explained.byKey) }

// HasAppendOnly reports whether any table is append-only.
func (s Set) HasAppendOnly() bool { return len(s.byKey) > 0 }

// Entries returns the protected tables in the order of their keys.
func (s Set) Entries() []Entry {
	all := map[string]*Table{}
	maps.Copy(all, s.byKey)
	maps.Copy(all, s.explained.byKey)
	entries := make([]Entry, 0, len(all))
	for _, key := range slices.Sorted(maps.Keys(all)) {
		entries = append(entries, Entry{[]byte(key), all[key]})
	}
	return entries
}

// Defines reports whether an op writes or deletes the definition of a table.
func Defines(op *record.Op) bool {
	return op.Space == record.SpaceSQL && op.Kind.WritesKey() && bytes.HasPrefix(op.Key, []byte(TablePrefix))
}

// Apply judges the next transaction and returns the set after it. An error is a [*Breach], or comes from src.
func (s Set) Apply(ops []record.Op, src Source) (Set, error) {
	var definitions []definition
	for i := range ops {
		switch op := &ops[i]; {
		case Defines(op):
			t, err := s.definition(op, i, src)
			if err != nil {
				return s, err
			}
			definitions = append(definitions, definition{i, t})
		case s.HasAppendOnly() && op.Space == record.SpaceSQL && op.Kind.WritesKey():
			if err := s.checkWrite(op, i, src); err != nil {
				return s, err
			}
		}
	}
	if err := s.explained.checkRows(ops); err != nil || definitions == nil {
		return s, err
	}
	next, err := s.redefine(ops, definitions)
	if err == nil {
		next.explained, err = s.explained.redefine(ops, definitions)
	}
	if err != nil {
		return s, err
	}
	return next, nil
}

// definition is an op that writes the key of a table. table is nil for a delete, and for a value that the rule ignores.
type definition struct {
	op    int
	table *Table
}

// firstOf returns one of some tables, for a breach that concerns them all.
func firstOf(byKey map[string]*Table) *Table {
	return byKey[slices.Min(slices.Collect(maps.Keys(byKey)))]
}

// rowPrefixOf returns the [Table.RowPrefix] that a key has if it is that of a row.
func rowPrefixOf(key []byte) string {
	return string(key[:min(bytes.IndexByte(key, ' ')+len(" a0 "), len(key))])
}

// checkWrite judges a put or delete of a key that is no table definition.
func (s Set) checkWrite(op *record.Op, i int, src Source) error {
	deletes := op.Kind == record.OpDelete
	if deletes && string(op.Key) == catalogKey {
		return &Breach{Table: firstOf(s.byKey).Name, Op: i, What: "deletes the catalogue"}
	}
	t := s.byRows[rowPrefixOf(op.Key)]
	if t == nil {
		return nil
	}
	if deletes {
		return &Breach{Table: t.Name, Op: i, What: fmt.Sprintf("deletes its row with the key %q", op.Key)}
	}
	// A row that was deleted before the table became append-only may be inserted again.
	replaces, err := src.Replaces(i)
	if err == nil && replaces {
		err = &Breach{Table: t.Name, Op: i, What: fmt.Sprintf("changes its row with the key %q", op.Key)}
	}
	return err
}

// redefine judges the ops that write table definitions. A protected table whose key is written must continue in
// exactly one of the new definitions: under the same key, or under another one if it is renamed.
func (s Set) redefine(ops []record.Op, definitions []definition) (Set, error) {
	next := NewSet(s.Entries())
	leaving := map[int64]bool{} // the protected tables whose key is written, until their new definition is found
	for _, d := range definitions {
		if t := s.byKey[string(ops[d.op].Key)]; t != nil {
			leaving[t.Number] = true
			delete(next.byKey, string(ops[d.op].Key))
		}
	}
	for _, d := range definitions {
		i, t := d.op, d.table
		if t == nil {
			continue
		}
		for _, number := range t.Earlier {
			if owner := s.byRows[(&Table{Number: number}).RowPrefix()]; owner != nil {
				return s, &Breach{Table: owner.Name, Op: i, What: fmt.Sprintf("gives its rows to the history of table %q, or gives it another number", t.Name)}
			}
		}
		switch was := next.byRows[t.RowPrefix()]; {
		case was != nil && !leaving[t.Number]:
			return s, &Breach{Table: was.Name, Op: i, What: fmt.Sprintf("gives its number to a second definition, of table %q", t.Name)}
		case was != nil:
			if what := was.change(t); what != "" {
				return s, &Breach{Table: was.Name, Op: i, What: what}
			}
			delete(leaving, t.Number)
		}
		if t.AppendOnly {
			next.add(string(ops[i].Key), t)
		}
	}
	for _, d := range definitions {
		i, t := d.op, s.byKey[string(ops[d.op].Key)]
		switch {
		case t == nil || !leaving[t.Number]:
		case ops[i].Kind == record.OpDelete:
			return s, &Breach{Table: t.Name, Op: i, What: "drops it"}
		default:
			return s, &Breach{Table: t.Name, Op: i, What: "gives it another number"}
		}
	}
	return next, nil
}

// definition reads the value of a put of a table's key. A value that the rule cannot read could redefine a
// protected table, so it is a breach once there is one. Until then it is ignored, and the result is nil.
func (s Set) definition(op *record.Op, i int, src Source) (*Table, error) {
	if op.Kind != record.OpPut {
		return nil, nil
	}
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
	case t.AppendOnly || t.RequireReason:
		return nil, &Breach{Table: t.Name, Op: i, What: what, OfReason: !t.AppendOnly}
	case s.HasAppendOnly():
		return nil, &Breach{Table: firstOf(s.byKey).Name, Op: i, What: what}
	case s.RequiresReasons():
		return nil, &Breach{Table: firstOf(s.explained.byKey).Name, Op: i, What: what, OfReason: true}
	}
	return nil, nil
}
