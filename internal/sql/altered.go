package sql

import (
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/bind"
	"graven/internal/sql/lineage"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// altered holds the notices about the definition of a table whose history or difference a statement has read.
type altered struct {
	sources map[*pastRows]bool // those that were asked already; a join scans one many times
	notices map[uint64]*sqlstate.Error
}

// noting returns rows, and has the statement end with a notice for each of the alterations.
func (s *Session) noting(p *pastRows, alterations func() ([]lineage.Alteration, error), rows versions) versions {
	a := &s.leftOutOf(p.table.Name).altered
	if a.sources[p] {
		return rows
	}
	if a.sources == nil {
		*a = altered{map[*pastRows]bool{}, map[uint64]*sqlstate.Error{}}
	}
	a.sources[p] = true
	list, err := alterations()
	if err == nil {
		list, err = s.withTakeover(p.table, list)
	}
	for i := 0; i < len(list) && err == nil; i++ {
		err = a.note(s.db.view(), p.table.Name, list[i])
	}
	if err != nil {
		return func(yield func(*lineage.Version, error) bool) { yield(nil, err) }
	}
	return rows
}

func (a *altered) note(w tables.View, table string, change lineage.Alteration) error {
	rec, _, err := recordAt(w, change.Seq)
	if err != nil {
		return err
	}
	if tx, ok := rec.Body.(*record.Tx); ok {
		a.notices[change.Seq] = sqlstate.New(sqlstate.Success, "table %q: record %d by actor %q %s", table, change.Seq, tx.Actor, change.What)
	}
	return nil
}

// retyped marks a column of a history or a difference that is text only because no other type holds all its values.
// Text would sort 9 after 100. present is the table's definition, and may be nil.
func retyped(present *tables.Table, c tables.Column) bind.Differences {
	if present == nil || !c.Typ.Elem().IsText() {
		return 0
	}
	switch now := present.ByNumber(c.Number); {
	case now == nil || now.Typ.Elem().IsText():
		return 0
	case now.Typ.Kind == types.Enum:
		return bind.Relabelled
	}
	return bind.Retyped
}

func (a *altered) tell(s *Session) {
	for _, seq := range slices.Sorted(maps.Keys(a.notices)) {
		s.tell("NOTICE", a.notices[seq])
	}
}
