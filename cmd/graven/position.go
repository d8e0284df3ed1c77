package main

import (
	"fmt"
	"strconv"
	"time"

	"graven"
	"graven/record"
)

// reached says whether the log has a record seq.
func reached(w view, seq uint64) error {
	if seq > w.Seq() {
		return fmt.Errorf("record %d: %w: the newest is %d", seq, graven.ErrFuture, w.Seq())
	}
	return nil
}

// viewAt understands AT: a seq (inclusive), an RFC 3339 time, a date (its end
// in UTC), or how long ago.
func viewAt(w view, at string, now time.Time) (view, error) {
	if allDigits(at) {
		seq, err := strconv.ParseUint(at, 10, 64)
		if err != nil {
			return nil, usage("position %q: expected a seq up to %d", at, uint64(record.MaxInt))
		}
		return w.At(seq)
	}
	t, err := parseTime(at, now)
	if err != nil {
		return nil, err
	}
	return w.AtTime(t)
}
