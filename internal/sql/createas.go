package sql

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/pgfmt"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// createAs makes a table of a query's rows: CREATE TABLE and INSERT, in one transaction. By itself it is tried again,
// as other statements are.
func (p *Prepared) createAs(ctx context.Context, st *syntax.CreateTableAs) (tag string, err error) {
	s := p.session
	if p.parsed.Params > 0 {
		return "", sqlstate.New(sqlstate.FeatureNotSupported, "CREATE TABLE AS with parameters is not supported")
	}
	err = s.Retry(func() error {
		return s.atomically(ctx, func() (err error) {
			tag, err = p.createAndFill(ctx, st)
			return err
		})
	})
	return tag, err
}

func (p *Prepared) createAndFill(ctx context.Context, st *syntax.CreateTableAs) (tag string, err error) {
	s := p.session
	r, err := s.reader(false)
	if err != nil {
		return "", err
	}
	c, err := s.catalogOf(r)
	if err != nil {
		return "", err
	}
	names, name := &resolver{session: s, catalog: c}, st.Name
	if names.fresh(&name, st.Temporary); names.err != nil {
		return "", names.err
	}
	if st.IfNotExists && c.HasRelation(name.Name) {
		return "CREATE TABLE AS", cmp.Or(s.unless(true, exists(st.Name.Name)), refuseLostOptions(c.Tables.Get(name.Name), st.Options))
	}
	b := s.planner(c, p.parsed.Text)
	var selects []readTable
	b.args, b.selects = []any{}, &selects
	columns, err := s.describe(b, syntax.Parsed{Statement: st.Query})
	if err != nil {
		return "", err
	}
	if err := p.storePadding(c, st, columns); err != nil {
		return "", err
	}
	if len(st.Columns) > len(columns) {
		return "", b.Wrong(st.Name.At, sqlstate.Syntax, "too many column names were specified")
	}
	made := &tables.Table{Name: name.Name}
	name.Schema, name.Name = c.Split(name.Name)
	create := &syntax.CreateTable{Name: name, Options: st.Options, OnCommit: st.OnCommit}
	for i, a := range columns {
		if i < len(st.Columns) {
			a.Name = st.Columns[i]
		}
		create.Columns = append(create.Columns, syntax.ColumnDef{Name: a.Name, Type: a.Typ})
	}
	if name.Schema != tables.Temp {
		origins, err := s.encryptedOrigins(r, c, st.Query, selects, made)
		bound, unbound := s.db.binding(made)
		if err = cmp.Or(err, unbound); err == nil {
			create.Options, err = optionsOfCopy(create, origins, columns, bound)
		}
		if err != nil {
			return "", err
		}
	}
	steps := []syntax.Statement{create}
	if !st.Empty {
		steps = append(steps, &syntax.Insert{Table: name, Query: st.Query})
	}
	for _, step := range steps {
		one, err := s.Prepare(syntax.Parsed{Statement: step, Text: p.parsed.Text}, nil)
		if err != nil {
			return "", err
		}
		tag, err = one.Run(ctx, nil, func([]any) error { return nil })
		if closed := one.Close(); err == nil {
			err = closed
		}
		if err != nil {
			return "", err
		}
	}
	if n, ok := strings.CutPrefix(tag, "INSERT 0 "); ok {
		return "SELECT " + n, nil
	}
	return "CREATE TABLE AS", nil
}

// storePadding gives a type to each column whose values differ in their padding, which no table can store. It is
// char(n) if all values fit one operand's length, so that this operand keeps its spaces, and otherwise bpchar.
func (p *Prepared) storePadding(c *tables.Catalog, st *syntax.CreateTableAs, columns []*bind.Attribute) error {
	s := p.session
	if !slices.ContainsFunc(columns, func(a *bind.Attribute) bool { return pgfmt.IsSelfPadded(a.Typ) }) {
		return nil
	}
	b := s.planner(c, p.parsed.Text)
	b.args, b.EarlierTypes = []any{}, true
	earlier, err := s.describe(b, syntax.Parsed{Statement: st.Query})
	if err != nil && !strings.HasPrefix(sqlstate.Of(err), "42") {
		return err
	}
	for i, a := range columns {
		if !pgfmt.IsSelfPadded(a.Typ) {
			continue
		}
		a.Typ = a.Typ.Plain()
		if err == nil && earlier[i].Typ.Plain() == a.Typ {
			a.Typ = earlier[i].Typ
		}
		s.warn(sqlstate.Warning, fmt.Sprintf("column %q gets type %s, so its values may have other trailing spaces than in the query; cast it to the type that you need", a.Name, a.Typ.Declared()))
	}
	return nil
}
