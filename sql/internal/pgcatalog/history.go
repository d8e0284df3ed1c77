package pgcatalog

import (
	"strings"

	"graven/sql/internal/builtin"
	"graven/sql/internal/tables"
)

// HistorySchema has the history of each table. Histories are shown as views, which tools that empty or drop all
// tables pass over.
const HistorySchema = "graven"

// HistoryOID returns the object identifier of a table's history.
func HistoryOID(t *tables.Table) int64 { return TableOID(t) + 1023 }

func historyRelation(t *tables.Table) relation {
	return relation{oid: HistoryOID(t), name: t.Name + "_history", kind: "v", history: t}
}

func (c *Catalog) histories() (list []relation) {
	for _, t := range c.Tables.Values() {
		if c.ListsHistory(t) {
			list = append(list, historyRelation(t))
		}
	}
	return list
}

func (c *Catalog) hasHistories() bool {
	for _, t := range c.Tables.All() {
		if c.ListsHistory(t) {
			return true
		}
	}
	return false
}

// historyDef returns a query with the rows of a history.
func historyDef(r relation) string {
	return "SELECT * FROM " + HistorySchema + "." + builtin.QuoteName(r.name) + ";"
}

// DescribesColumns reports whether the table has rows for the columns of histories. Their types depend on all earlier
// definitions, which takes reads of the ledger. So [Table.Rows] leaves them to [Table.HistoryRows].
func (t *Table) DescribesColumns() bool {
	return t.Name == "pg_attribute" || t.Name == "columns" || t.Name == "column_udt_usage"
}

// HistoryRows returns the rows for the columns of one history. of has the types that hold all versions.
func (t *Table) HistoryRows(c *Catalog, of *tables.Table) [][]any {
	list := []relation{historyRelation(of)}
	if t.Name == "pg_attribute" {
		return t.padded(c.attributesOf(list))
	}
	return arrange(t, c.columnFactsOf(list))
}

// HistoriesWith returns the tables whose [Table.HistoryRows] can have a value in a column, and whether it had to
// return all of them.
func (c *Catalog) HistoriesWith(column string, value any) (list []*tables.Table, all bool) {
	var t *tables.Table
	name, _ := value.(string)
	oid, _ := value.(int64)
	switch {
	case column == "attrelid":
		if oid != ownerOf(oid) {
			r, _ := c.relation(oid)
			t = r.history
		}
	case column == "table_name":
		if name, is := strings.CutSuffix(name, "_history"); is {
			t = c.Tables.Get(name)
		}
	case column != "table_schema" || name == HistorySchema:
		for _, r := range c.histories() {
			list = append(list, r.history)
		}
		return list, true
	}
	if t == nil || !c.ListsHistory(t) {
		return nil, false
	}
	return []*tables.Table{t}, false
}
