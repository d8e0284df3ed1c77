package lineage

import (
	"bytes"
	"encoding/json"
	"errors"
	"math"
	"slices"
	"sort"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/sql/proven"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// Catalogs returns the catalogue at the position of a view.
type Catalogs func(tables.View) (*tables.Catalog, error)

// An era is the time in which one definition of a table was in force.
type era struct {
	since uint64
	table *tables.Table
	end   tables.View // its last position

	rereads    bool // a stored row may read differently than before
	reassigns  bool // a name has passed to another column
	unnumbered bool // see [Lineage.findUnnumbered]
}

// eraAt returns the index of the era that was in force after a record, or 0 if there was none yet.
func eraAt(eras []era, seq uint64) int {
	return max(sort.Search(len(eras), func(i int) bool { return eras[i].since > seq })-1, 0)
}

// A stage is the time between two replacements of all rows: the records from since up to, but not including, until.
type stage struct {
	eras         []era // the oldest first
	since, until uint64
}

func (s *stage) first() *tables.Table { return s.eras[0].table }
func (s *stage) last() *tables.Table  { return s.eras[len(s.eras)-1].table }

// before returns the definition that was in force just before a record.
func (s *stage) before(seq uint64) *tables.Table {
	return s.eras[eraAt(s.eras, seq-1)].table
}

// A Lineage is the sequence of definitions that a table has had. It does not change, and is safe for concurrent use.
type Lineage struct {
	// Table has the table's present columns, each with a type that holds all of its versions.
	Table *tables.Table
	// Keyed reports whether all versions have the keys that Table gives them. If not, only a span of all rows can
	// be asked for.
	Keyed bool

	eras   []era
	stages []stage
	reused map[string][]meaning // of each name that several columns have had, the oldest first
}

// Read returns the lineage of t up to the position of w, which is a view of the SQL space. t may have changes that
// are not committed yet.
func Read(w tables.View, t *tables.Table, catalogs Catalogs) (*Lineage, error) {
	eras, err := readEras(w, t.Identity(), catalogs)
	if err != nil {
		return nil, err
	}
	l := &Lineage{Table: t.Clone(), Keyed: true, eras: eras}
	l.traceNames()
	if err := l.findUnnumbered(); err != nil {
		return nil, err
	}
	for _, e := range slices.Backward(eras) {
		if fits(l.Table, e.table) && findsRows(t, e.table) {
			continue
		}
		if used, err := hasRows(e.end, e.table, true); err != nil {
			return nil, err
		} else if used { // migrations often change tables that are still empty
			widen(l.Table, e.table)
			l.Keyed = l.Keyed && findsRows(t, e.table)
		}
	}
	l.Keyed = l.Keyed && sameKeys(t, l.Table)
	for _, e := range eras {
		if n := len(l.stages); n == 0 || e.table.Replaces(l.stages[n-1].last()) {
			if n > 0 {
				l.stages[n-1].until = e.since
			}
			l.stages = append(l.stages, stage{since: e.since, until: math.MaxUint64})
		}
		s := &l.stages[len(l.stages)-1]
		s.eras = append(s.eras, e)
	}
	return l, nil
}

// LastUsed finds the newest earlier definition of t that matches and had rows. It returns the record that replaced that
// definition, or 0.
func LastUsed(w tables.View, t *tables.Table, catalogs Catalogs, match func(*tables.Table) bool) (uint64, error) {
	eras, err := readEras(w, t.Identity(), catalogs)
	for i := len(eras) - 2; i >= 0 && err == nil; i-- {
		if e := eras[i]; match(e.table) {
			if used, err := hasRows(e.end, e.table, true); used || err != nil {
				return eras[i+1].since, err
			}
		}
	}
	return 0, err
}

// readEras returns the committed definitions of a table, the oldest first. It may omit some from before its first row.
func readEras(w tables.View, identity int64, catalogs Catalogs) (list []era, err error) {
	for now := w; ; {
		c, err := catalogs(w)
		if err != nil {
			return nil, err
		}
		named, known := c.TableNumbered(identity), len(list)
		if named == nil {
			break
		}
		var versions []ledger.Entry
		for v, err := range w.History(tables.DocKey(tables.TablePrefix, named.Name)) {
			if errors.Is(err, base.ErrNotFound) || err == nil && !v.Live {
				break
			}
			if err != nil {
				return nil, tables.LedgerError(err)
			}
			versions = append(versions, v)
		}
		for _, v := range versions {
			t, err := readTable(w, v, c)
			if err != nil {
				return nil, err
			}
			if t.Identity() != identity { // another table had the name before
				break
			}
			list = append(list, era{since: v.Seq, table: t, end: w})
			if w, err = w.At(v.Seq - 1); err != nil {
				return nil, tables.LedgerError(err)
			}
		}
		if len(list) == known {
			break
		}
		// To find no row spares reading another catalogue, but it passes over every row that was written later.
		const few = 4096
		oldest := list[len(list)-1].table
		if rows, _ := tables.CountRows(now, oldest); len(oldest.Earlier) == 0 && rows <= few {
			if used, err := hasRows(w, oldest, true); err != nil {
				return nil, err
			} else if !used {
				break
			}
		}
	}
	slices.Reverse(list)
	return list, nil
}

// readTable reads the definition that is in force at w, with the labels that its enums have there. c is a catalogue
// of that time or a later one.
func readTable(w tables.View, e ledger.Entry, c *tables.Catalog) (*tables.Table, error) {
	text, err := w.Bytes(e)
	if err != nil {
		return nil, tables.LedgerError(err)
	}
	t, err := tables.ReadTable(text)
	for i := 0; err == nil && i < len(t.Columns); i++ {
		if column := &t.Columns[i]; column.Enum != "" {
			var enum tables.Enum
			err = readDocument(w, tables.DocKey(tables.EnumPrefix, column.Enum), &enum)
			c.Define(&enum)
			column.Typ.Kind, column.Typ.Def = types.Enum, enum.Typ.Def
		}
	}
	return t, err
}

// readDocument decodes the value of a key into doc, which stays as it is if there is none.
func readDocument(w tables.View, key []byte, doc any) error {
	e, err := w.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return nil
	}
	var text []byte
	if err == nil {
		text, err = w.Bytes(e)
	}
	if err == nil && errors.Join(proven.CheckDefinition(text), json.Unmarshal(text, doc)) != nil {
		return sqlstate.New(sqlstate.DataCorrupted, "the definition at %q in record %d cannot be read", key, e.Seq)
	}
	return tables.LedgerError(err)
}

// hasRows reports whether there is a row under the number of t. With deleted, one that was deleted counts too.
func hasRows(w tables.View, t *tables.Table, deleted bool) (bool, error) {
	s := AllRows(t)
	for _, err := range w.List(ledger.Query{From: s.From, To: s.To, Deleted: deleted, Limit: 1}) {
		return err == nil, tables.LedgerError(err)
	}
	return false, nil
}

// fits reports whether the columns of t hold all values that they could have under another definition.
func fits(t, other *tables.Table) bool {
	return !slices.ContainsFunc(t.Columns, func(c tables.Column) bool {
		o := counterpart(other, &c)
		return o != nil && Holding(c.Typ, o.Typ) != c.Typ
	})
}

// widen changes the types of t so that it fits another definition.
func widen(t, other *tables.Table) {
	for i := range t.Columns {
		c := &t.Columns[i]
		if o := counterpart(other, c); o != nil {
			c.Typ = Holding(c.Typ, o.Typ)
		}
	}
}

// sameKeys reports whether two definitions spell the key of a row alike, apart from the table's number.
func sameKeys(a, b *tables.Table) bool {
	return slices.Equal(a.Primary, b.Primary) && !slices.ContainsFunc(a.Primary, func(n int) bool {
		x, y := a.ByNumber(n), b.ByNumber(n)
		return x == nil || y == nil || !SameKeys(x.Typ, y.Typ)
	})
}

// AllRows returns the span of all rows of a table.
func AllRows(t *tables.Table) tables.Span {
	prefix := t.RowPrefix(0)
	return tables.Span{From: prefix, To: tables.After(prefix)}
}

// RowID returns the part of a row's key that stays the same when the table gets a new number.
func RowID(key []byte) []byte { return key[bytes.IndexByte(key, ' ')+1:] }

// Under returns a span of rows as it is under the number of t.
func Under(t *tables.Table, s tables.Span) tables.Span {
	prefix := t.RowPrefix(0)
	number := prefix[:bytes.IndexByte(prefix, ' ')+1]
	return tables.Span{From: slices.Concat(number, RowID(s.From)), To: slices.Concat(number, RowID(s.To))}
}
