package tables

import (
	"fmt"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
)

// Bindings is a view that knows the bindings of tables, as [ledger.View] does.
type Bindings interface {
	TableBinding(name string, numbers ...int64) (ledger.Bound, error)
}

// Numbers returns all that the table has had, the oldest first.
func (t *Table) Numbers() []int64 { return append(slices.Clone(t.Earlier), t.Number) }

// BindingOf returns the binding of a table. It has no scope if there is none, or the view does not know.
func BindingOf(w View, t *Table) (ledger.Bound, error) {
	known, is := w.(Bindings)
	if !is || t.Temporary() {
		return ledger.Bound{}, nil
	}
	b, err := known.TableBinding(t.Name)
	if err == nil && b.Scope.Kind != retention.OfTable { // it may keep that of an earlier name
		b, err = known.TableBinding(t.Name, t.Numbers()...)
	}
	return b, LedgerError(err)
}

// Bind gives t the class and the subject column of a binding. It leaves what a statement has changed since was.
func (t *Table) Bind(was *Table, b ledger.Bound) {
	if b.Encrypted && t.Class == was.Class {
		t.SetClass(b.Class)
	}
	if c := t.Column(b.SubjectColumn); c != nil && t.Subject == was.Subject && t.Subject != c.Number {
		t.Subject, c.NotNull = c.Number, true
	}
}

// Misfit returns an error if the table's rows would not be stored as a binding demands. The vault refuses them too, but
// only after large ones have reached its disk.
func (t *Table) Misfit(b ledger.Bound) error {
	var has string
	var hint notice.Notice
	switch subject := t.ByNumber(t.Subject); {
	case b.Scope.Kind == "":
		return nil
	case b.Encrypted && !t.Encrypted():
		has, hint = "is not encrypted", notice.Sprintf("Run ALTER TABLE … SET (class = '%s') first.", b.Class)
	case t.Encrypted() && t.Class != b.Class:
		has, hint = fmt.Sprintf("would have the class %q", t.Class), notice.Sprintf(`Name no class, or change the binding with "%s".`, notice.Run("graven retention bind CLASS --table TABLE"))
	case b.SubjectColumn != "" && t.Column(b.SubjectColumn) == nil:
		has, hint = "would have no such column", notice.Of("Add that column, or bind the table again with the right --subject-column. To rename it, first bind the table with --require-subject in place of --subject-column.")
	case b.SubjectColumn != "" && subject != nil && subject.Name != b.SubjectColumn:
		has, hint = fmt.Sprintf("would have its data subject in column %q", subject.Name), notice.Sprintf(`Name no data_subject, or change the binding with "%s".`, notice.Run("graven retention bind CLASS --table TABLE"))
	case b.NeedsSubject() && subject == nil:
		has, hint = "would have no data subject column", notice.Sprintf(`Set the option data_subject, or bind the table with "%s".`, notice.Run("graven retention bind CLASS --table TABLE [--subject-column COLUMN]"))
	default:
		return nil
	}
	e := sqlstate.New(sqlstate.BadTableDefinition, "%v, but table %q %s", b.Binding, t.Name, has)
	e.Table = t.Name
	e.Advise(hint)
	return e
}

// Fills notes that the transaction defines a table or puts rows into it, unless [Reader.Admit] refuses that.
func (r *Reader) Fills(t *Table) error {
	if r.Filled[t.Number] == t || t.Temporary() {
		return nil
	}
	if r.Admit != nil {
		if err := r.Admit(t); err != nil {
			return err
		}
	}
	if r.Filled == nil {
		r.Filled = map[int64]*Table{}
	}
	r.Filled[t.Number] = t
	return nil
}

// Readmit asks [Reader.Admit] again. Call it before rows leave the memory, because a binding may have come since.
func (r *Reader) Readmit() error {
	if r.Admit == nil {
		return nil
	}
	for _, t := range r.Filled {
		if err := r.Admit(t); err != nil {
			return err
		}
	}
	return nil
}
