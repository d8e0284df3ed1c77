package layout

// In version 3, the package of a matter also has what its holds keep beyond their scopes. Finding that takes the keyring,
// so the writer names those ops, and a verifier checks only that they are in the log.

import (
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// AttachedDigest returns the entry of [Named] that attaches a put or a delete.
func AttachedDigest(op *record.Op) Digest {
	return DigestOf(fmt.Appendf(nil, "version %d %s", op.N, op.StoredKey()))
}

func (p *Plan) attaches() bool {
	return p.Version >= 3 && p.selection.Hold != "" || p.selection.OwnDates
}

// attachedKind returns the kind of an attached op, or "". own is the kind that it has within the prefix and the tables.
func (p *Plan) attachedKind(op *record.Op, own string) string {
	switch {
	case !p.attaches() || !op.Kind.WritesKey() || !p.Named[AttachedDigest(op)]:
	case op.Space == record.SpaceTags:
		return KindObjectTags
	case retain.KindOf(op) == retain.KeyVersion:
		return KindKey
	case own == KindRow:
		return KindRow
	}
	return ""
}

// selectAttached makes an op an entry, whatever else was decided about it.
func (p *Plan) selectAttached(r *Record, op *record.Op, s Selected, facts Facts) (Selected, error) {
	filed, err := p.filing(r, op, s.Kind, facts)
	s.Class = filed.Class
	return s, err
}

// Within reports whether a version of a key or a row is within the selection's prefix, tables and dates.
func (p *Plan) Within(r *Record, op *record.Op) bool {
	kind, _ := p.kindOf(op, false)
	return (kind == KindKey || kind == KindRow) && p.selection.Dates.Contains(r.Parsed.Time)
}

// HoldsFor reports whether the matter would hold an op that had a pseudonym.
func (p *Plan) HoldsFor(r *Record, op *record.Op, pseudonym string) bool {
	_, during := p.holdsOn(op, retain.DataKey{Pseudonym: pseudonym}, r.instant())
	return during
}

// Dated reports whether the selection or one of the matter's holds has dates.
func (p *Plan) Dated() bool { return p.dated }

// FitsByOwnDate reports whether a version that is omitted for the date of its record is selected by one of its own dates.
// Those count for the dates of a hold, and for those of the selection if it has OwnDates or they are those of events.
func (p *Plan) FitsByOwnDate(r *Record, op *record.Op, own []retention.Dates, facts Facts) (bool, error) {
	filed, err := p.filing(r, op, KindKey, facts)
	return p.fitsByOwnDate(r, op, own, filed), err
}

func (p *Plan) fitsByOwnDate(r *Record, op *record.Op, own []retention.Dates, filed retain.DataKey) bool {
	either := append(slices.Clip(own), r.instant())
	held := slices.ContainsFunc(either, func(t retention.Dates) bool {
		_, during := p.holdsOn(op, filed, t)
		return during
	})
	return held && p.selects(r, op, own)
}

func (p *Plan) selects(r *Record, op *record.Op, own []retention.Dates) bool {
	_, notEvents := events.ParseBatch(op.Key, op.Type)
	dates := p.selection.Dates
	return dates.Contains(r.Parsed.Time) || (p.selection.OwnDates || notEvents == nil) && slices.ContainsFunc(own, dates.Overlaps)
}

// HoldsRespelled reports whether a scope of the matter names a version of a key only in another Unicode spelling.
func (p *Plan) HoldsRespelled(r *Record, op *record.Op, own []retention.Dates) bool {
	if kind, _ := p.kindOf(op, false); kind != KindKey || !p.selects(r, op, own) {
		return false
	}
	for scope, ranges := range p.holds {
		fits := func(d retention.Dates) bool { return d.Contains(r.Parsed.Time) || slices.ContainsFunc(own, d.Overlaps) }
		if retain.SelectsRespelled(scope, string(op.Key)) && slices.ContainsFunc(ranges, fits) {
			return true
		}
	}
	return false
}

// HoldsStrayEvents reports whether a scope of the matter names hours that a batch touches, although it is filed under another.
func (p *Plan) HoldsStrayEvents(r *Record, op *record.Op, own []retention.Dates) bool {
	b, err := events.ParseBatch(op.Key, op.Type)
	if kind, _ := p.kindOf(op, false); err != nil || kind != KindKey || !p.selects(r, op, own) {
		return false
	}
	own = append(slices.Clip(own), r.instant())
	for scope, ranges := range p.holds {
		stream, hours, _ := retain.HeldHours(scope)
		fits := func(d retention.Dates) bool { return retain.TouchesAll(own, retain.InZoneOf(hours, &b), d) }
		if stream == b.Stream && slices.ContainsFunc(ranges, fits) {
			return true
		}
	}
	return false
}

func (r *Record) instant() retention.Dates { return retention.Instant(r.Parsed.Time) }

// goesByOwnDates reports whether the selection, or a hold of its matter, takes files by their own dates.
func (p *Plan) goesByOwnDates() bool {
	return p.selection.OwnDates || slices.ContainsFunc(p.Scopes, func(s retention.Scope) bool { return s.Kind == retention.OfDates })
}

// OwnDatesNote is in the report of each package that may have files because of their own dates.
const OwnDatesNote = "NOT PROVEN: that a file which is selected by its own date has that date, and that no such file is missing. " +
	"The date is the claim of the file's writer, and the vault has chosen the files."

// attachedNote is in the report of each package of version 3.
const attachedNote = "NOT PROVEN: that the later S3 tags, the file metadata and the versions from before a binding belong to the matter, " +
	"and that none is missing. The vault has chosen them."
