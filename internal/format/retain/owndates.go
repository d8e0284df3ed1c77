package retain

// An imported file may be years older than its record. A writer keeps it under a hold with dates if its record, the date in
// its media type or a modification time in its metadata is within them. Later imports can change the metadata, so it never
// starts a period. The own dates of a batch of events are in eventdates.go.

import (
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// ownDates are the modification times that an import has recorded for a version, or the times that its events may have.
type ownDates struct {
	times []retention.Dates
	// unknown is set if metadata that may describe the version cannot be read here.
	unknown bool
}

// ownDatesOf finds none for a verifier, and for a value that is neither a file nor a batch.
func (r *Reader) ownDatesOf(u *Use) (d ownDates, err error) {
	if r.recorded || r.finder == nil || u.Op.Kind != record.OpPut || KindOf(u.Op) != KeyVersion || IsFileMeta(u.Op) {
		return d, nil
	}
	if b, is := r.batchOf(u); is {
		return r.eventDates(u, &b), nil
	}
	if date, claims := ClaimedDate(u.Op); claims {
		d.times = append(d.times, retention.Instant(date))
	}
	if w, ahead := r.log.(*watchedLog); ahead {
		w.fileMeta, w.users = true, true
	}
	for m, err := range r.finder.mentionsOf(*u) {
		if err != nil {
			return d, err
		}
		if d.unknown = d.unknown || m.unreadable; !m.modified.IsZero() {
			d.times = append(d.times, retention.Instant(m.modified))
		}
	}
	return d, nil
}

// OwnDates returns the dates that a writer has claimed for a version. unknown is set if metadata that may have more of them
// cannot be read.
func (r *Reader) OwnDates(u Use) (dates []retention.Dates, unknown bool, err error) {
	d, err := r.ownDatesOf(&u)
	return d.times, d.unknown, err
}

// appendHolds adds the holds on a scope whose dates fit a value.
func (r *Reader) appendHolds(rules []retention.Rule, s retention.Scope, u *Use) ([]retention.Rule, error) {
	var own *ownDates // nil until they are needed
	for _, h := range r.holds.byScope[s] {
		if h.dates.Contains(u.Time) {
			rules = append(rules, h.Rule)
			continue
		}
		if b, is := r.batchOf(u); is {
			rules = r.appendIfTouched(rules, h, u, &b, h.dates)
			continue
		}
		if own == nil {
			dates, err := r.ownDatesOf(u)
			if err != nil {
				return nil, err
			}
			own = &dates
		}
		switch {
		case slices.ContainsFunc(own.times, h.dates.Overlaps):
			h.Text += "; that includes files whose recorded modification time is within the dates"
		case own.unknown:
			h.Text += "; the file's recorded modification time may be within the dates, but its metadata is unreadable"
		default:
			continue
		}
		rules = append(rules, h.Rule)
	}
	return rules, nil
}

// DatedBy returns the earlier versions that a value can bring under a hold with dates, if it is the metadata of files.
func (r *Reader) DatedBy(u Use) ([]Use, error) {
	if !r.holds.dated || !IsFileMeta(u.Op) {
		return nil, nil
	}
	return r.described(u)
}
