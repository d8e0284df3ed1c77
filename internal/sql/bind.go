package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/util/typo"
)

// Bind is [disposal.Retention.Bind] for a vault that may have tables. It reads the names of the table and the column as
// [TableName] does. Existing tables get the class and the subject column in one transaction, which writes their rows
// again. If one of them cannot be changed, nothing is, and the error matches [base.ErrDenied].
//
// It returns the record of the binding, and warnings about what stays unprotected. After a crash, call it again.
func Bind(ctx context.Context, v *vault.Vault, b retention.Binding, by retention.Change) (seq uint64, warnings []string, err error) {
	f, err := newFitting(v, by)
	if err == nil && b.Scope.Kind == retention.OfTable {
		err = f.resolve(&b)
	}
	if err != nil {
		return 0, nil, err
	}
	return f.bind(ctx, b)
}

// bind is [Bind] with the names of the catalogue.
func (f *fitting) bind(ctx context.Context, b retention.Binding) (seq uint64, warnings []string, err error) {
	v, by := f.Vault, f.by
	names, err := retentionadmin.New(v.Vault).Misfits(b, by)
	if err != nil {
		return 0, nil, err
	}
	overview, err := retentionadmin.New(v.Vault).Overview(ctx)
	if err != nil {
		return 0, nil, err
	}
	bound, rebinds := ledger.Bound{Binding: b}, false
	var class retention.Class
	if i := slices.IndexFunc(overview.Classes, func(c retention.Class) bool { return c.Name == b.Class }); i >= 0 {
		class = overview.Classes[i]
	}
	bound.Encrypted = class.Encrypt
	for _, t := range f.catalog.Tables.Values() {
		if slices.Contains(names, t.Name) {
			present, err := tables.BindingOf(f.view, t)
			if err = cmp.Or(err, keepsIngest(t, class), f.plan(ctx, t, bound)); err != nil {
				return 0, nil, err
			}
			rebinds = rebinds || present.Scope.Kind != ""
		}
	}
	if retain.IsRehearsal(ctx) {
		return 0, nil, nil
	}
	if rebinds {
		// The present binding may forbid the change. A crash between the steps leaves tables that take no rows.
		if seq, err = retentionadmin.New(v.Vault).Rebind(ctx, b, by); err == nil {
			err = f.alter(ctx)
		}
	} else if err = f.alter(ctx); err == nil {
		seq, err = retentionadmin.New(v.Vault).Bind(ctx, b, by)
	}
	return seq, f.warnings, err
}

// SetClass is [disposal.Retention.SetClass] for a vault that may have bound tables. If their class becomes encrypted, it
// changes them as [Bind] does, with the same warnings and errors.
func SetClass(ctx context.Context, v *vault.Vault, c retention.Class, by retention.Change) (seq uint64, warnings []string, err error) {
	overview := &retention.Overview{}
	if c.Encrypt && !c.Closed { // no other rules change a table
		overview, err = retentionadmin.New(v).Overview(ctx)
	}
	if err != nil || !slices.ContainsFunc(overview.Bindings, func(b retention.Binding) bool { return b.Class == c.Name }) {
		seq, err = retentionadmin.New(v).SetClass(ctx, c, by)
		return seq, nil, err
	}
	f, err := newFitting(v, by)
	if err != nil {
		return 0, nil, err
	}
	for _, t := range f.catalog.Tables.Values() {
		b, err := tables.BindingOf(f.view, t)
		if b.Encrypted = true; b.Class == c.Name && b.Scope.Kind != "" && !t.Encrypted() {
			err = f.plan(ctx, t, b)
		}
		if b.Class == c.Name || t.Class == c.Name {
			err = cmp.Or(err, keepsIngest(t, c))
		}
		if err != nil {
			return 0, nil, err
		}
	}
	if seq, err = retentionadmin.New(v).SetClass(ctx, c, by); err == nil {
		err = f.alter(ctx)
	}
	return seq, f.warnings, err
}

// keepsIngest refuses a class under which the state of an ingest would expire.
func keepsIngest(t *tables.Table, c retention.Class) error {
	state := slices.DeleteFunc(slices.Clone(positionTables), func(name string) bool { return name == "graven_loads" })
	if !slices.Contains(state, t.Name) || !c.Encrypt || c.Lifetime().IsZero() || c.Keep.Unlimited {
		return nil
	}
	return refusedFitting(fmt.Sprintf("table %q cannot expire with class %q", t.Name, c.Name), hinted(sqlstate.NotInState, "the ingest could not resume without it",
		"First bind each of "+strings.Join(state, ", ")+" to a class with --keep unlimited."))
}

// Bind takes the names literally, because a client compares the stored binding with its request.
func (r tableRetention) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	f, err := newFitting(r.Vault(), by)
	if err != nil {
		return 0, err
	}
	seq, _, err := f.bind(ctx, b)
	return seq, err
}

func (r tableRetention) SetClass(ctx context.Context, c retention.Class, by retention.Change) (uint64, error) {
	seq, _, err := SetClass(ctx, r.Vault(), c, by)
	return seq, err
}

// TableName returns the name by which bindings and holds know a table that is written as in SQL, such as Orders,
// public.orders or sales."Orders". The table need not exist. The text is taken literally if only that names a table of
// w, which may be nil. The error for a malformed name, or for that of a view, matches [base.ErrInvalid].
func TableName(w View, text string) (string, error) {
	if w == nil {
		return tableName(&tables.Catalog{}, text)
	}
	c, err := tables.ReadCatalog(tables.NewReader(w, false))
	if err != nil {
		return "", err
	}
	return tableName(c, text)
}

// CheckTable refuses the name in a scope if no table has it, but [TableName] reads it as the name of one, or of a view.
// A rule about it would protect nothing. A server cannot replace the name instead, because a client signs and verifies
// the rule that it has sent. Any other name may be that of a former or a future table.
func (r tableRetention) CheckTable(name string) error {
	c, err := tables.ReadCatalog(tables.NewReader(tables.Stored(r.Vault().View()).In(record.SpaceSQL), false))
	if err != nil || c.Tables.Get(name) != nil {
		return err
	}
	switch meant, err := tableName(c, name); {
	case err != nil && c.HasRelation(name):
		return err
	case err == nil && c.Tables.Get(meant) != nil:
		return fmt.Errorf("%w: no table has the exact name %q, so nothing would be covered; send the name %q", base.ErrInvalid, name, meant)
	}
	return nil
}

func tableName(c *tables.Catalog, text string) (string, error) {
	n, err := syntax.ParseName(text)
	switch name := tables.Join(n.Schema, n.Name); {
	case c.Tables.Get(text) != nil && (err != nil || c.Tables.Get(name) == nil):
		return text, nil
	case err != nil:
		return "", fmt.Errorf(`%w: %.100q is not the name of a table; write it as in SQL, such as orders or sales."Open Orders"`, base.ErrInvalid, text)
	case slices.Contains(systemSchemas, n.Schema) || tables.TempAlias(n.Schema) == tables.Temp:
		return "", fmt.Errorf("%w: the tables of schema %q are not stored as rows of the ledger; name a permanent table", base.ErrInvalid, n.Schema)
	case c.Tables.Get(name) == nil && c.HasRelation(name):
		return "", fmt.Errorf("%w: %q is a view, a sequence or an index; name the table that has the rows", base.ErrInvalid, name)
	default:
		return name, nil
	}
}

// fitting changes existing tables as their bindings demand.
type fitting struct {
	Vault
	by         retention.Change
	view       tables.View
	catalog    *tables.Catalog
	statements []*syntax.Alter
	warnings   []string

	needsReason bool // one of the tables requires it
}

func newFitting(v *vault.Vault, by retention.Change) (f *fitting, err error) {
	f = &fitting{Vault: Vault{v}, by: by, view: tables.Stored(v.View()).In(record.SpaceSQL)}
	f.catalog, err = tables.ReadCatalog(tables.NewReader(f.view, false))
	return f, err
}

// Commit implements [Ledger] with the signature of the change.
func (f *fitting) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	tx.Sign = f.by.Sign
	return f.Vault.Commit(ctx, tx)
}

// resolve replaces the names in the binding of a table with those of the catalogue.
func (f *fitting) resolve(b *retention.Binding) (err error) {
	if b.Scope.Value, err = tableName(f.catalog, b.Scope.Value); err != nil {
		return err
	}
	t := f.catalog.Tables.Get(b.Scope.Value)
	if t == nil {
		if err := f.checkTypo(b.Scope.Value); err != nil {
			return err
		}
		t = &tables.Table{}
		f.warnings = append(f.warnings, fmt.Sprintf("table %q does not exist yet; the binding applies when it is created", b.Scope.Value))
	}
	n, err := syntax.ParseName(b.SubjectColumn)
	if err == nil && n.Schema == "" && (t.Column(n.Name) != nil || t.Column(b.SubjectColumn) == nil) {
		b.SubjectColumn = n.Name
	}
	return nil
}

// checkTypo refuses the name of a future table if it is one letter from that of a table without a class. Names that differ
// in digits, as those of two years, are no typos.
func (f *fitting) checkTypo(name string) error {
	letters := func(name string) string {
		return strings.ToLower(strings.Join(strings.FieldsFunc(name, unicode.IsDigit), ""))
	}
	for _, t := range f.catalog.Tables.Values() {
		near := typo.Distance(strings.ToLower(name), strings.ToLower(t.Name)) == 1 && letters(name) != letters(t.Name)
		if t.Class == "" && len(name) > shortName && (near || strings.EqualFold(name, t.Name)) {
			return fmt.Errorf("%w: there is no table %q, so table %q would stay unprotected; name that one, or create %[2]q before you bind it",
				base.ErrInvalid, name, t.Name)
		}
	}
	return nil
}

// shortName is the length up to which different names are often one letter apart.
const shortName = 3

// plan adds the statement that makes a table fit, unless that would fail.
func (f *fitting) plan(ctx context.Context, was *tables.Table, b ledger.Bound) error {
	t := was.Clone()
	t.Bind(was, b)
	if err := f.check(ctx, was, t, b); err != nil {
		return errreason.With(refusedFitting(fmt.Sprintf("table %q cannot get class %q", t.Name, b.Class), err), errreason.ClassRule)
	}
	options := []syntax.Option{{Name: classOption, Value: t.Class}}
	if t.Subject != 0 {
		options = append(options, syntax.Option{Name: subjectOption, Value: builtin.QuoteName(t.ByNumber(t.Subject).Name)})
	}
	st := &syntax.Alter{Changes: []syntax.Change{{What: "set options", Options: options}}}
	st.Table.Schema, st.Table.Name = f.catalog.Split(t.Name)
	f.statements, f.needsReason = append(f.statements, st), f.needsReason || was.RequireReason
	return nil
}

// check returns why the rows of was cannot be written again as t says.
func (f *fitting) check(ctx context.Context, was, t *tables.Table, b ledger.Bound) error {
	switch now, err := tables.BindingOf(f.view, was); {
	case err != nil:
		return err
	case was.AppendOnly:
		return hinted(sqlstate.NotInState, "it is append-only, so its rows cannot be written again", "Bind the class to a new table, and write later rows there.")
	case was.Encrypted() && !b.Encrypted:
		return hinted(sqlstate.NotInState, "its rows are encrypted, and that class is not", "Bind an encrypted class to the table.")
	case was.Encrypted() && was.Class != b.Class && b.Scope.Kind != retention.OfTable && now.Scope.Kind == "":
		return hinted(sqlstate.NotInState, fmt.Sprintf("it has its own class %q", was.Class), "Bind one of the two classes to the table first.")
	case now.Scope.Kind == retention.OfTable && now.Scope != b.Scope && t.Misfit(now) != nil:
		return hinted(sqlstate.NotInState, "it keeps the binding of an earlier name: "+now.Binding.String(), "Change or remove that binding.")
	case b.SubjectColumn != "" && t.Column(b.SubjectColumn) == nil:
		return hinted(sqlstate.UndefinedColumn, fmt.Sprintf("it has no column %q", b.SubjectColumn), "Name one of its columns as the data subject.")
	}
	if err := cmp.Or(t.Known(), t.Misfit(b)); err != nil {
		return err
	}
	if e, is := errors.AsType[*sqlstate.Error](checkEncryption(t)); is {
		return hinted(e.Code, e.Message, "Drop the index or constraint. If the column holds no personal data, "+
			"run ALTER TABLE … SET (class = …, public_columns = …) with an encrypted class while the table is not bound.")
	}
	d := &definer{writer: &writer{catalog: f.catalog, session: &Session{}}}
	return tables.NewReader(f.view, false).Each(was, d.dropErased, func(_ []byte, row []any) error {
		if _, err := t.SubjectOf(row); err != nil {
			return hinted(sqlstate.CheckViolation, fmt.Sprintf("column %q is NULL, empty or too long in some row", t.ByNumber(t.Subject).Name), "Give every row a data subject first.")
		}
		return ctx.Err()
	})
}

func hinted(code, message, hint string) error {
	e := sqlstate.New(code, "%s", message)
	e.Hint = hint
	return e
}

// refusedFitting rewords an error of SQL for a caller that knows only those of package base.
func refusedFitting(what string, err error) error {
	e, is := errors.AsType[*sqlstate.Error](err)
	switch {
	case !is:
		return err
	case e.Cause != nil && !errors.Is(e, errreason.KeyTooLong):
		return fmt.Errorf("%s: %w", what, e.Cause)
	}
	return fmt.Errorf("%w: %s: %s", base.ErrDenied, what, strings.TrimSuffix(e.Message+". "+e.Hint, ". "))
}

// alter runs the planned statements as one transaction.
func (f *fitting) alter(ctx context.Context) (err error) {
	if len(f.statements) == 0 {
		return nil
	}
	newest, _, err := recordAt(f.view, f.view.Seq())
	if err != nil {
		return err
	}
	db, err := Open(f, Options{Now: func() time.Time { return newest.Time }}) // for check constraints
	if err != nil {
		return err
	}
	s, err := db.Session(f.by.Actor)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	if f.needsReason {
		if err := s.Configure(ReasonSetting, "the table gets the class of its binding"); err != nil {
			return err
		}
	}
	var said []string
	err = s.Retry(func() error {
		said = nil
		return s.atomically(ctx, func() error {
			defer func() { s.Notify = nil }() // the commit's warnings are about tables without a binding
			for _, st := range f.statements {
				s.Notify = func(severity string, what *sqlstate.Error) {
					if severity == "WARNING" {
						what.Message = fmt.Sprintf("table %q: %s", tables.Join(st.Table.Schema, st.Table.Name), what.Message)
					}
					said = append(said, what.Message)
				}
				p, err := s.Prepare(syntax.Parsed{Statement: st}, nil)
				if err != nil {
					return err
				}
				_, err = p.Run(ctx, nil, nil)
				if err = errors.Join(err, p.Close()); err != nil {
					return err
				}
			}
			return nil
		})
	})
	if err != nil {
		return refusedFitting("the existing tables are not changed yet, so the request must be repeated", err)
	}
	f.warnings = append(f.warnings, said...)
	return nil
}
