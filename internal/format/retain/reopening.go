package retain

// An event starts the periods that wait for it. A reopening makes what was written since that event wait for the next one
// (docs/format.md §56.3). A writer keeps more than a verifier demands: it lets every value wait for an event that follows it.

import (
	"slices"

	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// ReopenPrefix begins the facts of reopenings. A scope follows.
const ReopenPrefix = Prefix + "reopen/"

// PreludeID returns the idempotency id of the reopening that a writer puts before an event with an id.
func PreludeID(id string) string { return record.IDOf([]byte("before " + id)).Hex() }

// startingEvent returns the record of the event that counts for a value, or 0 if the value still waits. reopened is the
// reopening that it waits or has waited behind, or 0.
func (r *Reader) startingEvent(u *Use) (event, reopened uint64, err error) {
	events, err := r.recordsCovering(EventPrefix, u)
	if err != nil || len(events) == 0 {
		return 0, 0, err
	}
	earlier, _ := slices.BinarySearch(events, u.Seq)
	if earlier == 0 {
		return events[0], 0, nil
	}
	closed := events[earlier-1]
	if r.reopens {
		reopenings, err := r.recordsCovering(ReopenPrefix, u)
		if err != nil {
			return 0, 0, err
		}
		reopened = firstAfter(reopenings, closed)
	}
	if r.recorded && reopened == 0 {
		return closed, 0, nil
	}
	return firstAfter(events, max(reopened, closed)), reopened, nil
}

// firstAfter returns the first of some sorted records that follows another, or 0.
func firstAfter(records []uint64, seq uint64) uint64 {
	if i, _ := slices.BinarySearch(records, seq+1); i < len(records) {
		return records[i]
	}
	return 0
}

// recordsCovering returns the records of all events, or of all reopenings, whose scope selects a value, in order.
func (r *Reader) recordsCovering(prefix string, u *Use) (records []uint64, err error) {
	newest, _, err := r.covering(prefix, u)
	for _, f := range newest {
		versions := []Fact{f}
		if r.reopens && err == nil { // otherwise each has one version
			versions, err = history(r.log, f.Key)
		}
		for _, v := range versions {
			records = append(records, v.Seq)
		}
	}
	slices.Sort(records)
	return records, err
}

// TakesEvent reports whether a scope has had no event, or was reopened after its last one.
func TakesEvent(log Log, s retention.Scope) (bool, error) {
	event, err := log.Fact(EventPrefix + ScopeText(s))
	if err != nil || event.Seq == 0 {
		return err == nil, err
	}
	reopening, err := log.Fact(ReopenPrefix + ScopeText(s))
	return reopening.Seq > event.Seq, err
}

func (j *factJudge) event(c change) error {
	s, err := j.undated(c, EventPrefix)
	if err != nil {
		return err
	}
	if takes, err := TakesEvent(j.log, s); takes || err != nil || j.tx.Rehearsal && j.puts(ReopenPrefix+ScopeText(s)) {
		return err
	}
	return breach("record %d already has the event for %v", c.last.Seq, s).because(errreason.PeriodFixed)
}

// MayBeClosed reports whether some event can select values of a scope. It is false for a scope whose name is mistyped,
// unless the vault has events with other kinds of scopes.
func MayBeClosed(log Log, s retention.Scope) (bool, error) {
	for _, kind := range scopeKinds {
		under := EventPrefix + string(kind) + ":"
		isName := s.Kind == retention.OfKey || s.Kind == retention.OfPrefix
		var exact []string
		switch {
		case isName && kind == retention.OfPrefix:
			for n := range len(s.Value) + 1 {
				exact = append(exact, under+s.Value[:n])
			}
		case kind == s.Kind:
			exact = []string{under + s.Value}
		}
		for _, key := range exact {
			if f, err := log.Fact(key); f.Live || err != nil {
				return f.Live, err
			}
		}
		if s.Kind == retention.OfPrefix && (kind == retention.OfPrefix || kind == retention.OfKey) {
			under += s.Value
		} else if exact != nil {
			continue
		}
		if f, err := first(log, under); f.Live || err != nil {
			return f.Live, err
		}
	}
	return false, nil
}
