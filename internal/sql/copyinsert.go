package sql

import (
	"context"
	"errors"
	"slices"

	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
)

// copyRow is a row of a COPY on its way into the table.
type copyRow struct {
	CopyRow
	start int   // the line of the input on which it starts
	args  []any // the values that are already converted, and nil for the others; nil: none is
}

// copyOrphan is a row whose foreign key names a row of its own table that may be in a later batch.
type copyOrphan struct {
	row   touched
	start int
}

// insertBatch inserts rows as one statement of the current transaction, and returns how many the
// WHERE clause has let in. last: no more rows follow in this transaction.
func (c *CopyIn) insertBatch(ctx context.Context, batch []copyRow, last bool) (n int, err error) {
	c.failedLine, c.failedColumn = 0, ""
	orphans := c.orphans
	c.insert.feed = func(ch *change, w *writer) (int, error) {
		c.orphans = orphans // the statement may run again
		n, err = c.store(ch, w, batch, last)
		return n, err
	}
	defer func() { c.insert.feed = nil }()
	if _, err := c.insert.Run(ctx, make([]any, len(c.types)), func([]any) error { return nil }); err != nil {
		return 0, err
	}
	return n, nil
}

// store takes the rows through each step together, so that the engine runs once for each step. Like
// PostgreSQL, it reports the first row that is wrong by itself before any duplicate or missing key.
func (c *CopyIn) store(ch *change, w *writer, batch []copyRow, last bool) (int, error) {
	rows, from := make([][]any, 0, len(batch)), make([]*copyRow, 0, len(batch))
	var failure error
	env := w.session.env()
	for i := range batch {
		row, err := c.fill(ch, w, env, &batch[i])
		if failure = err; err != nil {
			break
		}
		rows, from = append(rows, row), append(from, &batch[i])
	}
	// step drops the rows from the first one on that do refuses, and makes that the failure.
	step := func(do func(from, to int) error) {
		whole := do(0, len(rows))
		for i := 0; whole != nil && i < len(rows); i++ {
			if err := do(i, i+1); err != nil {
				failure, whole = c.where(err, from[i], "", from[i].Text), nil
				rows, from = rows[:i], from[:i]
			}
		}
		if whole != nil {
			failure, rows, from = whole, nil, nil
		}
	}
	if c.filter != nil {
		keep := make([]bool, len(rows))
		step(func(i, j int) error { return c.filter.test(w, ch.table, rows[i:j], keep[i:j]) })
		rows, from = selected(rows, keep), selected(from, keep)
	}
	if step(func(i, j int) error { return ch.rules.check(w, rows[i:j]) }); failure != nil {
		return 0, failure
	}
	if err := w.reserveRows(ch.table, rows, nil); err != nil {
		return 0, err
	}
	w.added = slices.Grow(w.added, len(rows))
	for i, row := range rows {
		if err := w.add(ch.table, row); err != nil {
			return 0, c.where(err, from[i], "", "") // PostgreSQL has forgotten the text by then
		}
	}
	if w.ctx.Err() != nil {
		return 0, canceled(w.ctx)
	}
	return len(rows), c.references(w, ch.table, from, last)
}

func selected[T any](list []T, keep []bool) []T {
	out := list[:0]
	for i, x := range list {
		if keep[i] {
			out = append(out, x)
		}
	}
	return out
}

// fill converts the values of a row, and gives the other columns their defaults.
func (c *CopyIn) fill(ch *change, w *writer, env *builtin.Env, row *copyRow) (filled []any, err error) {
	if row.Err != nil {
		return nil, c.where(row.Err, row, "", row.Text)
	}
	if row.args == nil {
		row.args = make([]any, len(c.types))
	}
	values := make([]any, len(c.types))
	for i, name := range c.columns {
		if i == len(row.Values) {
			return nil, c.where(sqlstate.New(sqlstate.BadCopy, "missing data for column %q", name), row, "", row.Text)
		}
		text := ""
		if row.Values[i] != nil {
			if text = *row.Values[i]; row.args[i] == nil {
				row.args[i], err = c.parse(i, text)
			}
		}
		if err == nil && ch.source == nil && (row.Default == nil || !row.Default[i]) {
			values[i], err = ch.rows[0][i].Eval(env, row.args)
		}
		if err != nil {
			row.args[i] = nil
			return nil, c.where(err, row, name, text)
		}
	}
	if ch.source != nil { // a conversion requires the engine
		err = w.findNow(ch.source, c.insert, row.args, func(converted []any) error { copy(values, converted); return nil })
	}
	if err == nil {
		targets := ch.targets
		if row.Default != nil {
			given := make([]bool, len(targets))
			for i := range given {
				given[i] = !row.Default[i]
			}
			targets, values = selected(slices.Clone(targets), given), selected(values, given)
		}
		filled, err = ch.rules.filled(w, targets, values, nil)
	}
	return filled, c.where(err, row, "", row.Text)
}

func (c *CopyIn) parse(column int, text string) (any, error) {
	if c.format.Binary {
		return c.parseAlone(c.types[column], text)
	}
	return c.session.ParseValue(c.types[column], text)
}

// references checks the foreign keys of the rows that w has added. Only the rows that wait for
// another row of the same COPY stay in memory.
func (c *CopyIn) references(w *writer, t *tables.Table, from []*copyRow, last bool) error {
	added := w.added
	if w.added = nil; len(t.Foreign) == 0 {
		return nil
	}
	var rows []copyOrphan
	if last {
		rows, c.orphans, c.orphanSize = slices.Clip(c.orphans), nil, 0
	}
	for i, row := range added {
		row.key = nil // nothing changes the row again, and its key may not last until a later batch
		rows = append(rows, copyOrphan{row, from[i].start})
	}
	for _, o := range rows {
		w.added = append(w.added[:0], o.row)
		err := w.references()
		if e, ok := errors.AsType[*sqlstate.Error](err); ok && !last && e.Code == sqlstate.ForeignKeyViolation &&
			slices.ContainsFunc(t.Foreign, func(f tables.ForeignKey) bool { return f.Name == e.Constraint && f.Table == t.Name }) {
			c.orphans, err = append(c.orphans, o), c.orphanSize.Add(o.row.now)
		}
		if err != nil {
			c.failedLine = o.start
			return err
		}
	}
	w.added = nil
	return nil
}

// copyFilter is the WHERE clause of a COPY FROM.
type copyFilter struct {
	condition syntax.Expr
	alias     string

	table *tables.Table // the definition that plan was made for
	plan  *plan         // gives a truth value for each of rows
	rows  [][]any
}

func (f *copyFilter) bind(b *planner, t *tables.Table) (err error) {
	const place = "COPY FROM WHERE conditions"
	syntax.Walk(f.condition, func(x any) bool {
		switch x := x.(type) {
		case *syntax.Query:
			err = sqlstate.New(sqlstate.FeatureNotSupported, "cannot use subquery in COPY FROM WHERE condition")
		case *syntax.Param:
			err = sqlstate.New(sqlstate.UndefinedParameter, "there is no parameter $%d", x.N)
		case *syntax.Column:
			if c := t.Column(x.Name.Name); c != nil && c.Computed != "" {
				err = sqlstate.New(sqlstate.BadColumnReference, "generated columns are not supported in %s", place)
			}
		}
		return err == nil
	})
	if err = errors.Join(err, f.close(b.session)); err != nil {
		return err
	}
	made := b.session.conn.Made()
	defer func() {
		if err = withoutPosition(err); err != nil {
			b.session.undo(made)
		}
	}()
	s := &bind.Scope{}
	from, err := b.memory(t, f.alias, s, func() [][]any { return f.rows })
	if err != nil {
		return err
	}
	n, err := b.Condition(f.condition, s, place)
	if err != nil {
		return err
	}
	f.table = t
	f.plan, err = b.plan("SELECT "+b.Emit(n)+" FROM "+from, []*bind.Attribute{{Typ: n.Typ}})
	return err
}

// test sets keep[i] if rows[i] meets the condition.
func (f *copyFilter) test(w *writer, t *tables.Table, rows [][]any, keep []bool) error {
	if t != f.table {
		if err := f.bind(w.session.planner(w.catalog, ""), t); err != nil {
			return err
		}
	}
	f.rows = rows
	return w.session.run(w.ctx, f.plan, w.reader, nil, nil, func(truth []any) error {
		keep[0], keep = truth[0] == true, keep[1:]
		return nil
	})
}

func (f *copyFilter) close(s *Session) error {
	if f == nil {
		return nil
	}
	old := f.plan
	f.plan, f.table = nil, nil
	return old.close(s.conn)
}
