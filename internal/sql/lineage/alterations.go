package lineage

import (
	"fmt"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
)

// An Alteration is a record that changed the columns of a table that had rows, or gave it a name that was used before.
// The fixed columns of a result cannot show that.
type Alteration struct {
	Seq  uint64
	What string // such as: dropped column "note"
}

// alterations returns those that began any era but the first, the oldest first.
func alterations(eras []era) (list []Alteration, err error) {
	used := false // a history keeps the rows of before a TRUNCATE
	for i := 1; i < len(eras); i++ {
		was, now := eras[i-1], eras[i]
		what := describe(was.table, now.table)
		if now.unnumbered {
			what = append(what, "and so gave the existing rows a default; those versions repeat the previous version number, so order by graven_seq")
		}
		if name := now.table.Name; name != was.table.Name {
			key := tables.DocKey(tables.TablePrefix, name)
			for _, err := range was.end.List(ledger.Query{From: key, To: tables.After(key), Deleted: true}) {
				if err != nil {
					return nil, tables.LedgerError(err)
				}
				what = append(what, fmt.Sprintf("renamed the table from %q to %q, a name that was used before", was.table.Name, name))
			}
		}
		if !used && (what != nil || now.table.Number != was.table.Number) {
			if used, err = hasRows(was.end, was.table, true); err != nil {
				return nil, err
			}
		}
		if used && what != nil {
			list = append(list, Alteration{now.since, strings.Join(what, ", ")})
		}
	}
	return list, nil
}

func describe(was, now *tables.Table) (parts []string) {
	add := func(format string, args ...any) { parts = append(parts, fmt.Sprintf(format, args...)) }
	for _, o := range was.Columns {
		c := now.ByNumber(o.Number)
		if c == nil {
			add("dropped column %q", o.Name)
			continue
		}
		if c.Name != o.Name {
			add("renamed column %q to %q", o.Name, c.Name)
		}
		if !c.Typ.Same(o.Typ) {
			add("changed the type of column %q from %s to %s", c.Name, o.Typ, c.Typ)
		}
	}
	for _, c := range now.Columns {
		if was.ByNumber(c.Number) == nil {
			add("added column %q", c.Name)
		}
	}
	return parts
}

// Alterations returns those of the table, the oldest first.
func (l *Lineage) Alterations() ([]Alteration, error) { return alterations(l.eras) }

// Alterations returns those between two positions, the oldest first, unless they cancel each other out.
func (d *Difference) Alterations(from, to tables.View) ([]Alteration, error) {
	if d.from == nil || d.to == nil || describe(d.from, d.to) == nil {
		return nil, nil
	}
	if from.Seq() > to.Seq() {
		from, to = to, from
	}
	eras, err := readEras(to, d.to.Identity(), d.catalogs)
	if err != nil {
		return nil, err
	}
	return alterations(eras[eraAt(eras, from.Seq()):])
}
