package pgcatalog

import (
	"graven/internal/sql/builtin"
	"graven/internal/sql/tables"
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
	for _, t := range listedAs(c, historyParts, c.Tables) {
		if c.ListsHistory(t) {
			list = append(list, historyRelation(t))
		}
	}
	return list
}

func (c *Catalog) hasHistories() bool {
	if !c.ListsHistories() {
		return false
	}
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

// describesColumns reports whether the table has rows for the columns of histories. Their types depend on all earlier
// definitions, which takes reads of the ledger. So [Table.Rows] leaves them to [Table.RowsOf].
func (t *Table) describesColumns() bool {
	return t.Name == "pg_attribute" || t.Name == "columns" || t.Name == "column_udt_usage"
}

// historyRows returns the rows for the columns of one history.
func (t *Table) historyRows(c *Catalog, of *tables.Table, widen Widen) ([][]any, error) {
	of, err := widen(of)
	if err != nil {
		return nil, err
	}
	list := []relation{historyRelation(of)}
	if t.Name == "pg_attribute" {
		return t.padded(c.attributesOf(list)), nil
	}
	return arrange(t, c.columnFactsOf(list)), nil
}

// Widen returns a table with the types that hold all versions of its rows.
type Widen func(*tables.Table) (*tables.Table, error)
