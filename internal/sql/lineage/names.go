package lineage

import (
	"math"
	"slices"

	"graven/internal/sql/tables"
)

// counterpart returns the column of t that a result column shows: the one with its name, or else the one with its
// number. It is nil if t has neither.
func counterpart(t *tables.Table, c *tables.Column) *tables.Column {
	if named := t.Column(c.Name); named != nil {
		return named
	}
	return t.ByNumber(c.Number)
}

// SameReading reports whether every row stored under one definition certainly has the same values in the columns of
// another. A column that only the second one has must be NULL for that.
func SameReading(was, now *tables.Table) bool {
	return !slices.ContainsFunc(now.Columns, func(c tables.Column) bool {
		o := counterpart(was, &c)
		if o == nil {
			return c.Missing != nil || slices.Contains(was.Members, c.Member)
		}
		return o.Number != c.Number || o.Member != c.Member || !sameText(o.Missing, c.Missing) || !Widens(o.Typ, c.Typ)
	})
}

func sameText(a, b *string) bool { return a == b || a != nil && b != nil && *a == *b }

// findsRows reports whether a condition on the primary key of t selects a span of the keys of another definition.
func findsRows(t, other *tables.Table) bool {
	return sameKeys(t, other) && !slices.ContainsFunc(t.Primary, func(n int) bool { return counterpart(other, t.ByNumber(n)).Number != n })
}

// A meaning says which column had a name from record since up to, but not including, record until.
type meaning struct {
	column       int
	since, until uint64
}

// traceNames finds the names that several columns have had, and the eras in which stored rows may read differently.
func (l *Lineage) traceNames() {
	all := map[string][]meaning{}
	l.reused = map[string][]meaning{}
	note := func(t *tables.Table, since, until uint64) (reassigned bool) {
		for _, c := range t.Columns {
			list := all[c.Name]
			if last := len(list) - 1; last >= 0 && list[last].column == c.Number && list[last].until == since {
				list[last].until = until
				continue
			}
			all[c.Name] = append(list, meaning{c.Number, since, until})
			if slices.ContainsFunc(list, func(m meaning) bool { return m.column != c.Number }) {
				l.reused[c.Name], reassigned = all[c.Name], true
			}
		}
		return reassigned
	}
	for i := range l.eras {
		e, until := &l.eras[i], uint64(math.MaxUint64)
		if i+1 < len(l.eras) {
			until = l.eras[i+1].since
		}
		e.reassigns = note(e.table, e.since, until)
		e.rereads = e.reassigns || i > 0 && !SameReading(l.eras[i-1].table, e.table)
	}
	note(l.Table, math.MaxUint64, math.MaxUint64) // it may have changes that are not committed
}

// source returns the number of the column whose value a version shows for c, or 0 for NULL. That is the first column
// that had c's name while the version was current, or else c itself. It must have existed when the version began.
func (l *Lineage) source(v *Version, c *tables.Column) int {
	number := c.Number
	for _, m := range l.reused[c.Name] {
		if m.until > v.began && (v.Until == 0 || m.since < v.Until) {
			number = m.column
			break
		}
	}
	if v.first != v.table && v.first.ByNumber(number) == nil {
		return 0
	}
	return number
}

// differs reports whether a row has other values than its current version, in some column or under some name. An
// erased row cannot be compared: then erased is set.
func (l *Lineage) differs(current, now *Version) (differs, erased bool, err error) {
	for _, v := range []*Version{current, now} {
		if v.Erased() != nil {
			return false, true, nil
		}
		if err := v.read(); err != nil {
			return false, false, err
		}
	}
	return slices.ContainsFunc(now.table.Columns, func(c tables.Column) bool {
		text, _ := now.stored(c.Number)
		byName, _ := current.stored(l.source(current, &c))
		byNumber, _ := current.stored(c.Number)
		return !sameText(text, byName) || !sameText(text, byNumber)
	}), false, nil
}
