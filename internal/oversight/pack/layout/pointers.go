package layout

// Pointers lead a search with dates to the batches of other hours (docs/format.md §54.9). A verifier needs the ranges before the
// trail, so the basis has one pointer for each such hour. The trail has all pointers, and shows that no hour is missing.

import (
	"cmp"
	"fmt"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
)

// DeclarationRange returns the key that says whether a stream has pointers.
func DeclarationRange(stream string) Range {
	return keyRange(record.SpaceSystem, []byte(events.Prefix+stream))
}

func (p *Plan) isDeclaration(op *record.Op) bool {
	q := p.selection.Events
	return p.Version >= SearchVersion && q != nil && op.Kind.WritesKey() && op.Space == record.SpaceSystem && string(op.Key) == events.Prefix+q.Stream
}

// IsPointer reports whether a key is in the ranges of pointers.
func (p *Plan) IsPointer(space byte, key []byte) bool {
	return slices.ContainsFunc(p.Pointers, func(r Range) bool { return r.Holds(space, key) })
}

// followPointers finds the ranges of pointers, and returns those of the batches.
func (p *Plan) followPointers(basis Basis) ([]events.KeyRange, error) {
	q, hasPointers := &p.search.Query, false
	for _, v := range basis {
		if p.isDeclaration(&v.Op) {
			hasPointers = v.Op.HasValue() && events.HasPointers(v.Op.Type)
		}
	}
	if !hasPointers || !q.Dated() {
		from, to := (&events.Query{Stream: q.Stream}).Keys()
		return []events.KeyRange{{From: from, To: to}}, nil
	}
	for _, keys := range q.PointerKeys() {
		p.Pointers = append(p.Pointers, Range{record.SpaceUser, keys.From, keys.To})
	}
	hours := events.NewHours(q)
	for _, v := range basis {
		if v.Op.Space != record.SpaceUser {
			continue
		}
		if touches, err := hours.Add(v.Op.Key, v.Op.Type); !touches || !p.IsPointer(v.Op.Space, v.Op.Key) {
			return nil, cmp.Or(err, fmt.Errorf("the key %.200q is not a pointer that touches the dates", v.Op.Key))
		}
	}
	return hours.Keys(), nil
}

// MissingHour returns the key prefix of the hour to which a pointer leads the search, or "" if it leads to none outside the ranges.
// The error is that of [events.ParsePointer].
func (p *Plan) MissingHour(key []byte, mediaType string) (prefix string, _ error) {
	pointer, err := events.ParsePointer(key, mediaType)
	if err != nil || !pointer.Span.Touches(p.search.Dates()) {
		return "", err
	}
	start, _ := (&events.Query{Stream: pointer.Stream, From: pointer.Hour}).Keys()
	if p.Tracks(&record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: start}) {
		return "", nil
	}
	return string(start), nil
}

// checkPointer requires that an op in the ranges of pointers is one, and that the package has the batches to which it leads.
func (p *Plan) checkPointer(op *record.Op) error {
	missing, err := p.MissingHour(op.Key, op.Type)
	if err = cmp.Or(events.CheckVersion(op.Key, op.N, op.HasValue()), err); err != nil || missing == "" {
		return err
	}
	return fmt.Errorf("the package is incomplete: the pointer %.200q leads to the batches under %q, which it does not list", op.Key, missing)
}
