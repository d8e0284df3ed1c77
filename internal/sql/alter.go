package sql

import (
	"errors"
	"slices"

	"graven/internal/sql/builtin"
	"graven/internal/sql/ctype"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// alteration is an ALTER TABLE in progress. Its subcommands change only the definition. The rows are checked or
// rewritten afterwards, all at once, so each USING expression sees the row as it was before the statement.
type alteration struct {
	*definer
	was   *tables.Table  // the definition before the statement
	using map[int]string // by column number: the expression over was that gives each row its new value
	fresh []int          // the numbers of new columns in which each row gets a value of its own
	typed []int          // the numbers of the columns that have an ALTER TYPE subcommand

	boundEncrypted bool // a binding encrypts the table
}

// alterPasses is the order in which PostgreSQL runs subcommands, whatever their order in the statement.
var alterPasses = map[string]int{
	"drop column": -6, "drop constraint": -6, "drop default": -6, "drop not null": -6, "drop identity": -6, "drop expression": -6,
	"type": -5, "add column": -4, "set not null": -3, "adopt index": -2, "add key": -2,
	"add constraint": -1, "set default": -1, "identity": -1,
}

// inPasses returns the subcommands in the order in which they run. The constraints of a new column become
// subcommands of their own.
func inPasses(t *tables.Table, written []syntax.Change) (list []syntax.Change) {
	for _, c := range written {
		list = append(list, c)
		dropped := func(o syntax.Change) bool { return o.What == "drop column" && o.Column == c.Def.Name }
		if c.Optional && t.Column(c.Def.Name) != nil && !slices.ContainsFunc(written, dropped) {
			continue
		}
		for i := range c.Rules {
			list = append(list, syntax.Change{What: "add constraint", Constraint: &c.Rules[i]})
		}
	}
	pass := func(c syntax.Change) int {
		if c.What == "add constraint" && (c.Constraint.Kind == "primary" || c.Constraint.Kind == "unique") {
			return alterPasses["add key"]
		}
		return alterPasses[c.What]
	}
	slices.SortStableFunc(list, func(a, b syntax.Change) int { return pass(a) - pass(b) })
	return list
}

// alter changes the definition of a table.
func (d *definer) alter(st *syntax.Alter) (err error) {
	old := d.catalog.Tables.Get(st.Table.Name)
	if old == nil {
		if !slices.ContainsFunc(st.Changes, func(c syntax.Change) bool { return c.What != "" }) { // OWNER TO has no effect
			return nil
		}
		return sqlstate.New(sqlstate.FeatureNotSupported, "%q is not a table, so ALTER TABLE can only rename it", st.Table.Name)
	}
	t, a := old.Clone(), &alteration{definer: d, was: old, using: map[int]string{}}
	for _, c := range st.Changes {
		if err := a.checkConversion(c); err != nil {
			return err
		}
	}
	for _, c := range inPasses(old, st.Changes) {
		if err := a.change(t, c); err != nil {
			return err
		}
	}
	if a.boundEncrypted, err = d.applyBinding(old, t); err != nil {
		return err
	}
	if err := d.refuseNearMiss(old.Name, t); err != nil {
		return err
	}
	if err := errors.Join(d.needed(t, old.Name), a.unboundCheck(t, d.verify(t))); err != nil {
		return err
	}
	if err := a.keyTypes(t); err != nil {
		return err
	}
	if t.Name != old.Name {
		if err := d.forget(tables.TablePrefix, old.Name); err != nil {
			return err
		}
	}
	if err := a.finish(t); err != nil {
		return err
	}
	d.session.tellClearText(old, t)
	return nil
}

func (d *alteration) change(t *tables.Table, c syntax.Change) error {
	column := t.Column(c.Column)
	if column == nil && c.Column != "" && c.What != "drop constraint" && c.What != "rename constraint" && c.What != "validate" {
		return d.session.unless(c.Optional && c.What == "drop column", sqlstate.New(sqlstate.UndefinedColumn, "column %q of relation %q does not exist", c.Column, t.Name))
	}
	switch c.What {
	case "add column":
		if c.Optional && t.Column(c.Def.Name) != nil {
			return d.session.unless(true, sqlstate.New(sqlstate.DuplicateColumn, "column %q of relation %q already exists", c.Def.Name, t.Name))
		}
		return d.newColumn(t, c)
	case "rename constraint":
		return d.renameRule(t, c.Column, c.To)
	case "drop column":
		if err := onlyGrows(t, "drop a column of"); err != nil {
			return err
		}
		return d.dropColumn(t, column, c)
	case "type":
		return d.retype(t, column, c)
	case "identity":
		if c.Def.Identity == "" {
			return sqlstate.New(sqlstate.Syntax, "column %q cannot become a generated column; add a new column instead", column.Name)
		}
		if column.Identity != "" || column.Default != "" || column.Computed != "" {
			return sqlstate.New(sqlstate.NotInState, "column %q of relation %q already has a default or is an identity column", column.Name, t.Name)
		}
		if !column.NotNull {
			return sqlstate.New(sqlstate.NotInState, "column %q of relation %q must be declared NOT NULL before identity can be added", column.Name, t.Name)
		}
		for _, q := range d.catalog.SequencesOf(t) { // of a serial that it was: it stays, by itself
			if q.Column == column.Number {
				if err := d.own(*q, syntax.Sequenced{OwnerNone: true}); err != nil {
					return err
				}
			}
		}
		column.Identity = c.Def.Identity
		return d.numbered(t, column, &c.Def)
	case "drop identity":
		if column.Identity == "" {
			return d.session.unless(c.Optional, sqlstate.New(sqlstate.NotInState, "column %q of relation %q is not an identity column", column.Name, t.Name))
		}
		column.Identity = ""
		return d.dropSequences(t, column.Number)
	case "drop expression":
		if column.Computed == "" {
			return d.session.unless(c.Optional, sqlstate.New(sqlstate.NotInState, "column %q of relation %q is not a stored generated column", column.Name, t.Name))
		}
		column.Computed, column.Ctype = "", ctype.C
	case "rename column":
		if t.Column(c.To) != nil {
			return sqlstate.New(sqlstate.DuplicateColumn, "column %q of relation %q already exists", c.To, t.Name)
		}
		if err := d.viewsAllowRename(t, column, c.To); err != nil {
			return err
		}
		renameInIndexes(t, column.Name, c.To)
		for i := range t.Checks {
			t.Checks[i].Expr = renamedIn(t.Checks[i].Expr, column.Name, c.To)
		}
		for i := range t.Columns {
			t.Columns[i].Computed = renamedIn(t.Columns[i].Computed, column.Name, c.To)
		}
		column.Name = c.To
	case "rename":
		if err := d.free(c.To); err != nil {
			return err
		}
		if err := d.unread(t.Name); err != nil {
			return err
		}
		if d.catalog.HasType(c.To) {
			return typeExists(d.catalog.Local(c.To))
		}
		if err := d.warnOfFormerHolder(c.To, t.Identity()); err != nil {
			return err
		}
		return d.renamedTable(t, c.To)
	case "set default", "drop default":
		if column.Identity != "" || column.Computed != "" {
			return automatic(t, column)
		}
		column.Default = c.Def.Default
	case "drop not null":
		if column.Identity != "" {
			return automatic(t, column)
		}
		if slices.Contains(t.Primary, column.Number) {
			return sqlstate.New(sqlstate.BadTableDefinition, "column %q is in a primary key", column.Name)
		}
		column.NotNull = false
	case "set not null":
		column.NotNull = true
	case "add constraint":
		return d.addRule(t, *c.Constraint)
	case "drop constraint":
		return d.dropRule(t, c)
	case "set options":
		return d.setOptions(t, c.Options)
	case "reset options":
		return resetOptions(t, c.Options)
	case "validate":
		return d.validate(t, c.Column)
	default:
		return d.otherChange(t, column, c)
	}
	return nil
}

// columnsIn are the names of the columns in an expression, each once.
func columnsIn(text string) (names []string) {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return nil
	}
	syntax.Walk(x, func(x any) bool {
		if c, is := x.(*syntax.Column); is && !slices.Contains(names, c.Name.Name) {
			names = append(names, c.Name.Name)
		}
		return true
	})
	return names
}

// renamedIn writes an expression with another name for one of its columns.
func renamedIn(text, from, to string) string {
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return text
	}
	var places []int
	syntax.Walk(x, func(x any) bool {
		if c, is := x.(*syntax.Column); is && c.Name.Name == from {
			at := c.Name.At - len("select ") // behind which it was parsed
			if c.Name.Schema != "" {         // the table, and maybe its schema
				at = syntax.LastNamePart(text, at)
			}
			places = append(places, at)
		}
		return true
	})
	slices.Sort(places)
	for _, at := range slices.Backward(places) {
		text = text[:at] + builtin.QuoteName(to) + text[syntax.NameEnd(text, at):]
	}
	return text
}

// hasQuery reports whether there is a query in an expression.
func hasQuery(text string) (found bool) {
	if x, err := syntax.ParseExpr(text); err == nil {
		syntax.Walk(x, func(x any) bool { _, is := x.(*syntax.Query); found = found || is; return true })
	}
	return found
}

// afterDrop gives the foreign keys of a table indexes in place of those that are gone. Foreign keys that named a key
// which is gone go with it, if they are to; else needed will refuse.
func (d *definer) afterDrop(t *tables.Table, cascade bool) error {
	before := len(t.Indexes)
	if err := d.supported(t, cascade); err != nil {
		return err
	}
	if len(t.Indexes) == before {
		return nil
	}
	if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
		return err
	}
	return d.fillFrom(t, before)
}

// supported is afterDrop without the entries of the new indexes.
func (d *definer) supported(t *tables.Table, cascade bool) error {
	if cascade {
		lost := func(f tables.ForeignKey) bool { return f.Table == t.Name && !t.IsKey(f.Refs) }
		for _, o := range d.catalog.Referring(t.Name) {
			if o.Name == t.Name || !slices.ContainsFunc(o.Foreign, lost) {
				continue
			}
			c := o.Clone()
			d.fall(c, lost)
			if err := d.save(tables.TablePrefix, c.Name, c); err != nil {
				return err
			}
		}
		d.fall(t, lost)
	}
	for _, f := range t.Foreign {
		d.support(t, f)
	}
	return nil
}

// fillFrom makes the entries of the indexes from one on.
func (d *definer) fillFrom(t *tables.Table, first int) error {
	for i := first; i < len(t.Indexes); i++ {
		if err := d.fill(t, &t.Indexes[i]); err != nil {
			return err
		}
	}
	return nil
}

// renamedTable gives a table another name, also where others refer to it.
func (d *definer) renamedTable(t *tables.Table, to string) error {
	for _, o := range d.catalog.Referring(t.Name) {
		if o.Name == t.Name {
			continue
		}
		c := o.Clone()
		for i := range c.Foreign {
			if c.Foreign[i].Table == t.Name {
				c.Foreign[i].Table = to
			}
		}
		if err := d.save(tables.TablePrefix, c.Name, c); err != nil {
			return err
		}
	}
	for i := range t.Foreign {
		if t.Foreign[i].Table == t.Name {
			t.Foreign[i].Table = to
		}
	}
	t.Name = to
	return nil
}

// validate marks a constraint as valid. The rows are checked when the statement finishes.
func (d *definer) validate(t *tables.Table, name string) error {
	for i := range t.Checks {
		if k := &t.Checks[i]; k.Name == name {
			k.NotValid = false
			return nil
		}
	}
	for i := range t.Foreign {
		if f := &t.Foreign[i]; f.Name == name {
			f.NotValid = false
			return nil
		}
	}
	if t.HasRule(name) {
		return sqlstate.New(sqlstate.WrongObjectType, "constraint %q of relation %q is not a foreign key or check constraint", name, t.Name)
	}
	return sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", name, t.Name)
}

func (d *definer) renameRule(t *tables.Table, from, to string) error {
	switch {
	case !t.HasRule(from):
		return sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", from, t.Name)
	case t.HasIndex(from) && d.freeIndex(t, to) != nil:
		return sqlstate.New(sqlstate.DuplicateTable, "relation %q already exists", to)
	case t.HasRule(to):
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for relation %q already exists", to, t.Name)
	}
	if t.PrimaryName == from {
		t.PrimaryName = to
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.Rule && x.Name == from {
			x.Name = to
		}
	}
	for i := range t.Checks {
		if t.Checks[i].Name == from {
			t.Checks[i].Name = to
		}
	}
	for i := range t.Foreign {
		if f := &t.Foreign[i]; f.Name == from {
			j := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.MadeFor(*f) })
			if f.Name = to; j >= 0 {
				t.Indexes[j].Name = d.hiddenName(t, to)
			}
		}
	}
	return nil
}

func (d *definer) dropRule(t *tables.Table, c syntax.Change) error {
	if !t.HasRule(c.Column) {
		return d.session.unless(c.Optional, sqlstate.New(sqlstate.UndefinedObject, "constraint %q of relation %q does not exist", c.Column, t.Name))
	}
	if t.PrimaryName == c.Column {
		return d.dropPrimary(t, c.Cascade)
	}
	t.Indexes = slices.DeleteFunc(t.Indexes, func(x tables.Index) bool { return x.Name == c.Column && x.Rule })
	t.Checks = slices.DeleteFunc(t.Checks, func(k tables.Check) bool { return k.Name == c.Column })
	t.DropForeign(func(f tables.ForeignKey) bool { return f.Name == c.Column })
	return d.supported(t, c.Cascade)
}

// dropPrimary takes the primary key away: its columns stay as they are.
func (d *definer) dropPrimary(t *tables.Table, cascade bool) error {
	t.Primary, t.PrimaryName, t.PrimaryComment = nil, "", ""
	t.PrimaryIndexComment, t.PrimaryInclude, t.PrimaryOptions = "", nil, nil
	return errors.Join(d.supported(t, cascade), d.needed(t, t.Name))
}
