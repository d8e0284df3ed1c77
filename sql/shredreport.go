package sql

import (
	"context"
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
// It also adds the subject's [readableRows] to the report.
func earlierRows(ctx context.Context, w *graven.View, subject string, report *retention.Report) (warnings []string, err error) {
	classes := map[string]bool{}
	covered := slices.Concat(report.Shredded, report.Earlier, report.Blocked, report.Waiting)
	for _, k := range covered {
		classes[k.Class] = true
	}
	catalogs := (&Session{db: &DB{catalogs: map[uint64]*tables.Catalog{}}}).catalogAt // all tables ask for the same ones
	view := tables.Stored(w).In(record.SpaceSQL)
	newest, err := newestDefinitions(view)
	maps.DeleteFunc(newest, func(_ int64, t tableVersion) bool { return t.Subject == 0 })
	if err != nil || len(newest) == 0 {
		return nil, err
	}
	readable, err := newReadableRows(ctx, w, subject, covered)
	if err != nil {
		return nil, err
	}
	defer readable.addTo(report)
	for _, identity := range slices.Sorted(maps.Keys(newest)) {
		t := newest[identity]
		then, err := view.At(t.end)
		if err != nil {
			return warnings, err
		}
		l, err := lineage.Read(then, t.Table, catalogs)
		if err == nil {
			err = readable.search(ctx, l)
		}
		if err != nil {
			return warnings, err
		}
		if !classes[t.Class] {
			continue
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

// tableVersion is a definition with the record that wrote it, and the last one at which it was in force.
type tableVersion struct {
	*tables.Table
	seq, end uint64
}

// newestDefinitions returns the last definition of every table by its identity, dropped tables included.
func newestDefinitions(w tables.View) (map[int64]tableVersion, error) {
	newest := map[int64]tableVersion{}
	for name, err := range w.List(graven.Query{Prefix: []byte(tables.TablePrefix), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		next := w.Seq() + 1
		for e, err := range w.History(name.Key) {
			if err != nil {
				return nil, err
			}
			end := next - 1
			if next = e.Seq; !e.Live {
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
				newest[t.Identity()] = tableVersion{t, e.Seq, end}
			}
		}
	}
	return newest, nil
}
