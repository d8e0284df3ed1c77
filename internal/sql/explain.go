package sql

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/sql/bind"
	"graven/internal/sql/hashjoin"
	"graven/internal/sql/syntax"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// explained is a plan that is shown, and not run.
type explained struct {
	*plan
	reads map[string]*tables.Table // by the names that the engine has for them
	shown map[string]bind.Shown
}

// explain asks the engine how it would run a query.
func (b *planner) explain(q *syntax.Query) (*explained, error) {
	b.reads, b.Shown = map[string]*tables.Table{}, map[string]bind.Shown{}
	text, _, err := b.Query(q, nil)
	if err != nil {
		return nil, err
	}
	number := types.Of(types.Int8)
	p, err := b.plan("EXPLAIN QUERY PLAN "+text, []*bind.Attribute{{Typ: number}, {Typ: number}, {Typ: number}, {Typ: types.Of(types.Text)}})
	return &explained{p, b.reads, b.Shown}, err
}

// show gives a line for each step, moved in behind the step that it belongs to.
func (x *explained) show(ctx context.Context, s *Session, kinds []types.Type, args []any, give func(row []any) error) error {
	r, err := s.reader(false)
	if err != nil {
		return err
	}
	depth := map[any]int{}
	return s.run(ctx, x.plan, r, kinds, args, func(row []any) error {
		depth[row[0]] = depth[row[1]] + 1
		return give([]any{strings.Repeat("  ", depth[row[0]]-1) + x.step(row[3].(string))})
	})
}

// analyze runs the query of an EXPLAIN ANALYZE, and tells how many rows it gives, how many it looks at, and how long it
// takes.
func (p *Prepared) analyze(ctx context.Context, args []any, give func(row []any) error) (err error) {
	s, st := p.session, p.parsed.Statement.(*syntax.Explain)
	if !st.Analyze {
		return nil
	}
	q, err := s.Prepare(syntax.Parsed{Statement: st.Query, Text: p.parsed.Text, Params: p.parsed.Params}, p.params)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, q.Close()) }()
	n, began := 0, s.db.opts.Now()
	if _, err := q.Run(ctx, args, func([]any) error { n++; return nil }); err != nil {
		return err
	}
	took := s.db.opts.Now().Sub(began)
	for _, line := range []string{fmt.Sprintf("Rows: %d, of %d that were read", n, s.rows), fmt.Sprintf("Execution Time: %.3f ms", float64(took.Microseconds())/1000)} {
		if err := give([]any{line}); err != nil {
			return err
		}
	}
	return nil
}

// step says in words of ours what the engine calls SCAN r1 VIRTUAL TABLE INDEX 0:plan.
func (x *explained) step(text string) string {
	words := strings.Fields(text)
	if len(words) < 2 || x.shown[words[1]].Name == "" {
		return text
	}
	name, t := x.shown[words[1]].Name, x.reads[words[1]]
	_, plan, ok := strings.Cut(text, "INDEX 0:")
	plan, places := hashjoin.Explain(plan)
	hashed := ""
	for i, place := range places {
		hashed += map[bool]string{true: ", hashed by ", false: ", "}[i == 0] + x.shown[words[1]].Columns[place]
	}
	if t == nil || !ok {
		return words[0] + " " + name + hashed
	}
	a := parseAccess(plan)
	by, columns := "the primary key", t.ColumnsOf(a.index)
	if i := slices.IndexFunc(t.Indexes, func(x tables.Index) bool { return x.Number == a.index }); i >= 0 {
		by = "index " + t.Indexes[i].Name
	}
	var limits []string
	for i, column := range t.ColumnNames(columns) {
		switch {
		case i < a.equal:
			limits = append(limits, column+" =")
		case i == a.equal:
			for _, op := range []string{a.low, a.high} {
				if op == notNull {
					op = "IS NOT NULL"
				}
				if op != "" {
					limits = append(limits, column+" "+op)
				}
			}
		}
	}
	if a.index == byRowKey {
		return "rows of " + name + " by a partial or expression index"
	}
	for _, position := range a.positions {
		column, op := splitPosition(position)
		if limits == nil {
			by = "position"
		}
		limits = append(limits, column+" "+op)
	}
	if limits == nil {
		return "all rows of " + name + map[bool]string{true: " in the order of " + by}[a.index > 0 || a.reverse] + hashed
	}
	return name + " by " + by + ": " + strings.Join(limits, ", ") + hashed
}
