package lineage

import (
	"errors"
	"iter"

	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// A Side is a table at one of two positions that are compared. Table is nil if it did not exist there.
type Side struct {
	View  tables.View
	Table *tables.Table
}

// A Difference compares a table at two positions.
type Difference struct {
	// Table has the columns at the second position, or at the first if the table does not exist at the second. Each
	// has a type that holds its values at both.
	Table *tables.Table
	// Keyed is as in [Lineage].
	Keyed bool
	// Switches may be nil.
	Switches *fastpath.Switches

	from, to *tables.Table
	catalogs Catalogs
}

// Compare prepares the comparison of two definitions of a table, of which one may be nil. from.View may be nil if the
// position is not known yet. Columns that typesOf has begin with the types that they have there; it may be nil.
func Compare(from Side, to, typesOf *tables.Table, catalogs Catalogs) (*Difference, error) {
	d := &Difference{from: from.Table, to: to, catalogs: catalogs}
	if to == nil {
		to = from.Table
	}
	d.Table = to.Clone()
	if typesOf != nil {
		widen(d.Table, typesOf)
	}
	if from.Table != nil && from.View != nil && !fits(d.Table, from.Table) {
		if used, err := hasRows(from.View, from.Table, false); err != nil {
			return nil, err
		} else if used {
			widen(d.Table, from.Table)
		}
	}
	d.Keyed = sameKeys(d.Table, to) && (from.Table == nil || findsRows(to, from.Table))
	return d, nil
}

// Rows yields the rows in a span of [Difference.Table] that exist at one position, and at the other do not exist or
// have other values. tick is as in [Lineage.History].
func (d *Difference) Rows(from, to tables.View, s tables.Span, tick func() error) iter.Seq2[*Version, error] {
	return sequence(func(emit func(Version) error) error {
		c := &comparison{Difference: d, sides: [2]Side{{from, d.from}, {to, d.to}}, span: s, tick: tick}
		if d.from == nil || d.to == nil || d.Keyed && len(d.Table.Primary) > 0 {
			return c.unequal(func(_ int, v *Version) error { return emit(*v) })
		}
		// The ids of rows mean nothing here, so a row that is on both sides under different ids has not changed.
		var bags [2]Bag[struct{}]
		pass := func(do func(side int, v *Version, f Fingerprint) error) error {
			return c.unequal(func(side int, v *Version) error {
				f, err := c.fingerprint(v)
				if err != nil {
					return err
				}
				return do(side, v, f)
			})
		}
		if err := pass(func(side int, _ *Version, f Fingerprint) error { return bags[side].Add(f, struct{}{}) }); err != nil {
			return err
		}
		c.tick = func() error { return nil } // the same rows again
		return pass(func(side int, v *Version, f Fingerprint) error {
			if _, found := bags[1-side].Take(f); found {
				return nil
			}
			return emit(*v)
		})
	})
}

// comparison is one run of [Difference.Rows].
type comparison struct {
	*Difference
	sides [2]Side
	span  tables.Span
	tick  func() error
}

// unequal calls do for each row that the other side does not have with the same id and the same values.
func (c *comparison) unequal(do func(side int, v *Version) error) error {
	var all []*listing
	views := [2]tables.View{c.sides[0].View, c.sides[1].View}
	alike := c.from != nil && c.to != nil && SameReading(c.from, c.to)
	if alike && c.from.Number == c.to.Number && c.Switches.Take(fastpath.ChangedKeys) {
		views[0], views[1] = tables.OnlyChanged(views[0], views[1])
	}
	for i, s := range c.sides {
		if s.Table != nil { // the rows of a dropped table are still in the ledger
			all = append(all, newListing(i, views[i], Under(s.Table, c.span), false))
		}
	}
	return merge(all, func(hits []hit) error {
		if err := c.tick(); err != nil {
			return err
		}
		if len(hits) == 2 && alike && hits[0].entry.Value == hits[1].entry.Value {
			return nil
		}
		var versions [2]Version
		for _, h := range hits {
			s := c.sides[h.source]
			versions[h.source] = Version{
				Operation: [2]Operation{Removed, Added}[h.source], Seq: h.entry.Seq, Entry: h.entry, view: s.View, table: s.Table,
			}
		}
		if len(hits) == 2 {
			before, err1 := c.fingerprint(&versions[0])
			after, err2 := c.fingerprint(&versions[1])
			if err := errors.Join(err1, err2); err != nil || before == after {
				return err
			}
		}
		for _, h := range hits {
			if err := do(h.source, &versions[h.source]); err != nil {
				return err
			}
		}
		return nil
	})
}

// fingerprint identifies the values that the result shows for a row. Values of a column whose type has changed are
// compared in the type that holds both, so 1.5 equals 1.50.
func (c *comparison) fingerprint(v *Version) (Fingerprint, error) {
	if v.Erased() != nil {
		return v.erasedPrint(), nil
	}
	if err := v.read(); err != nil {
		return Fingerprint{}, err
	}
	texts := make([]*string, len(c.Table.Columns))
	for i := range c.Table.Columns {
		column := &c.Table.Columns[i]
		before := counterpart(c.from, column)
		text, _ := v.stored(v.source(column))
		switch {
		case before == nil || before.Typ.Same(c.to.Columns[i].Typ) || text == nil:
			texts[i] = text
		default:
			value, err := v.Value(column)
			if err != nil {
				return Fingerprint{}, err
			}
			*text = tables.StoredText(column.Typ, value)
			if _, ok := value.(types.Decimal); ok {
				key, _ := types.AppendKey(nil, column.Typ, value) // every number has a key, and equal numbers the same one
				*text = string(key)
			}
			texts[i] = text
		}
	}
	return FingerprintOf(texts), nil
}
