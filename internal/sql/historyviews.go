package sql

import (
	"strings"

	"graven/internal/sql/lineage"
	"graven/internal/sql/pgcatalog"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// listHistory is the setting that shows the schema graven and its views in the catalogues.
const listHistory = "graven.list_history"

// dumping reports whether the client is pg_dump. PGAPPNAME can change its name, but not what it sets.
func (s *Session) dumping() bool {
	return s.settings["application_name"] == "pg_dump" || s.settings["search_path"] == "" && s.settings["synchronize_seqscans"] == "off"
}

func (s *Session) listsHistory() bool { return s.settings[listHistory] == "on" && !s.dumping() }

func (h catalogSession) ListsHistories() bool { return h.session.listsHistory() }

// ListsHistory leaves out a table that the user may not select from, or whose history's name would find another
// relation in the search path.
func (h catalogSession) ListsHistory(t *tables.Table) bool {
	if c := h.catalog; h.session.listsHistory() && !t.Temporary() && h.session.mayTable(c, t, ActionSelect) == nil {
		found := c.Find(h.session.path(), "", t.Name, func(name string) bool {
			return c.Tables.Get(name) != nil || c.Views.Get(name) != nil || c.Sequences.Get(name) != nil
		})
		return found == "" || found == t.Name
	}
	return false
}

func (h catalogSession) HistoryColumns(t *tables.Table) (columns []tables.Column) {
	for _, c := range t.Columns {
		columns = append(columns, tables.Column{Name: c.Name, Typ: c.Typ})
	}
	for _, c := range historyColumns {
		for t.Column(c.Name) != nil {
			c.Name = "graven_" + c.Name
		}
		columns = append(columns, tables.Column{Name: c.Name, Typ: c.Type})
	}
	return columns
}

// widened returns a table with the types that hold all versions of its rows. slot is the position.
func (s *Session) widened(t *tables.Table, slot int) (*tables.Table, error) {
	l, err := lineage.Read(s.readers[slot].View, t, s.catalogAt)
	if err != nil {
		return nil, err
	}
	return l.Table, s.ctx.Err()
}

// historyOID returns the identifier of the history that a name after FROM would mean.
func (s *Session) historyOID(c *tables.Catalog, n syntax.Name) (oid int64, found bool) {
	name, past := s.readName(c, n, "_history")
	if !past {
		return 0, false
	}
	return pgcatalog.HistoryOID(c.Tables.Get(strings.TrimSuffix(name, "_history"))), true
}

// namesHistory reports whether DROP VIEW names a history. Tools may omit the schema, or have dropped the table already.
func (d *definer) namesHistory(n syntax.Name) bool {
	if n.Schema != "" {
		return n.Schema == pgcatalog.HistorySchema && strings.HasSuffix(n.Name, "_history")
	}
	table, is := strings.CutSuffix(n.Name, "_history")
	return is && d.catalog.Tables.Get(table) != nil && d.session.relationName(d.catalog, n) == ""
}

// historiesStay is the warning for a DROP of the schema graven or one of its views.
func historiesStay(kind string, n syntax.Name) *sqlstate.Error {
	e := sqlstate.New(sqlstate.Warning, "histories cannot be dropped, skipping %s %s", kind, n)
	e.Hint = "To hide the schema graven from a tool, connect with options='-c " + listHistory + "=off'."
	return e
}
