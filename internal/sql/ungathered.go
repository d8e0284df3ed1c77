package sql

import (
	"context"
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// perform runs a statement that reads or writes tables.
//
// To gather a subquery for a join computes its columns for all rows, including those that join with nothing. A cast may
// fail for such a row although the result does not need it. Then the statement runs again without gathering, unless it
// has returned rows already.
func (p *Prepared) perform(ctx context.Context, args []any, give func(row []any) error) (string, error) {
	s := p.session
	if p.gathers == 0 {
		return p.try(ctx, args, give)
	}
	undo := func() {}
	if _, reads := p.parsed.Statement.(*syntax.Query); !reads && s.txn != nil {
		t, waiting := s.txn, s.txn.waiting
		s.pin()
		mark := t.reader.Mark()
		defer t.reader.Release(mark)
		undo = func() {
			t.waiting = waiting
			t.reader.Rewind(mark)
		}
	}
	gave, completed := false, s.joinSpace.Completed
	tag, err := p.try(ctx, args, func(row []any) error {
		gave = true
		return give(row)
	})
	if err == nil || gave || !isAboutValues(err) || s.joinSpace.Completed-completed >= p.gathers {
		return tag, err
	}
	undo()
	defer func(before bool) { s.joinSpace.NoGathering, p.catalog = before, nil }(s.joinSpace.NoGathering)
	s.joinSpace.NoGathering, p.catalog = true, nil // so it is planned again, now and for the next run
	return p.try(ctx, args, give)
}

// isAboutValues reports whether an error is one of cardinality or a data exception.
func isAboutValues(err error) bool {
	code := string(sqlstate.Of(err))
	return strings.HasPrefix(code, "21") || strings.HasPrefix(code, "22")
}
