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
	newest, err := newestDefinitions(view)
	if err != nil {
		return nil, err
	}
	for _, identity := range slices.Sorted(maps.Keys(newest)) {
		t := newest[identity]
		if !classes[t.Class] {
			continue
		}
		then, err := view.At(t.seq)
		if err != nil {
			return warnings, err
		}
		until, err := lineage.LastUsed(then, t.Table, catalogs, func(was *tables.Table) bool { return was.Subject != t.Subject })
		if err != nil {
			return warnings, err
		}
		if until != 0 {
			warnings = append(warnings, fmt.Sprintf("table %q had rows before record %d gave it its data subject column; those versions stay readable in its history", t.Name, until))
		}
	}
	return warnings, nil
}

// tableVersion is a definition with the record that wrote it.
type tableVersion struct {
	*tables.Table
	seq uint64
}

// newestDefinitions returns the last definition of every table by its identity, dropped tables included.
func newestDefinitions(w tables.View) (map[int64]tableVersion, error) {
	newest := map[int64]tableVersion{}
	for name, err := range w.List(graven.Query{Prefix: []byte(tables.TablePrefix), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		for e, err := range w.History(name.Key) {
			if err != nil {
				return nil, err
			}
			if !e.Live {
				continue
			}
			text, err := w.Bytes(e)
			if err != nil {
				return nil, err
			}
			t, err := tables.ReadTable(text)
			if err != nil {
				return nil, err
			}
			if e.Seq > newest[t.Identity()].seq {
				newest[t.Identity()] = tableVersion{t, e.Seq}
			}
		}
	}
	return newest, nil
}
