package sql

import (
	"fmt"

	"graven/internal/format/record/retention"
	"graven/internal/sql/sqlstate"
)

// erasedEvents counts the empty lines of the shared batches that a statement has read. It does so by the keys of the batches,
// since a join may meet one many times.
type erasedEvents map[string]uint64

func (e *erasedEvents) add(batch []byte, lines uint64) {
	if *e == nil {
		*e = erasedEvents{}
	}
	if len(*e) < maxLeftOut {
		(*e)[string(batch)] = lines
	}
}

func (e erasedEvents) tell(s *Session) {
	var lines uint64
	for _, n := range e {
		lines += n
	}
	count := fmt.Sprint(lines, " erased or lost events of graven.events were")
	switch {
	case lines == 0:
		return
	case lines == 1:
		count = "1 erased or lost event of graven.events was"
	case len(e) == maxLeftOut:
		count = "at least " + count
	}
	n := sqlstate.New(sqlstate.Success, "%s left out", count)
	n.Cause = retention.ErrErased
	s.tell("NOTICE", n)
}
