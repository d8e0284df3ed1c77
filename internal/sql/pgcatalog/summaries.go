package pgcatalog

import "graven/internal/sql/tables"

// This file has the views of pg_catalog that list objects by name.

func tableSummaries(c *Catalog) (rows [][]any) {
	for _, t := range listed(c, c.Tables) {
		rows = append(rows, []any{c.schemaName(t.Name), c.Local(t.Name), c.Owner(), nil, len(t.AllIndexes()) > 0, false, c.isLinked(t), false})
	}
	return rows
}

func viewSummaries(c *Catalog) (rows [][]any) {
	for _, v := range listed(c, c.Views) {
		rows = append(rows, []any{c.schemaName(v.Name), c.Local(v.Name), c.Owner(), c.ViewDef(tables.OID(v.Number))})
	}
	for _, r := range c.histories() {
		rows = append(rows, []any{HistorySchema, r.name, c.Owner(), historyDef(r)})
	}
	return rows
}

func indexSummaries(c *Catalog) (rows [][]any) {
	for _, t := range listed(c, c.Tables) {
		for _, x := range t.AllIndexes() {
			rows = append(rows, []any{c.schemaName(t.Name), c.Local(t.Name), x.Name, nil, c.indexDef(t, &x, false)})
		}
	}
	return rows
}

func sequenceRows(c *Catalog) (rows [][]any) {
	for _, q := range listed(c, c.Sequences) {
		rows = append(rows, []any{tables.OID(q.Number), int64(q.Typ().OID()), q.Start, q.Increment, q.Max, q.Min, int64(1), false})
	}
	return rows
}

// tableStatistics lists the tables. Graven keeps no statistics, so every counter is NULL.
func tableStatistics(c *Catalog) (rows [][]any) {
	for _, t := range listed(c, c.Tables) {
		rows = append(rows, []any{TableOID(t), c.schemaName(t.Name), c.Local(t.Name)})
	}
	return rows
}

// tableCounts is tableStatistics with n_live_tup.
func tableCounts(c *Catalog) [][]any {
	rows := tableStatistics(c)
	for i, t := range listed(c, c.Tables) {
		const unknown = 8 // from seq_scan to n_tup_hot_upd
		rows[i] = append(append(rows[i], make([]any, unknown)...), c.RowCount(t))
	}
	return rows
}

// indexStatistics is tableStatistics for indexes.
func indexStatistics(c *Catalog) (rows [][]any) {
	for _, t := range listed(c, c.Tables) {
		for _, x := range t.AllIndexes() {
			rows = append(rows, []any{TableOID(t), indexOID(t, x.Number), c.schemaName(t.Name), c.Local(t.Name), x.Name})
		}
	}
	return rows
}
