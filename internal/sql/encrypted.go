package sql

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// The options of an encrypted table.
const (
	classOption   = "class"
	subjectOption = "data_subject"
	publicOption  = "public_columns"
)

func isEncryptionOption(o syntax.Option) bool {
	return o.Name == classOption || o.Name == subjectOption || o.Name == publicOption
}

// setEncryption applies one of those options.
func (d *definer) setEncryption(t *tables.Table, o syntax.Option) error {
	if t.Temporary() {
		return sqlstate.New(sqlstate.InvalidParameter, "a temporary table cannot have the option %q, because it is not in the ledger", o.Name)
	}
	if o.Name == classOption {
		return d.setClass(t, o.Value)
	}
	columns, err := optionColumns(t, o)
	switch {
	case err != nil:
		return err
	case o.Name == publicOption:
		t.Public = columns
	case len(columns) != 1:
		return sqlstate.New(sqlstate.InvalidParameter, "option %q must name one column", o.Name)
	default:
		t.Subject = columns[0]
		t.ByNumber(t.Subject).NotNull = true
	}
	return nil
}

// resetEncryption applies RESET to one of those options.
func resetEncryption(t *tables.Table, o syntax.Option) error {
	switch {
	case o.Name == publicOption:
		t.Public = nil
	case o.Name == classOption && t.Encrypted(), o.Name == subjectOption && t.Subject != 0:
		e := sqlstate.New(sqlstate.FeatureNotSupported, "cannot reset option %q of table %q, because its rows could not be erased as before", o.Name, t.Name)
		e.Hint = "Copy the rows into another table if that is what you want."
		return e
	}
	return nil
}

// optionColumns reads a list of columns, whose names are folded and quoted as elsewhere in SQL.
func optionColumns(t *tables.Table, o syntax.Option) ([]int, error) {
	if strings.TrimSpace(o.Value) == "" {
		return nil, nil
	}
	var names []string
	quoted := false
	for _, part := range strings.FieldsFunc(o.Value, func(r rune) bool { quoted = quoted != (r == '"'); return r == ',' && !quoted }) {
		name := strings.TrimSpace(part)
		if len(name) > 1 && name[0] == '"' && name[len(name)-1] == '"' {
			name = strings.ReplaceAll(name[1:len(name)-1], `""`, `"`)
		} else if t.Column(strings.ToLower(name)) != nil {
			name = strings.ToLower(name)
		}
		names = append(names, name)
	}
	return t.NumbersOf(names)
}

// setClass gives a table an encrypted class, or declares with another one that its rows are meant to be in clear text.
func (d *definer) setClass(t *tables.Table, name string) error {
	if err := retention.CheckClassName(name); err != nil {
		return sqlstate.New(sqlstate.InvalidParameter, "invalid value for option %q: %v", classOption, err)
	}
	facts := d.session.db.view().In(record.SpaceSystem)
	entry, err := facts.Get([]byte(retain.ClassPrefix + name))
	if errors.Is(err, base.ErrNotFound) && name == defaultClass(facts) {
		return d.declareClearText(t, &retention.Class{Name: name})
	}
	if errors.Is(err, base.ErrNotFound) {
		e := sqlstate.New(sqlstate.UndefinedObject, "retention class %q does not exist", name)
		create := notice.Run("graven retention set %s --encrypt", name)
		if vault := d.session.db.opts.Name; vault != "main" { // a class cannot be removed from the wrong vault
			create = notice.Run("%s --vault %s", create, vault)
		}
		e.Advise(notice.Of("Create it with: ", create))
		return e
	}
	var text []byte
	if err == nil {
		text, err = facts.Bytes(entry)
	}
	if err != nil {
		return tables.LedgerError(err)
	}
	switch note, err := retain.ParseNote(text); {
	case err != nil || note.Class == nil:
		return sqlstate.New(sqlstate.DataCorrupted, "retention class %q cannot be read: %v", name, err)
	case note.Class.Closed:
		return sqlstate.New(sqlstate.NotInState, "retention class %q is closed, and takes no more values", name)
	case !note.Class.Encrypt:
		return d.declareClearText(t, note.Class)
	}
	t.SetClass(name)
	return nil
}

// declareClearText refuses a class with a period that the rows would not get.
func (d *definer) declareClearText(t *tables.Table, c *retention.Class) error {
	b, err := d.session.db.binding(t)
	switch keeps := !c.Lifetime().IsZero() || c.FromEvent; {
	case err != nil:
		return err
	case t.Encrypted():
		return resetEncryption(t, syntax.Option{Name: classOption})
	case b.Scope.Kind != "" && b.Class != c.Name:
		return hinted(sqlstate.BadTableDefinition, fmt.Sprintf("%v, but table %q would have the class %q", b.Binding, t.Name, c.Name), "Name no class.")
	case keeps && b.Class != c.Name && c.Name != defaultClass(d.session.db.view()):
		e := sqlstate.New(sqlstate.FeatureNotSupported, "retention class %q is not encrypted, so this option cannot give its period to the rows", c.Name)
		e.Advise(notice.Sprintf("Run: %s", notice.Run("graven retention bind %s --table TABLE", c.Name)))
		return e
	}
	t.Options = append(tables.ResetOptions(t.Options, []syntax.Option{{Name: classOption}}), classOption+"="+c.Name)
	return nil
}

// defaultClass returns that of a vault, or "" if its first record cannot be read.
func defaultClass(w tables.View) string {
	line, _ := w.Record(0)
	if first, err := record.Parse(line); err == nil {
		if genesis, is := first.Body.(*record.Genesis); is {
			return genesis.Class
		}
	}
	return ""
}

// checkEncryption refuses a definition that would put a private column into keys, or leave rows without their subject.
// It must be called before an entry of a new index is written, because large transactions write before they commit.
func checkEncryption(t *tables.Table) error {
	if !t.Encrypted() {
		if t.Subject != 0 || len(t.Public) > 0 {
			return sqlstate.New(sqlstate.InvalidParameter, "the options %q and %q require the option %q", subjectOption, publicOption, classOption)
		}
		return nil
	}
	if c := t.ByNumber(t.Subject); t.Subject != 0 && (c == nil || !c.NotNull) {
		return sqlstate.New(sqlstate.DependentObjects, "the data subject column of table %q must exist and be NOT NULL", t.Name)
	}
	for _, f := range t.Foreign {
		if err := onlyPublic(t, "foreign key", f.Name, t.ColumnNames(f.Columns)); err != nil {
			return err
		}
	}
	for _, x := range t.Indexes {
		names := slices.Concat(t.ColumnNames(x.Columns), t.ColumnNames(x.Include), columnsIn(x.Where))
		for _, k := range x.Keys {
			names = append(names, columnsIn(k.Expr)...)
		}
		if err := onlyPublic(t, "index", x.Name, names); err != nil {
			return err
		}
	}
	return nil
}

func onlyPublic(t *tables.Table, kind, name string, columns []string) error {
	for _, column := range columns {
		if c := t.Column(column); c == nil || !t.InClearText(c.Number) {
			e := sqlstate.New(sqlstate.BadTableDefinition, "%s %q would store column %q of encrypted table %q in clear text", kind, name, column, t.Name)
			e.Detail = "Index entries are keys of the ledger, which can be neither encrypted nor erased."
			e.Hint = "If the column holds no personal data, list it in the table's option " + publicOption + "."
			return e
		}
	}
	return nil
}

// reencrypts reports whether the rows of was must be written again to be encrypted as t says.
func reencrypts(was, t *tables.Table) bool { return was.Class != t.Class || was.Subject != t.Subject }

// tellClearText says what a new definition does not protect. was is nil for a new table.
func (s *Session) tellClearText(was, t *tables.Table) {
	if !t.Encrypted() {
		return
	}
	s.tellClearDefaults(was, t)
	var names []string
	changed := was == nil || reencrypts(was, t)
	for _, c := range t.Columns {
		if t.InClearText(c.Number) {
			names, changed = append(names, c.Name), changed || !was.InClearText(c.Number)
		}
	}
	if changed {
		n := sqlstate.New(sqlstate.Success, "the rows of table %q are encrypted; columns that stay in clear text and cannot be erased: %s",
			t.Name, cmp.Or(strings.Join(names, ", "), "none"))
		if t.Subject != 0 && t.InClearText(t.Subject) {
			n.Detail = "The data subject is one of them, so it should be an id that means nothing by itself."
		}
		s.tell("NOTICE", n)
	}
	switch {
	case was == nil || !reencrypts(was, t):
	case was.Encrypted():
		s.warn(sqlstate.Success, "earlier versions of the rows keep the class and the data subject that they were written with")
	default:
		s.warn(sqlstate.Success, "earlier versions of the rows stay in the ledger in clear text, and cannot be erased")
	}
}
