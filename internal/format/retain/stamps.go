package retain

import (
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/stampkeys"
)

// Time stamps can only delay a destruction. A period starts no earlier than the first stamp of its record, and the present
// is no later than the newest stamp. So a wrong clock cannot shorten a period, and neither can a lying authority.

// IsInput reports whether the rule may read the key that an op writes: a fact, or a key of time stamps.
func IsInput(op *record.Op) bool { return IsFact(op) || stampkeys.Writes(op) }

// OnlyConfirmsClock reports whether a transaction does nothing else. A vault with time stamps may write it by itself.
func OnlyConfirmsClock(ops []record.Op) bool {
	return !slices.ContainsFunc(ops, func(op record.Op) bool {
		return !IsFact(&op) || string(op.Key) != ClockConfirmKey && (string(op.Key) != ClockJumpKey || op.Kind != record.OpDelete)
	})
}

// Stamped reports whether time stamps are the clock, which they are while the vault has an authority.
func (r *Reader) Stamped() bool { return len(r.stamping) > 0 && r.stamping[0].Live }

// stampedStart returns when the period of a record starts, if by the host's clock it starts at start. A record that was
// written while the vault had an authority waits for its stamp.
func (r *Reader) stampedStart(seq uint64, start time.Time) (t time.Time, known bool, err error) {
	if i := slices.IndexFunc(r.stamping, func(f Fact) bool { return f.Seq < seq }); i < 0 || !r.stamping[i].Live {
		return start, true, nil
	}
	if seq < r.stamp.from || seq >= r.stamp.to {
		f, err := r.log.FirstFact(stampkeys.StampPrefix, stampkeys.After(seq))
		to, at, ok := stampkeys.ParseStamp(f.Key)
		if err != nil || !ok {
			return start, !r.Stamped(), err
		}
		r.stamp.from, r.stamp.to, r.stamp.time = seq, to, at
	}
	if r.stamp.time.After(start) {
		start = r.stamp.time
	}
	return start, true, nil
}

// AssumeStamp makes [Reader.Now] answer as if a time stamp had just been taken. That is for previews: a shred or a
// disposal takes one first.
func (r *Reader) AssumeStamp() { r.assumesStamp = true }

// stampedNow returns the earlier of now and the newest stamp. Before the first stamp it is before all times.
func (r *Reader) stampedNow(now time.Time) (time.Time, error) {
	if !r.Stamped() || r.assumesStamp {
		return now, nil
	}
	f, err := r.log.Fact(stampkeys.Head)
	if err != nil || !f.Live {
		return time.Time{}, err
	}
	key, err := r.log.Value(f)
	_, at, ok := stampkeys.ParseStamp(string(key))
	switch {
	case err != nil || !ok:
		return time.Time{}, err
	case at.Before(now):
		return at, nil
	}
	return now, nil
}
