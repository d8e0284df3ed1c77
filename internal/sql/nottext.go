package sql

import (
	"strconv"

	"graven/internal/sql/sqlstate"
)

// notText has the rows of graven.keys whose value a statement has read as NULL, because its bytes are no text. A search
// that did not say so would seem to have found nothing in them.
type notText struct{ rows map[int64]struct{} }

func (n *notText) add(row int64) {
	if n.rows == nil {
		n.rows = map[int64]struct{}{}
	}
	if len(n.rows) < maxLeftOut {
		n.rows[row] = struct{}{}
	}
}

func (n *notText) tell(s *Session) {
	count := strconv.Itoa(len(n.rows)) + " values of graven.keys were"
	switch len(n.rows) {
	case 0:
		return
	case 1:
		count = "1 value of graven.keys was"
	case maxLeftOut:
		count = "at least " + count
	}
	s.tell("NOTICE", sqlstate.New(sqlstate.Success, "%s skipped as not UTF-8 text, and read as NULL; the column value_bytes has the bytes", count))
}
