package sql

import (
	"cmp"
	"fmt"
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

// requireReason is the table option that forbids every change without a reason.
const requireReason = "require_reason"

// setOptions applies WITH (…) of CREATE TABLE, or SET (…) of ALTER TABLE.
func (d *definer) setOptions(t *tables.Table, options []syntax.Option) (err error) {
	var storage []syntax.Option
	for i, o := range options {
		if o.Name != appendOnly && o.Name != requireReason && o.Name != "oids" && !isEncryptionOption(o) {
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
		case on == false:
			if err := keepsMark(t, o.Name); err != nil {
				return err
			}
		case t.Temporary():
			return sqlstate.New(sqlstate.InvalidParameter, "a temporary table cannot have the option %s, because it is not in the ledger", o.Name)
		case o.Name == requireReason:
			t.RequireReason = true
		default:
			t.AppendOnly = true // the vault enforces the mark from this transaction on
		}
	}
	t.Options, err = tables.SetOptions(t.Options, "table", storage)
	return err
}

// resetOptions applies RESET (…) of ALTER TABLE.
func resetOptions(t *tables.Table, options []syntax.Option) error {
	for _, o := range options {
		if err := cmp.Or(keepsMark(t, o.Name), resetEncryption(t, o)); err != nil {
			return err
		}
	}
	t.Options = tables.ResetOptions(t.Options, options)
	return nil
}

// keepsMark refuses to switch off an option that the vault enforces.
func keepsMark(t *tables.Table, option string) error {
	switch {
	case option == appendOnly:
		return onlyGrows(t, "switch off append_only for")
	case option == requireReason && t.RequireReason:
		return hinted(sqlstate.InsufficientPrivilege, fmt.Sprintf("cannot switch off require_reason for table %q", t.Name), "The rule lasts as long as the table.")
	}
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
