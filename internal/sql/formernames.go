package sql

// An append-only table can be renamed, and another one can take its name, as in a yearly rotation. That hides protected
// rows from queries by the name, so both the writer and the readers of the past are told.

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// formerHolder returns the last append-only table of c that had a name before the table with an identity, or nil. taken is
// the record that gave the name to that table. With pending, that record is not committed yet.
func (s *Session) formerHolder(c *tables.Catalog, name string, identity int64, pending bool) (_ *tables.Table, taken uint64, _ error) {
	other := func(t *tables.Table) bool { return t != nil && t.AppendOnly && t.Identity() != identity }
	if !c.HasAppendOnly(identity) { // such a table cannot be dropped
		return nil, 0, nil
	}
	w := s.db.view().In(record.SpaceSQL)
	for v, err := range w.History(tables.DocKey(tables.TablePrefix, name)) {
		if errors.Is(err, base.ErrNotFound) || err == nil && !v.Live {
			continue
		}
		var text []byte
		if err == nil {
			text, err = w.Bytes(v)
		}
		if err != nil {
			return nil, 0, tables.LedgerError(err)
		}
		was, err := tables.ReadTable(text)
		if err != nil {
			return nil, 0, err
		}
		if was.Identity() == identity {
			taken = v.Seq
		} else if now := c.TableNumbered(was.Identity()); other(now) && (pending || taken > 0) {
			return now, taken, nil
		}
	}
	return nil, 0, nil
}

// warnOfFormerHolder is called when a relation gets a name. identity is 0 for a view or a new table.
func (d *definer) warnOfFormerHolder(name string, identity int64) error {
	former, _, err := d.session.formerHolder(d.catalog, name, identity, true)
	if former != nil {
		d.session.warn(sqlstate.Warning, fmt.Sprintf("the append-only table %q had the name %q before; its rows and its history stay with %[1]q", former.Name, name))
	}
	return err
}

// withTakeover adds to the alterations of t the record that gave it the name of an append-only table.
func (s *Session) withTakeover(t *tables.Table, list []lineage.Alteration) ([]lineage.Alteration, error) {
	c, err := s.newestCatalog()
	if err != nil {
		return nil, err
	}
	former, taken, err := s.formerHolder(c, t.Name, t.Identity(), false)
	if former == nil {
		return list, err
	}
	what := fmt.Sprintf("gave it a name that another table had, which is now the append-only table %q", former.Name)
	if i := slices.IndexFunc(list, func(a lineage.Alteration) bool { return a.Seq == taken }); i >= 0 {
		list[i].What += ", " + what
		return list, nil
	}
	return append(list, lineage.Alteration{Seq: taken, What: what}), nil
}

// whyTwoTables explains why a name means different tables at two positions. later is the one at the later position.
func (s *Session) whyTwoTables(later *tables.Table) string {
	a := altered{notices: map[uint64]*sqlstate.Error{}}
	if list, _ := s.withTakeover(later, nil); list != nil && a.note(s.db.view(), later.Name, list[0]) == nil {
		for _, notice := range a.notices {
			return notice.Message
		}
	}
	return "the first was dropped or renamed"
}
