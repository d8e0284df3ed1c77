package layout

// A shared batch has the events of several data subjects (docs/format.md §58). A package that selects it only through some of
// them discloses only their lines (§31.13).

import (
	"fmt"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack"
)

// SharedVersion is the first version of the format that knows shared batches.
const SharedVersion = 5

// IsShared reports whether an op puts a shared batch that is encrypted.
func IsShared(op *record.Op) bool {
	if !retain.IsShared(op) {
		return false
	}
	_, err := encryption.ParseName(op.Enc)
	return err == nil
}

// Discloses reports whether the entry of a shared batch must have the lines of a data subject, unless they are erased.
func (s *Selected) Discloses(pseudonym string) bool {
	return s.Persons == nil || slices.Contains(s.Persons, pseudonym)
}

// AttachedLines returns the entry of [Named] that attaches a data subject's lines of a shared batch.
func AttachedLines(op *record.Op, pseudonym string) Digest {
	return DigestOf(fmt.Appendf(nil, "lines %s %d %s", pseudonym, op.N, op.StoredKey()))
}

func ofPerson(pseudonym string) retention.Scope {
	return retention.Scope{Kind: retention.OfPseudonym, Value: pseudonym}
}

// ByPerson reports whether a filter names a data subject.
func (p *Plan) ByPerson() bool {
	return slices.ContainsFunc(p.Filters, func(s retention.Scope) bool { return s.Kind == retention.OfPseudonym })
}

// PersonsIn returns the sorted pseudonyms that a filter names, and that have lines in a shared batch.
func (p *Plan) PersonsIn(r *Record, op *record.Op, facts Facts) ([]string, error) {
	keys, err := facts.Shares(r.Seq, op)
	named := map[string]bool{}
	for _, key := range keys {
		if p.holds[ofPerson(key.Pseudonym)] != nil {
			named[key.Pseudonym] = true
		}
	}
	return slices.Sorted(maps.Keys(named)), err
}

// selectLines selects a shared batch through its data subjects. s is what was decided about the op as a whole.
func (p *Plan) selectLines(r *Record, op *record.Op, s Selected, facts Facts) (Selected, error) {
	if s.Kind != "" && s.Omitted == "" || !p.ByPerson() || !IsShared(op) {
		return s, nil
	}
	tracked := p.Tracks(op)
	if kind, _ := p.kindOf(op, tracked); kind != KindKey {
		return s, nil
	}
	persons, err := p.PersonsIn(r, op, facts)
	if err != nil || len(persons) == 0 {
		return s, err
	}
	filed, err := p.filing(r, op, KindKey, facts)
	s = Selected{Kind: KindKey, Class: filed.Class, Tracked: tracked, First: s.First}
	if key := DigestOf(op.StoredKey()); !tracked && !p.all {
		_, known := p.filtered[key]
		s.First, p.filtered[key] = s.First || !known, true
	}
	for _, pseudonym := range persons {
		timely := p.selection.Dates.Contains(r.Parsed.Time) && slices.ContainsFunc(p.holds[ofPerson(pseudonym)], r.instant().Overlaps)
		if timely || p.attaches() && p.Named[AttachedLines(op, pseudonym)] {
			s.Persons = append(s.Persons, pseudonym)
		}
	}
	if s.Persons == nil {
		s.Omitted = OtherDate
	}
	return s, err
}

// LinesFitByOwnDate is [Plan.FitsByOwnDate] for a data subject's lines of a shared batch.
func (p *Plan) LinesFitByOwnDate(r *Record, op *record.Op, own []retention.Dates, pseudonym string) bool {
	return p.fitsByOwnDate(r, op, own, retain.DataKey{Pseudonym: pseudonym})
}

// EmptyLines counts the lines of shared batches that a package does not disclose, by why.
type EmptyLines struct{ Erased, Lost, Others uint64 }

// AddGone counts a line whose data key is gone.
func (n *EmptyLines) AddGone(loss retention.Loss) {
	if loss == "" {
		n.Erased++
	} else {
		n.Lost++
	}
}

// Count adds an entry to the counts of a report. An erased event counts as an erased value, and a lost one as a lost value.
func (p *Plan) Count(e *Entry, c *pack.Counts) {
	e.count(c)
	if e.File != "" && !e.Tracked && retain.IsFileMeta(e.Op) {
		p.fileMeta++
	}
	c.Erased += e.Empty.Erased
	c.Lost += e.Empty.Lost
	p.empty = EmptyLines{p.empty.Erased + e.Empty.Erased, p.empty.Lost + e.Empty.Lost, p.empty.Others + e.Empty.Others}
}

const emptyLines = "empty lines in the files of shared batches"

// HasEmptyLines reports whether the file of some shared batch lacks an event. Call it after the walk.
func (p *Plan) HasEmptyLines() bool { return p.empty.Erased+p.empty.Lost+p.empty.Others > 0 }

// GoneNotes says what the counts of lost values and of empty lines mean. Call it after the walk.
func (p *Plan) GoneNotes(c pack.Counts) (notes []string) {
	add := func(format string, n uint64) {
		if n > 0 {
			notes = append(notes, fmt.Sprintf(format, n))
		}
	}
	add("LOST values, which have no file and are in no table: %d. The log has written off their data keys; the trail names the records.", c.Lost-p.empty.Lost)
	add("ERASED events, which are "+emptyLines+": %d. The log has shredded their data keys.", p.empty.Erased)
	add("LOST events, which are "+emptyLines+": %d. The log has written off their data keys.", p.empty.Lost)
	add("Events of other data subjects, which are not selected and are "+emptyLines+": %d.", p.empty.Others)
	return notes
}
