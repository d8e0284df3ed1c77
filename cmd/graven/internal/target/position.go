package target

import (
	"fmt"
	"strconv"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// Reached says whether the log has a record seq.
func Reached(w View, seq uint64) error {
	if seq > w.Seq() {
		return fmt.Errorf("record %d: %w: the newest is %d", seq, base.ErrFuture, w.Seq())
	}
	return nil
}

// ViewAt understands AT: a seq (inclusive), an RFC 3339 time, a date (its end
// in UTC), or how long ago.
func ViewAt(w View, at string, now time.Time) (View, error) {
	if cli.AllDigits(at) {
		seq, err := strconv.ParseUint(at, 10, 64)
		if err != nil {
			return nil, cli.Usage("position %q: expected a seq up to %d", at, uint64(record.MaxInt))
		}
		return w.At(seq)
	}
	t, err := cli.ParseTime(at, now)
	if err != nil {
		return nil, err
	}
	return w.AtTime(t)
}
