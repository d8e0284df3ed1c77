package sql

import (
	"cmp"
	"errors"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// A column of a domain has the domain's base type. The domain's default and constraints are added to those of the
// table whenever the table's rules are read, so a change of the domain holds for all its columns at once.

func cloneDomain(m *tables.Domain) *tables.Domain {
	own := *m
	own.Checks = slices.Clone(m.Checks)
	return &own
}

// valueTable returns the table that the checks of a domain with a base type are about.
func valueTable(base types.Type) *tables.Table {
	return &tables.Table{Columns: []tables.Column{{Name: "value", Typ: base}}}
}

func (d *definer) createDomain(st *syntax.CreateDomain) error {
	name, err := d.newTypeName(st.Name)
	if err != nil {
		return err
	}
	base, inner, err := d.session.userType(d.catalog, st.Def.Type)
	if err != nil {
		return err
	}
	if inner != nil {
		return sqlstate.New(sqlstate.FeatureNotSupported, "a domain over the domain %s is not supported", inner.Name)
	}
	if err := d.addColumn(&tables.Table{}, syntax.ColumnDef{Name: "value", Type: base}); err != nil {
		return err
	}
	m := &tables.Domain{Number: d.number(name), Name: name, NotNull: st.Def.NotNull, Typ: base}
	m.Type, m.Enum = tables.StoredType(base)
	if m.Default, err = d.session.storedText(d.catalog, st.Def.Default, refs.Expression); err != nil {
		return err
	}
	if err := d.session.pinDomainText(d.catalog, m, &m.Default, true); err != nil {
		return err
	}
	for _, k := range st.Checks {
		if err := d.addDomainCheck(m, k); err != nil {
			return err
		}
	}
	return d.saveDomain(m, false)
}

func (d *definer) addDomainCheck(m *tables.Domain, k syntax.Constraint) error {
	if err := interruption(d.ctx); err != nil {
		return err
	}
	taken := func(name string) bool {
		return slices.ContainsFunc(m.Checks, func(o tables.Check) bool { return o.Name == name })
	}
	if taken(k.Name) {
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for domain %q already exists", k.Name, m.Name)
	}
	text, err := d.session.storedText(d.catalog, k.Check, refs.Expression)
	if err == nil {
		err = d.session.pinDomainText(d.catalog, m, &text, false)
	}
	text = d.session.withExactLiterals(d.catalog, valueTable(m.Typ), text)
	name := cmp.Or(k.Name, chooseName(d.catalog.Local(m.Name), "", "check", taken))
	m.Checks = append(m.Checks, tables.Check{Name: name, Expr: text, Ctype: ctypeOf(d.catalog, text)})
	return err
}

// saveDomain checks and saves a domain. If it became stricter, the rows of its columns are checked too.
func (d *definer) saveDomain(m *tables.Domain, stricter bool) error {
	sample := &tables.Table{Name: m.Name, Columns: []tables.Column{{Number: 1, Name: "value", Typ: m.Typ, Default: m.Default}}, Checks: m.Checks}
	if err := errors.Join(d.verify(sample), d.save(tables.DomainPrefix, m.Name, m)); err != nil {
		return err
	}
	for _, t := range d.catalog.Tables.Values() {
		if !slices.ContainsFunc(t.Columns, func(c tables.Column) bool { return c.Domain == m.Name }) {
			continue
		}
		if stricter {
			if err := d.recheck(t); err != nil {
				return err
			}
		}
		// A transaction that writes the table under the old rules depends on its document, and so must retry.
		if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
			return err
		}
	}
	return nil
}

func (d *definer) alterDomain(st *syntax.AlterDomain) error {
	_, old, err := d.session.userType(d.catalog, syntax.UserType(st.Name))
	if err != nil {
		return err
	}
	if old == nil {
		return sqlstate.New(sqlstate.WrongObjectType, "%s is not a domain", st.Name)
	}
	m, c := cloneDomain(old), st.Change
	named := func(name string) int {
		return slices.IndexFunc(m.Checks, func(k tables.Check) bool { return k.Name == name })
	}
	switch i := named(c.Column); {
	case c.What == "set default", c.What == "drop default":
		m.Default, err = d.session.storedText(d.catalog, c.Def.Default, refs.Expression)
		if err == nil {
			err = d.session.pinDomainText(d.catalog, m, &m.Default, true)
		}
	case c.What == "set not null", c.What == "drop not null":
		m.NotNull = c.What == "set not null"
	case c.What == "add constraint":
		err = d.addDomainCheck(m, *c.Constraint)
	case i < 0:
		return d.session.unless(c.Optional, sqlstate.New(sqlstate.UndefinedObject, "constraint %q of domain %q does not exist", c.Column, m.Name))
	case c.What == "drop constraint":
		m.Checks = slices.Delete(m.Checks, i, i+1)
	case c.What == "rename constraint" && named(c.To) >= 0:
		return sqlstate.New(sqlstate.DuplicateObject, "constraint %q for domain %s already exists", c.To, m.Name)
	case c.What == "rename constraint":
		m.Checks[i].Name = c.To
	}
	if err != nil {
		return err
	}
	return d.saveDomain(m, c.What == "set not null" || c.What == "add constraint")
}

// withDomains returns a table whose columns have the defaults and constraints of their domains as their own.
func withDomains(c *tables.Catalog, t *tables.Table) *tables.Table {
	if !slices.ContainsFunc(t.Columns, func(k tables.Column) bool { return k.Domain != "" }) {
		return t
	}
	t = t.Clone()
	var checks []tables.Check // they come before those of the table
	for i := range t.Columns {
		k := &t.Columns[i]
		m := c.Domains.Get(k.Domain)
		if m == nil {
			continue
		}
		if k.NotNull = k.NotNull || m.NotNull; k.Computed == "" {
			k.Default = cmp.Or(k.Default, m.Default)
		}
		for _, check := range m.Checks {
			checks = append(checks, tables.Check{Name: check.Name, Expr: renamedIn(check.Expr, "value", k.Name), Domain: m.Name, Ctype: check.Ctype})
		}
	}
	t.Checks = append(checks, t.Checks...)
	return t
}

func domainViolated(domain, check string) error {
	e := sqlstate.New(sqlstate.CheckViolation, "value for domain %s violates check constraint %q", domain, check)
	e.Domain, e.Constraint = domain, check
	return e
}

// CastToUserType casts to an enum or a domain that a statement names.
func (b *planner) CastToUserType(n *bind.Node, to types.Type, how int) (*bind.Node, error) {
	t, m, err := b.session.userType(b.Catalog, to)
	if err != nil {
		return nil, b.At(err, to.Def.At)
	}
	// A default is checked when its row is.
	if n, err = b.Cast(n, t, how); err != nil || m == nil || b.Late || !m.NotNull && len(m.Checks) == 0 {
		return n, err
	}
	checks, in := make([]*rowProgram, len(m.Checks)), b.forDefinition()
	in.NumericLiterals = nil // the offsets would be those of another text
	for i, k := range m.Checks {
		in.Ctype = k.Ctype
		if checks[i], err = in.rowProgram(valueTable(t), []string{k.Expr}); err != nil {
			return nil, err
		}
	}
	checked := bind.Apply("domain "+m.Name, t, func(_ *builtin.Env, a []any) (any, error) {
		if a[0] == nil && m.NotNull {
			e := sqlstate.New(sqlstate.NotNullViolation, "domain %s does not allow null values", m.Name)
			e.Domain = m.Name
			return nil, e
		}
		for i, check := range checks {
			truths, err := check.run(a)
			if err != nil {
				return nil, err
			}
			if truths[0] == false {
				return nil, domainViolated(m.Name, m.Checks[i].Name)
			}
		}
		return a[0], nil
	}, n)
	checked.Lenient, checked.At = true, n.At
	return checked, nil
}
