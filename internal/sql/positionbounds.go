package sql

import (
	"database/sql/driver"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/sql/engine"
	"graven/internal/sql/fastpath"
	"graven/internal/sql/tables"
	"graven/internal/sql/types"
)

// positionBound compares the column seq or time of a history with a value.
type positionBound struct {
	column, op string
	value      driver.Value
}

// positionLimits adds the limits on seq and time to a choice, and returns their names. An upper bound alone saves nothing.
func (p *pastRows) positionLimits(c *engine.Choice, q engine.Question) (names []string) {
	var uses []int
	for i, l := range q.Limits {
		own := l.Column - len(p.table.Columns)
		if own >= 0 && own < len(p.own) && (p.own[own].Name == "seq" || p.own[own].Name == "time") && l.Op != "" && strings.Trim(l.Op, "<=>") == "" {
			names, uses = append(names, p.own[own].Name+l.Op), append(uses, i)
		}
	}
	if !slices.ContainsFunc(names, func(name string) bool { return !strings.Contains(name, "<") }) || !p.session.db.fast.Take(fastpath.PastByPosition) {
		return nil
	}
	c.Uses, c.Rows = append(c.Uses, uses...), max(c.Rows/8, 1)
	return names
}

func splitPosition(name string) (column, op string) {
	column = strings.TrimRight(name, "<=>")
	return column, name[len(column):]
}

// positionBounds gives the limits of a plan their values, which are the last arguments.
func positionBounds(names []string, args []driver.Value) (list []positionBound) {
	for i, name := range names {
		column, op := splitPosition(name)
		list = append(list, positionBound{column, op, args[len(args)-len(names)+i]})
	}
	return list
}

// recordsWithin returns a range of the records of w that includes all within some bounds. It is empty if first > last.
func recordsWithin(w tables.View, bounds []positionBound) (first, last uint64, err error) {
	last = w.Seq()
	for _, b := range bounds {
		v, known := b.value.(int64)
		if !known { // nothing compares with NULL
			return 1, 0, nil
		}
		before, upTo := v-1, v // the last record before the value, and the last one that is not after it
		if b.column == "time" {
			before, err = recordBefore(w, v)
			if upTo = int64(w.Seq()); err == nil && v != types.InfiniteFuture {
				upTo, err = recordBefore(w, v+1)
			}
			if err != nil {
				return 0, 0, err
			}
		} else if v < 0 {
			before = -1
		}
		switch b.op {
		case ">":
			before = min(upTo, int64(w.Seq()))
		case "<":
			upTo = before
		}
		if b.op[0] != '<' {
			first = max(first, uint64(max(before, -1)+1))
		}
		if b.op[0] != '>' {
			if upTo < 0 {
				return 1, 0, nil
			}
			last = min(last, uint64(upTo))
		}
	}
	return first, last, nil
}

// recordBefore returns the last record of w whose time is before a moment, or -1.
func recordBefore(w tables.View, moment int64) (int64, error) {
	first, err1 := writtenAt(w, 0)
	last, err2 := writtenAt(w, w.Seq())
	switch err := errors.Join(err1, err2); {
	case err != nil || moment <= types.Moment(first):
		return -1, err
	case moment > types.Moment(last):
		return int64(w.Seq()), nil
	}
	at, err := w.AtTime(types.Time(moment).Add(-time.Nanosecond))
	if errors.Is(err, base.ErrNotFound) { // a server has no proof of a time at which the log had only record 0
		return 0, nil
	}
	if err != nil {
		return 0, tables.LedgerError(err)
	}
	return int64(at.Seq()), nil
}
