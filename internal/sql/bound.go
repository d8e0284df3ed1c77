package sql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// A bound table has the class and the subject column of its binding in its definition. Bindings are always read at the
// newest position, whatever a transaction's snapshot is.

func (db *DB) binding(t *tables.Table) (ledger.Bound, error) {
	return tables.BindingOf(db.ledger.View(), t)
}

// chooseClass gives a new table the class of its statement, its binding, the table that it copies, or else the vault.
func (d *definer) chooseClass(columns []syntax.ColumnDef, t *tables.Table) error {
	if _, err := d.applyBinding(&tables.Table{}, t); err != nil {
		return err
	}
	d.passOnClass(columns, t)
	b, err := d.session.db.binding(t)
	if lacksDefaultClass(t, b) {
		t.Class = b.Class
	}
	return cmp.Or(err, d.refuseNearMiss("", t))
}

// lacksDefaultClass reports whether a table would be in clear text, although nothing exempts it from an encrypted default class.
func lacksDefaultClass(t *tables.Table, b ledger.Bound) bool {
	return b.Encrypted && b.Scope.Kind == "" && !t.Encrypted() && !t.DeclaresClearText() && !slices.Contains(positionTables, t.Name)
}

// refuseNearMiss refuses a table in clear text whose new name would have an encrypted binding without its quotes.
func (d *definer) refuseNearMiss(oldName string, t *tables.Table) error {
	folded := strings.ToLower(t.Name)
	if t.Name == oldName || t.Name == folded || t.Encrypted() || t.DeclaresClearText() {
		return nil
	}
	meant, err := d.session.db.binding(&tables.Table{Name: folded})
	own, unread := d.session.db.binding(t)
	if err = cmp.Or(err, unread); err != nil || !meant.Encrypted || meant.Scope.Value == "" || own.Scope.Value != "" {
		return err
	}
	return deniedCopy("Leave out the quotes, or name a class with WITH (class = …).",
		"table %q would be in clear text, because it narrowly misses the encrypted binding of table %q", t.Name, folded)
}

// applyBinding gives a new or changed definition what its binding demands, and reports whether that is encryption.
// The caller must write the rows of was again if their encryption changes.
func (d *definer) applyBinding(was, t *tables.Table) (encrypts bool, err error) {
	b, err := d.session.db.binding(t)
	if err != nil {
		return false, err
	}
	if b.Scope.Kind == "" {
		b = ledger.Bound{} // the default class is only for new tables
	}
	if t.Bind(was, b); was.Name != "" && was.Name != t.Name {
		var kept ledger.Bound
		if kept, err = d.session.db.binding(was); kept.Scope.Kind == retention.OfTable && kept != b && t.Misfit(kept) != nil {
			err = hinted(sqlstate.BadTableDefinition, fmt.Sprintf("%v, but %v", kept.Binding, b.Binding), "A renamed table keeps its binding. Remove one of the two, or choose another name.")
		}
	}
	return b.Encrypted, err
}

// checkBinding refuses a definition that contradicts its binding.
func (db *DB) checkBinding(t *tables.Table) error {
	b, err := db.binding(t)
	if err != nil {
		return err
	}
	if lacksDefaultClass(t, b) {
		return deniedCopy(fmt.Sprintf("Encrypt it with ALTER TABLE … SET (class = '%s'). If clear text is intended, name a class without encryption in the same way.", b.Class),
			"the default class %q is encrypted, but table %q is not", b.Class, t.Name)
	}
	return t.Misfit(b)
}

// admitRows implements [tables.Reader.Admit].
func (s *Session) admitRows(t *tables.Table) error {
	err := s.db.checkBinding(t)
	e, is := errors.AsType[*sqlstate.Error](err)
	if !is || e.Code != sqlstate.BadTableDefinition {
		return err
	}
	newest, err := s.newestCatalog()
	if err != nil {
		return err
	}
	if now := newest.TableNumbered(t.Identity()); now != nil && s.db.checkBinding(now) != nil {
		e.Code, e.Cause = sqlstate.NotInState, errreason.With(base.ErrDenied, errreason.Binding)
		e.Advise(notice.Sprintf(`Run "%s" for the table again, which changes it to fit.`, notice.Run("graven retention bind CLASS --table TABLE")))
		return e
	}
	return tables.LedgerError(fmt.Errorf("%w: table %q was bound to a class while the transaction was open", base.ErrConflict, t.Name))
}

// exposedColumns returns the new columns of a bound table whose value in the existing rows would be stored in the
// definition, in clear text. A rewrite stores it in the rows instead.
func (d *alteration) exposedColumns(t *tables.Table) (list []*tables.Column) {
	for i, c := range t.Columns {
		if d.boundEncrypted && !t.AppendOnly && c.Missing != nil && d.was.ByNumber(c.Number) == nil && !t.InClearText(c.Number) {
			list = append(list, &t.Columns[i])
		}
	}
	return list
}

// tellClearDefaults names the private columns of an encrypted table that have a new literal text as their default.
func (s *Session) tellClearDefaults(was, t *tables.Table) {
	for _, c := range t.Columns {
		known := was != nil && slices.ContainsFunc(was.Columns, func(o tables.Column) bool { return o.Number == c.Number && o.Default == c.Default })
		if !known && strings.HasPrefix(c.Default, "'") && !t.InClearText(c.Number) {
			s.tell("NOTICE", sqlstate.New(sqlstate.Success, "the default of column %q is part of the definition of table %q, which stays in clear text", c.Name, t.Name))
		}
	}
}
