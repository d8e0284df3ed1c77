package sql

import (
	"errors"
	"strconv"

	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// within is [Session.then] for a position that must not be after w.
func (s *Session) within(w tables.View, text string) (tables.View, error) {
	at, err := s.then(text)
	if err != nil {
		return nil, err
	}
	if at.Seq() > w.Seq() {
		return nil, sqlstate.New(sqlstate.InvalidParameter, "FOR SYSTEM_TIME %s: the query reads the ledger only up to record %d", text, w.Seq())
	}
	return at.In(record.SpaceSQL), nil
}

// periodBound is a record number or a time, with the range that the ledger covers in the same unit.
type periodBound struct {
	value, first, last int64
	isTime             bool
}

func (s *Session) periodBound(w tables.View, text string) (periodBound, error) {
	if n, err := types.Parse(types.Of(types.Int8), text); err == nil {
		return periodBound{value: n.(int64), last: int64(w.Seq())}, nil
	}
	t, err := s.ParseValue(types.Of(types.TimestampTZ), text)
	if err != nil {
		return periodBound{}, err
	}
	first, err1 := writtenAt(w, 0)
	last, err2 := writtenAt(w, w.Seq())
	return periodBound{t.(int64), types.Moment(first), types.Moment(last), true}, errors.Join(err1, err2)
}

func (b periodBound) String() string {
	if b.isTime {
		return types.Format(types.Of(types.TimestampTZ), b.value)
	}
	return strconv.FormatInt(b.value, 10)
}

// periodOf returns the first and the last position of a period. The period may begin before the vault and end after w.
// closed includes its end.
func (s *Session) periodOf(w tables.View, fromText, toText string, closed bool) (first, last uint64, empty bool, err error) {
	from, err := s.periodBound(w, fromText)
	if err != nil {
		return 0, 0, false, err
	}
	to, err := s.periodBound(w, toText)
	if err != nil || to.value < to.first {
		return 0, 0, true, err
	}
	if !closed {
		to.value--
	}
	if to.value < to.first || from.isTime == to.isTime && from.value > to.value {
		return 0, 0, true, nil
	}
	from.value, to.value = max(from.value, from.first), min(to.value, to.last)
	start, err := s.within(w, from.String())
	if err != nil {
		return 0, 0, false, err
	}
	end, err := s.positionOf(w, to.String())
	if err != nil {
		return 0, 0, false, err
	}
	return start.Seq(), end.Seq(), start.Seq() > end.Seq(), nil
}
