package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven"
	"graven/record"
	"graven/record/retention"
	"graven/sql/internal/lineage"
	"graven/sql/internal/tables"
)

// addRemainingRows adds [earlierRows] to the result of a subject's erasure. Without a data key of the subject there is no
// report, so the error names them.
func addRemainingRows(ctx context.Context, w *graven.View, subject string, report *retention.Report, result error) error {
	const most = 10
	if report == nil && !errors.Is(result, graven.ErrNotFound) {
		return result
	}
	into := cmp.Or(report, &retention.Report{})
	warnings, err := earlierRows(ctx, w, subject, into)
	if err != nil {
		warnings = append(warnings, fmt.Sprintf("earlier versions of rows may stay readable, because the search for them failed: %v", err))
	}
	into.Warnings = append(into.Warnings, warnings...)
	if report != nil || len(into.Warnings) == 0 {
		return result
	}
	if last := len(into.Warnings) - 1; last > most {
		into.Warnings = slices.Replace(into.Warnings, most, last, "and more")
	}
	return fmt.Errorf("%w; %s", result, strings.Join(into.Warnings, "; "))
}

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
	all, err := newestDefinitions(view)
	newest := maps.Clone(all)
	maps.DeleteFunc(newest, func(_ int64, t tableVersion) bool { return t.Subject == 0 })
	if err != nil || len(newest) == 0 {
		return nil, err
	}
	readable, err := newReadableRows(ctx, w, subject, covered)
	if err != nil {
		return nil, err
	}
	defer readable.addTo(report)
	copies := &copySearch{subject, tables.NewReader(view, false), all, func(t tableVersion) (*lineage.Lineage, error) {
		then, err := view.At(t.end)
		if err != nil {
			return nil, err
		}
		return lineage.Read(then, t.Table, catalogs)
	}}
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
		if err == nil {
			err = readable.searchCopies(ctx, l, copies)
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
