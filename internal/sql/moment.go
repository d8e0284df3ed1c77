package sql

import (
	"errors"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// moment is a position that tables are read at.
type moment struct {
	slot    int             // of the session's readers; 0: the present
	catalog *tables.Catalog // the tables of that time
	view    tables.View     // nil: it is the present, or nobody can say before the statement runs
	chain   *chain          // what stands before the statement; nil: nothing does
}

// then makes tables that say nothing themselves be read at a moment, until the function that it returns is called.
func (b *planner) then(m moment) (back func()) {
	around, c := b.around, b.Catalog
	b.around, b.Catalog = m, m.catalog
	return func() { b.around, b.Catalog = around, c }
}

// then finds an older position. What is still to come is refused, and so is what came after a transaction began: the
// same question has the same answer whenever it is asked.
func (s *Session) then(text string) (tables.View, error) {
	w := s.db.view()
	if s.settings["graven.as_of"] == "" {
		now, err := s.reader(false)
		if err != nil {
			return nil, err
		}
		w = now.View
	}
	at, err := s.positionOf(w, text)
	if err != nil || at.Seq() < w.Seq() {
		return at, err
	}
	if _, err := types.Parse(types.Of(types.Int8), text); err == nil {
		return at, nil
	}
	v, err := s.ParseValue(types.Of(types.TimestampTZ), text)
	if err != nil || !types.Time(v.(int64)).After(s.db.opts.Now()) {
		return at, err
	}
	last, err := writtenAt(w, w.Seq()) // a clock that was set back is behind the log
	if err == nil && v.(int64) > types.Moment(last) {
		err = sqlstate.New(sqlstate.InvalidParameter, "AS OF %s: that time is in the future", types.Format(types.Of(types.TimestampTZ), v))
	}
	return at, err
}

// positionOf finds what the ledger was at a time, or right after a record. A time is the whole microsecond that it names:
// records have more digits than SQL shows, and who asks for the time that he sees wants the record.
//
// A time without an offset is in the session's time zone, and a date is the start of that day.
func (s *Session) positionOf(w tables.View, text string) (tables.View, error) {
	if n, err := types.Parse(types.Of(types.Int8), text); err == nil {
		if n.(int64) < 0 {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "AS OF record %s: expected 0 or more", text)
		}
		at, err := w.At(uint64(n.(int64)))
		if errors.Is(err, base.ErrFuture) {
			return nil, sqlstate.New(sqlstate.InvalidParameter, "AS OF record %s: the newest record is %d", text, w.Seq())
		}
		return at, tables.LedgerError(err)
	}
	t, err := s.ParseValue(types.Of(types.TimestampTZ), text)
	if err != nil {
		return nil, err
	}
	// No record is outside these years, and a request to a server cannot name every other time.
	year := func(n int) int64 { return types.Moment(time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC)) }
	end := types.Time(min(max(t.(int64), year(1000)), year(9999))).Add(time.Microsecond - 1)
	at, err := w.AtTime(end)
	if err != nil {
		if first, e := writtenAt(w, 0); e == nil && first.After(end) {
			refused := sqlstate.New(sqlstate.InvalidParameter, "AS OF %s: the vault begins at %s", types.Format(types.Of(types.TimestampTZ), t), momentText(first))
			if _, err := time.Parse(time.DateOnly, text); err == nil && first.Sub(end) < 24*time.Hour {
				refused.Hint = "In AS OF, a date means the start of that day. Give a time of that day, or leave out AS OF for the present."
			}
			return nil, refused
		}
	}
	return at, tables.LedgerError(err)
}

// writtenAt is the time of a record.
func writtenAt(w tables.View, seq uint64) (time.Time, error) {
	rec, _, err := recordAt(w, seq)
	if err != nil {
		return time.Time{}, err
	}
	return rec.Time, nil
}

// recordAt reads a record of the log, and its line.
func recordAt(w tables.View, seq uint64) (*record.Record, []byte, error) {
	return parseRecord(w.Record(seq))
}

// parseRecord parses the result of reading a record.
func parseRecord(line []byte, err error) (*record.Record, []byte, error) {
	if err != nil {
		return nil, nil, tables.LedgerError(err)
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, nil, tables.LedgerError(errors.Join(base.ErrDamaged, err))
	}
	return rec, line, nil
}

// momentText is a time as SQL shows it.
func momentText(t time.Time) string {
	return types.Format(types.Of(types.TimestampTZ), types.Moment(t))
}
