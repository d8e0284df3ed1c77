package sql

import (
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// appendOnly is the table option that forbids every change of stored rows.
const appendOnly = "append_only"

// setOptions applies WITH (…) of CREATE TABLE, or SET (…) of ALTER TABLE.
func (d *definer) setOptions(t *tables.Table, options []syntax.Option) (err error) {
	var storage []syntax.Option
	for i, o := range options {
		if o.Name != appendOnly && o.Name != "oids" && !isEncryptionOption(o) {
			storage = append(storage, o)
			continue
		}
		if slices.ContainsFunc(options[:i], func(earlier syntax.Option) bool { return earlier.Name == o.Name }) {
			return sqlstate.New(sqlstate.InvalidParameter, "parameter %q specified more than once", o.Name)
		}
		if isEncryptionOption(o) {
			if err := d.setEncryption(t, o); err != nil {
				return err
			}
			continue
		}
		on, err := types.Parse(types.Of(types.Bool), o.Value)
		switch {
		case err != nil:
			return sqlstate.New(sqlstate.InvalidParameter, "invalid value for boolean option %q: %.100s", o.Name, o.Value)
		case o.Name == "oids" && on == true:
			return sqlstate.New(sqlstate.FeatureNotSupported, "tables declared WITH OIDS are not supported")
		case o.Name == "oids" || on == t.AppendOnly:
		case t.AppendOnly:
			return onlyGrows(t, "switch off append_only for")
		case t.Temporary():
			return sqlstate.New(sqlstate.InvalidParameter, "a temporary table cannot be append-only, because it is not in the ledger")
		default:
			t.AppendOnly = true // the vault enforces the mark from this transaction on
		}
	}
	t.Options, err = tables.SetOptions(t.Options, "table", storage)
	return err
}

// resetOptions applies RESET (…) of ALTER TABLE.
func resetOptions(t *tables.Table, options []syntax.Option) error {
	if slices.ContainsFunc(options, func(o syntax.Option) bool { return o.Name == appendOnly }) && t.AppendOnly {
		return onlyGrows(t, "switch off append_only for")
	}
	for _, o := range options {
		if err := resetEncryption(t, o); err != nil {
			return err
		}
	}
	t.Options = tables.ResetOptions(t.Options, options)
	return nil
}

// onlyGrows refuses an action on an append-only table. It returns nil for any other table.
func onlyGrows(t *tables.Table, action string) error {
	if !t.AppendOnly {
		return nil
	}
	e := sqlstate.New(sqlstate.InsufficientPrivilege, "cannot %s table %q, because it is append-only", action, t.Name)
	e.Cause = errreason.With(base.ErrDenied, errreason.AppendOnly)
	e.Table, e.Hint = t.Name, "No statement can change or remove its rows."
	if strings.HasPrefix(action, "update") || strings.Contains(action, "delete") {
		e.Hint += " Insert a row that corrects the earlier one."
	}
	return e
}
