package sql

import (
	"fmt"
	"maps"
	"slices"

	"graven"
	"graven/record"
	"graven/record/retention"
	"graven/sql/internal/lineage"
	"graven/sql/internal/tables"
)

// earlierRows warns of tables in the classes of an erasure that had rows before they were encrypted as they are now.
// The vault's own report follows a row by its stored key, which a rewrite of the table can change.
func earlierRows(w *graven.View, report *retention.Report) (warnings []string, err error) {
	classes := map[string]bool{}
	for _, k := range slices.Concat(report.Shredded, report.Earlier, report.Blocked, report.Waiting) {
		classes[k.Class] = true
	}
	catalogs := func(w tables.View) (*tables.Catalog, error) { return tables.ReadCatalog(tables.NewReader(w, false)) }
	view := tables.Stored(w).In(record.SpaceSQL)
	catalog, err := catalogs(view)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(catalog.Tables)) {
		t := catalog.Tables[name]
		if !classes[t.Class] {
			continue
		}
		until, err := lineage.LastUsed(view, t, catalogs, func(was *tables.Table) bool { return was.Subject != t.Subject })
		if err != nil {
			return warnings, err
		}
		if until != 0 {
			warnings = append(warnings, fmt.Sprintf("table %q had rows before record %d gave it its data subject column; those versions stay readable in its history", name, until))
		}
	}
	return warnings, nil
}
