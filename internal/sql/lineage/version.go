package lineage

import (
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Operation says what made a version, or on which side of a difference it is.
type Operation string

// The operations of a history, and the two sides of a difference.
const (
	Insert Operation = "insert"
	Update Operation = "update"
	Delete Operation = "delete"

	Removed Operation = "-"
	Added   Operation = "+"
)

// A Version is one state of a row.
type Version struct {
	Operation Operation
	// N counts the versions of the row from 1, but see [Lineage.findUnnumbered]. It is 0 in a difference.
	N uint64
	// Seq is the record that made the version visible.
	Seq uint64
	// Until is the record that ended the version, or 0 while it is current. A delete is never current, so its Until
	// equals its Seq. It is set only in a history.
	Until uint64
	// Entry holds the values. For a delete, these are the values that the row had last.
	Entry ledger.Entry

	view    tables.View
	table   *tables.Table   // the definition that Entry is read with
	members []tables.Member // by the columns of table; nil until it is read
	row     []any           // their values, as far as they were parsed
	// asStored: columns are found by their numbers, and one that table lacks has the value that it was added with.
	asStored bool

	// In a history: the lineage, the record that gave the row these values, and the definition of that time.
	of    *Lineage
	began uint64
	first *tables.Table
}

// source returns the number of the column that holds the value for a result column, or 0 for NULL.
func (v *Version) source(c *tables.Column) int {
	switch {
	case v.asStored:
		return c.Number
	case v.of != nil:
		return v.of.source(v, c)
	}
	if o := counterpart(v.table, c); o != nil {
		return o.Number
	}
	return 0
}

// Key returns the row's key. It is nil if Entry is a copy that a later change of the primary key wrote.
func (v *Version) Key() []byte {
	if v.of != nil && v.Entry.Seq > v.began {
		for _, e := range v.of.eras[eraAt(v.of.eras, v.began):] {
			if (v.Until == 0 || e.since < v.Until) && !slices.Equal(e.table.Primary, v.first.Primary) {
				return nil
			}
		}
	}
	return v.Entry.Key
}

// load reads the version, and parses no more than its key.
func (v *Version) load() error {
	if v.members != nil {
		return nil
	}
	text, err := v.view.Bytes(v.Entry)
	if err != nil {
		return tables.LedgerError(err)
	}
	v.members, err = v.table.DecodeAt(v.Entry.Key, text)
	v.row = make([]any, len(v.members))
	return err
}

// parse fills a place of row.
func (v *Version) parse(i int) error {
	if v.row[i] != nil {
		return nil
	}
	return v.table.ParseColumns(v.row, []int{v.table.Columns[i].Number}, v.members)
}

// read reads the version and parses all its values.
func (v *Version) read() error {
	err := v.load()
	for i := 0; err == nil && i < len(v.row); i++ {
		err = v.parse(i)
	}
	return err
}

// Erased returns what has erased the version, or nil. Such a version has no values.
func (v *Version) Erased() *retention.ErasedError {
	if !v.table.Encrypted() {
		return nil
	}
	return tables.Erasure(v.load())
}

// erasedPrint is the fingerprint of an erased version, which equals no other version.
func (v *Version) erasedPrint() Fingerprint { return Fingerprint(v.Entry.Value[:]) }

// Value returns what the version has in a column of [Lineage.Table] or [Difference.Table], in that column's type.
func (v *Version) Value(c *tables.Column) (any, error) {
	i, err := v.table.Place(v.source(c)), v.load()
	if err == nil && i >= 0 {
		err = v.parse(i)
	}
	if err != nil {
		return nil, err
	}
	var text string
	switch {
	case i < 0 && v.asStored && c.Missing != nil:
		text = *c.Missing
	case i < 0 || v.row[i] == nil:
		return nil, nil
	case v.table.Columns[i].Typ.Plain().Same(c.Typ.Plain()):
		return v.row[i], nil
	default:
		text = tables.StoredText(v.table.Columns[i].Typ, v.row[i])
	}
	value, err := types.Parse(c.Typ.Plain(), text)
	if err != nil {
		e := sqlstate.New(sqlstate.Of(err), "the value of column %q at record %d cannot be shown as %s: %v", c.Name, v.Seq, c.Typ, err)
		e.Hint = "Read the table AS OF SYSTEM TIME that record."
		return nil, e
	}
	return value, nil
}

// stored returns the text that the version stores for a column, or nil for NULL. The version must have been read.
// ok is false if its definition has no such column.
func (v *Version) stored(column int) (text *string, ok bool) {
	i := v.table.Place(column)
	if i < 0 || v.row[i] == nil {
		return nil, i >= 0
	}
	s := tables.StoredText(v.table.Columns[i].Typ, v.row[i])
	return &s, true
}

// fingerprint identifies the stored values that the version has, or would have, under a later definition.
func (v *Version) fingerprint(later *tables.Table) (Fingerprint, error) {
	if v.Erased() != nil {
		return v.erasedPrint(), nil
	}
	if err := v.read(); err != nil {
		return Fingerprint{}, err
	}
	texts := make([]*string, len(later.Columns))
	for i, c := range later.Columns {
		var ok bool
		if texts[i], ok = v.stored(c.Number); !ok {
			texts[i] = c.Missing
		}
	}
	return FingerprintOf(texts), nil
}
