package data

import (
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/sql/changes"
	"graven/internal/sql/proven"
)

// findTable returns the name that the value of --table means. It is an error if no table had that
// name at any time up to w.
func findTable(w target.View, text string) (string, error) {
	if text == "" {
		return "", nil
	}
	name, found, err := changes.NewDecoder(w.Tables()).FindTable(w.Seq(), text)
	if err != nil || found {
		return name, err
	}
	return "", cli.WithHint(
		fmt.Errorf("--table: %w: the vault has never had a table named %s", base.ErrNotFound, proven.Quote(name)),
		"Check the name and --vault. A view has no changes of its own. See the changes to all tables with: ", notice.Run("graven log --kind tx"),
	)
}

// findTable resolves the filter's table, which may still be created while the log is followed.
func (f *logFollower) findTable(w target.View) error {
	if f.filter.table == "" {
		return nil
	}
	name, found, err := f.tables.FindTable(w.Seq(), f.filter.table)
	if err == nil && !found {
		f.out.App.Talk("note: the vault has never had a table named %s; waiting for one", cli.OneLine(proven.Quote(name)))
	}
	f.filter.table = name
	return err
}
