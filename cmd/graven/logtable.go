package main

import (
	"fmt"

	"graven"
	"graven/sql/changes"
	"graven/sql/proven"
)

// findTable returns the name that the value of --table means. It is an error if no table had that
// name at any time up to w.
func findTable(w view, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	name, found, err := changes.NewDecoder(w.Tables()).FindTable(w.Seq(), text)
	if err != nil || found {
		return name, err
	}
	return "", withHint(
		fmt.Errorf("--table: %w: the vault has never had a table named %s", graven.ErrNotFound, proven.Quote(name)),
		"Check the name and --vault. A view has no changes of its own. See the changes to all tables with: graven log --kind tx",
	)
}

// findTable resolves the filter's table, which may still be created while the log is followed.
func (f *logFollower) findTable(w view) error {
	if f.filter.table == "" {
		return nil
	}
	name, found, err := f.tables.FindTable(w.Seq(), f.filter.table)
	if err == nil && !found {
		f.out.a.talk("note: the vault has never had a table named %s; waiting for one", oneLine(proven.Quote(name)))
	}
	f.filter.table = name
	return err
}
