package sql

import (
	"slices"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// refuseLostOptions refuses CREATE TABLE IF NOT EXISTS if the existing table lacks a protection that the statement asks for.
// t is nil for any other relation.
func refuseLostOptions(t *tables.Table, options []syntax.Option) error {
	for _, o := range options {
		lacks := false
		switch {
		case t == nil:
		case o.Name == classOption:
			lacks = t.Class != o.Value && !slices.Contains(t.Options, classOption+"="+o.Value)
		case o.Name == subjectOption:
			columns, _ := optionColumns(t, o) // an unknown column is not the subject's
			lacks = !slices.Equal(columns, []int{t.Subject})
		case o.Name == appendOnly, o.Name == requireReason:
			on, _ := types.Parse(types.Of(types.Bool), o.Value) // another value asks for nothing
			lacks = on == true && !slices.Contains(t.Marks(), o.Name)
		}
		if lacks {
			e := sqlstate.New(sqlstate.NotInState, "table %q exists, but not with the option %s that this statement gives it", t.Name, o.Name)
			e.Hint = "Set it with ALTER TABLE … SET (…)."
			return e
		}
	}
	return nil
}
