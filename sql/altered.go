package sql

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/record"
	"graven/sql/internal/lineage"
	"graven/sql/internal/tables"
	"graven/sql/sqlstate"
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
		if change.AsText != nil {
			a.notices[change.Seq].Hint = fmt.Sprintf("Only text holds the old and the new values of %s, so a history or a difference that has both "+
				"compares and sorts them as text. Cast them first.", quotedList(change.AsText))
		}
	}
	return nil
}

func quotedList(names []string) string { return `"` + strings.Join(names, `", "`) + `"` }

func (a *altered) tell(s *Session) {
	for _, seq := range slices.Sorted(maps.Keys(a.notices)) {
		s.tell("NOTICE", a.notices[seq])
	}
}
