package sql

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/engine"
	"graven/internal/sql/refs"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// rules are what a table wants of its rows by themselves: values for columns that get none, and conditions.
type rules struct {
	table    *tables.Table
	defaults []*bind.Node // by column; nil: none
	computed *plan        // gives the values of the columns in places for each row; nil: none is computed
	places   []int
	checks   *plan   // gives a row of truths for each row; nil: there are none
	rows     [][]any // that these look at, while they run
}

func (r *rules) close(c *engine.Conn) error {
	return errors.Join(r.computed.close(c), r.checks.close(c))
}

// tableRules reads the rules of a table.
func (b *planner) tableRules(t *tables.Table) (*rules, error) {
	if b.Inferring() {
		return nil, nil
	}
	t = withDomains(b.Catalog, t)
	r := &rules{table: t, defaults: make([]*bind.Node, len(t.Columns))}
	late := b.forDefinition()
	late.Late = true
	late.ReadStored(false)
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Default == "" {
			continue
		}
		n, err := late.defaultValue(c.Default)
		if err == nil {
			n, err = late.assign(n, c, builtin.Assigned)
		}
		if err == nil && !n.Settled() {
			err = sqlstate.New(sqlstate.FeatureNotSupported, "DEFAULT %s of column %q is not supported", c.Default, c.Name)
		}
		if err != nil {
			return nil, err
		}
		r.defaults[i] = n
	}
	if err := b.computedColumns(r); err != nil || len(t.Checks) == 0 {
		return r, err
	}
	in := b.forDefinition()
	in.ReadStored(false)
	s := &bind.Scope{NoAggs: "check constraints", NoWindows: "check constraints"}
	from, err := in.memory(t, b.Catalog.Local(t.Name), s, func() [][]any { return r.rows })
	if err != nil {
		return nil, err
	}
	var texts []string
	var columns []*bind.Attribute
	for _, k := range t.Checks {
		in.Ctype = k.Ctype
		n, err := in.storedCheck(k.Expr, s)
		if err != nil {
			return nil, err
		}
		texts, columns = append(texts, in.Emit(n)), append(columns, &bind.Attribute{Typ: n.Typ})
	}
	r.checks, err = in.plan("SELECT "+strings.Join(texts, ",")+" FROM "+from, columns)
	b.Relations = in.Relations
	return r, err
}

// computedColumns reads the expressions of columns that are computed.
func (b *planner) computedColumns(r *rules) error {
	t := r.table
	in := b.forDefinition()
	in.ReadStored(true)
	s := &bind.Scope{NoAggs: "column generation expressions", NoWindows: "column generation expressions"}
	var texts []string
	var columns []*bind.Attribute
	from := ""
	for i := range t.Columns {
		c := &t.Columns[i]
		if c.Computed == "" {
			continue
		}
		var err error
		if from == "" {
			if from, err = in.memory(t, b.Catalog.Local(t.Name), s, func() [][]any { return r.rows }); err != nil {
				return err
			}
		}
		for _, name := range columnsIn(c.Computed) {
			if o := t.Column(name); o != nil && o.Computed != "" {
				return sqlstate.New(sqlstate.InvalidDefinition, "cannot use generated column %q in column generation expression", name)
			}
		}
		in.Ctype = c.Ctype
		n, err := in.standing(c.Computed, s)
		if err == nil {
			n, err = in.assign(n, c, builtin.Assigned)
		}
		if err == nil && (n.Wild || n.Volatile || hasQuery(c.Computed)) {
			err = sqlstate.New(sqlstate.InvalidDefinition, mutableGeneration)
		}
		if err != nil {
			return err
		}
		r.places, texts, columns = append(r.places, i), append(texts, in.Emit(n)), append(columns, &bind.Attribute{Typ: n.Typ})
	}
	if from == "" {
		return nil
	}
	var err error
	r.computed, err = in.plan("SELECT "+strings.Join(texts, ",")+" FROM "+from, columns)
	return err
}

// standing checks an expression of the catalogue.
func (b *planner) standing(text string, s *bind.Scope) (*bind.Node, error) {
	defer b.session.storedNames()()
	if strings.Contains(text, "val(") { // release 0.1.0 stored nextval('s') without a cast, which would follow the search path
		var err error
		if text, err = b.session.storedText(b.Catalog, text, refs.Expression); err != nil {
			return nil, err
		}
	}
	x, err := syntax.ParseExpr(text)
	if err != nil {
		return nil, err
	}
	return b.Expr(x, s)
}

// defaultValue checks a column's DEFAULT.
func (b *planner) defaultValue(text string) (*bind.Node, error) {
	return b.standing(text, &bind.Scope{NoAggs: "DEFAULT", NoWindows: "DEFAULT"})
}

// filled makes a whole row of the values for some columns. given says which of them are there; nil: all.
func (r *rules) filled(w *writer, targets []int, values []any, given []*bind.Node) ([]any, error) {
	row := make([]any, len(r.table.Columns))
	set := make([]bool, len(row))
	for i, at := range targets {
		if given != nil && given[i] == nil {
			continue // DEFAULT
		}
		row[at], set[at] = values[i], true
	}
	for i := range row {
		c := &r.table.Columns[i]
		var err error
		switch {
		case set[i]:
		case c.Identity != "":
			row[i], err = w.session.nextNumber(w.ctx, w.catalog.SequenceOf(r.table, c.Number))
		case r.defaults[i] != nil:
			row[i], err = r.defaults[i].Eval(w.session.env(), nil)
		}
		if err != nil {
			return nil, err
		}
	}
	return row, nil
}

// check gives rows the values that are computed, and refuses those that break a rule.
func (r *rules) check(w *writer, rows [][]any) error {
	if r.computed != nil && len(rows) > 0 {
		r.rows = rows
		n := 0
		if err := w.session.run(w.ctx, r.computed, w.reader, nil, nil, func(values []any) error {
			for i, at := range r.places {
				rows[n][at] = values[i]
			}
			n++
			return nil
		}); err != nil {
			return err
		}
	}
	for _, row := range rows {
		for i, c := range r.table.Columns {
			if row[i] == nil && (c.NotNull || slices.Contains(r.table.Primary, c.Number)) {
				err := sqlstate.New(sqlstate.NotNullViolation, "null value in column %q of relation %q violates not-null constraint", c.Name, w.catalog.Local(r.table.Name))
				err.Table, err.Column, err.Detail = r.table.Name, c.Name, "Failing row contains "+r.table.Show(row)+"."
				return cmp.Or(r.domainError(w, row), error(err))
			}
			if err := w.session.refuseNewLabel(c.Typ, row[i]); err != nil {
				return err
			}
			if !readable(c.Typ, row[i]) {
				return sqlstate.New(sqlstate.DatetimeOverflow, "%s out of range in column %q", c.Typ.Plain(), c.Name)
			}
		}
	}
	if r.checks == nil || len(rows) == 0 {
		return nil
	}
	r.rows = rows
	n := 0
	return w.session.run(w.ctx, r.checks, w.reader, nil, nil, func(truths []any) error {
		for i, t := range truths {
			if k := r.table.Checks[i]; t == false && k.Domain != "" {
				return domainViolated(k.Domain, k.Name)
			}
			if t == false {
				err := sqlstate.New(sqlstate.CheckViolation, "new row for relation %q violates check constraint %q", w.catalog.Local(r.table.Name), r.table.Checks[i].Name).Of(r.table.Name, r.table.Checks[i].Name)
				err.Detail = "Failing row contains " + r.table.Show(rows[n]) + "."
				return err
			}
		}
		n++
		return nil
	})
}

// domainError returns the first constraint of a domain that a row breaks. PostgreSQL reports those before NOT NULL.
func (r *rules) domainError(w *writer, row []any) error {
	if len(r.table.Checks) == 0 || r.table.Checks[0].Domain == "" {
		return nil
	}
	var violated error
	r.rows = [][]any{row}
	_ = w.session.run(w.ctx, r.checks, w.reader, nil, nil, func(truths []any) error { // the row is refused in any case
		if i := slices.Index(truths, any(false)); i >= 0 && r.table.Checks[i].Domain != "" {
			violated = domainViolated(r.table.Checks[i].Domain, r.table.Checks[i].Name)
		}
		return nil
	})
	return violated
}

// checkDefaults computes the constant defaults of the columns that are not among the targets. In PostgreSQL one that
// its column cannot hold is an error even if no row is inserted.
func (r *rules) checkDefaults(w *writer, targets []int) error {
	for i, n := range r.defaults {
		if n != nil && !n.Wild && !n.Volatile && !slices.Contains(targets, i) {
			if _, err := n.Eval(w.session.env(), nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// readable reports whether a value can be read again as it will be written. Others come of reckoning with dates.
func readable(t types.Type, v any) bool {
	if v == nil || !t.Array && t.Kind != types.Date && t.Kind != types.Timestamp && t.Kind != types.TimestampTZ {
		return true
	}
	_, err := types.Parse(t, types.Format(t, v))
	return err == nil
}
