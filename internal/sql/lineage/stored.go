package lineage

import (
	"errors"
	"iter"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/sql/tables"
)

// A Stage is the rows as they were stored between two replacements of all of them. Unlike [Lineage.History], it shows
// the copies that a rewrite has made.
type Stage struct {
	Table *tables.Table // the last definition
	Until uint64        // the record that ended the stage, or the greatest number

	stage *stage
	view  tables.View
}

// Stages returns those of the table, the oldest first.
func (l *Lineage) Stages() (list []Stage) {
	for i := range l.stages {
		s := &l.stages[i]
		list = append(list, Stage{s.last(), s.until, s, s.eras[len(s.eras)-1].end})
	}
	return list
}

// Keys yields an entry for each row, deleted ones included.
func (s Stage) Keys() iter.Seq2[ledger.Entry, error] {
	all := AllRows(s.Table)
	return s.view.List(ledger.Query{From: all.From, To: all.To, Deleted: true})
}

// Versions yields what was written under a key up to the end of the stage, the newest first. A delete has no values.
func (s Stage) Versions(key []byte) iter.Seq2[*Version, error] {
	return sequence(func(emit func(Version) error) error {
		for e, err := range s.view.History(key) {
			if errors.Is(err, base.ErrNotFound) {
				return nil
			}
			if err != nil {
				return tables.LedgerError(err)
			}
			if err := emit(Version{Seq: e.Seq, Entry: e, view: s.view, table: s.stage.before(e.Seq + 1), asStored: true}); err != nil {
				return err
			}
		}
		return nil
	})
}

// KeyText returns the primary key as (id)=(7), or "" if the table had none.
func (v *Version) KeyText() (string, error) {
	if err := v.read(); err != nil || len(v.table.Primary) == 0 {
		return "", err
	}
	return v.table.KeyText(v.table.Primary, v.row), nil
}
