package sql

import (
	"errors"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/sql/bind"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// A batch of rows ends at one of these limits, so that the memory for a pass over a table does not depend on its size.
const (
	batchRows  = 1000
	batchBytes = 4 << 20
)

// inBatches reads all rows of a table in key order. do may write to other tables, and to t under another number.
func (d *definer) inBatches(t *tables.Table, erased tables.LeaveOut, do func(keys [][]byte, rows [][]any) error) error {
	prefix := t.RowPrefix(0)
	next, stop := d.reader.Walk(prefix, tables.After(prefix), false, nil)
	defer stop()
	for more := true; more; {
		var keys [][]byte
		var rows [][]any
		for size := 0; len(rows) < batchRows && size < batchBytes; {
			it, err, found := next()
			if more = found; err != nil {
				return err
			} else if !found {
				break
			}
			text, err := d.reader.Text(it)
			if by := tables.Erasure(err); by != nil {
				if err = erased(t, &it.Entry, by); err == nil {
					continue
				}
			}
			if err != nil {
				return t.RowError(err)
			}
			row, err := t.Values(text)
			if err != nil {
				return err
			}
			keys, rows, size = append(keys, slices.Clone(it.Key)), append(rows, row), size+len(text)
		}
		if d.ctx.Err() != nil {
			return canceled(d.ctx)
		}
		if len(rows) > 0 {
			if err := do(keys, rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// streamRows writes the rows of was to t, which has a new number. convert turns a batch of rows of was into rows of t.
// A row keeps its id if neither definition has a primary key.
func (d *definer) streamRows(was, t *tables.Table, convert func(rows [][]any) ([][]any, error)) error {
	oldPrefix := len(was.RowPrefix(0))
	if err := d.tellRewrite(was); err != nil {
		return err
	}
	return d.inBatches(was, d.dropErased, func(keys [][]byte, rows [][]any) error {
		rows, err := convert(rows)
		if err != nil {
			return err
		}
		for i, row := range rows {
			key := append(t.RowPrefix(0), keys[i][oldPrefix:]...)
			if len(was.Primary) > 0 || len(t.Primary) > 0 {
				if key, err = t.RowKey(row, d.session.db.newID); err != nil {
					return err
				}
			}
			if err := d.place(t, key, nil, row); err != nil {
				return err
			}
		}
		d.added = nil // the caller checks the foreign keys that may be affected
		return nil
	})
}

// tellRewrite says that the statement records a large table again. The transaction's own rows do not count,
// because they are recorded only once.
func (d *definer) tellRewrite(t *tables.Table) error {
	if d.reader.Owns(t.RowPrefix(0)) {
		return nil
	}
	large, rows := d.session.db.limits.Keys/10, 0
	for _, err := range d.reader.View.List(ledger.Query{Prefix: t.RowPrefix(0), Limit: large}) {
		if err != nil {
			return tables.LedgerError(err)
		}
		rows++
	}
	if rows == large && !t.Temporary() {
		e := sqlstate.New(sqlstate.Success, "this statement rewrites table %q, so the ledger records all its rows and index entries again", t.Name)
		e.Detail = "The earlier copy stays in the history, and keeps its disk space."
		d.session.tell("NOTICE", e)
	}
	return nil
}

// rewrite writes all rows again as the statement makes them, and checks them against the constraints of t.
func (d *alteration) rewrite(t *tables.Table) (err error) {
	var old [][]any // the batch that transform reads
	transform, converted, err := d.transformation(t, func() [][]any { return old })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, transform.close(d.session.conn)) }()
	r, err := d.storedRules(t, d.fresh)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.close(d.session.conn)) }()

	constants, err := t.Values([]byte("{}")) // what the new columns with a constant default have in every row
	if err != nil {
		return err
	}
	for _, c := range d.exposedColumns(t) {
		c.Missing = nil
	}
	var given, sources []int // places in t that are not fresh, and the place of each in was or -1
	for i, c := range t.Columns {
		if !slices.Contains(d.fresh, c.Number) {
			given, sources = append(given, i), append(sources, d.was.Place(c.Number))
		}
	}
	if err := d.renumber(t); err != nil {
		return err
	}
	if err := d.save(tables.TablePrefix, t.Name, t); err != nil {
		return err
	}
	return d.streamRows(d.was, t, func(batch [][]any) (rows [][]any, err error) {
		values := make([]any, len(given))
		for _, before := range batch {
			for i, at := range sources {
				if values[i] = constants[given[i]]; at >= 0 {
					values[i] = before[at]
				}
			}
			row, err := r.filled(d.writer, given, values, nil)
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		}
		if old = batch; transform != nil {
			n := 0
			err = d.session.run(d.ctx, transform, d.reader, nil, nil, func(values []any) error {
				for i, at := range converted {
					rows[n][at] = values[i]
				}
				n++
				return nil
			})
		}
		if err != nil {
			return nil, err
		}
		return rows, r.check(d.writer, rows)
	})
}

// overOldRows prepares the binding of USING expressions, which see the columns as they were before the statement.
func (d *alteration) overOldRows(rows func() [][]any) (b *planner, s *bind.Scope, from string, err error) {
	b, s = d.session.planner(d.catalog, ""), &bind.Scope{NoAggs: "transform expressions", NoWindows: "transform expressions"}
	from, err = b.memory(d.was, d.catalog.Local(d.was.Name), s, rows)
	return b, s, from, err
}

// transformation plans the query that computes the values of all retyped columns from a batch of old rows. It also
// returns the places of these columns in t. The plan is nil if there are none.
func (d *alteration) transformation(t *tables.Table, rows func() [][]any) (p *plan, places []int, err error) {
	if len(d.typed) == 0 {
		return nil, nil, nil
	}
	b, s, from, err := d.overOldRows(rows)
	if err != nil {
		return nil, nil, err
	}
	var texts []string
	var columns []*bind.Attribute
	for _, number := range d.typed {
		c, expr, how := t.ByNumber(number), d.using[number], builtin.Assigned
		if expr == "" { // the text stays, but a value of the new type may have another form in memory
			expr, how = builtin.QuoteName(d.was.ByNumber(number).Name), builtin.Explicitly
		}
		n, err := b.standing(expr, s)
		if err != nil {
			return nil, nil, err
		}
		if n, err = b.Cast(n, c.Typ, how); err != nil {
			return nil, nil, err
		}
		texts, columns, places = append(texts, b.Emit(n)), append(columns, &bind.Attribute{Typ: n.Typ}), append(places, t.Place(number))
	}
	p, err = b.plan("SELECT "+strings.Join(texts, ",")+" FROM "+from, columns)
	return p, places, err
}
