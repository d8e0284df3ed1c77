package retain

import (
	"errors"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
)

// A stream may get its subject field after some batches, and an event may name its subject in a way that no writer reads. This
// file finds the owners of those batches.

// SubjectFields returns those that a stream has ever had. It finds none in a log without [Lookups].
func (r *Reader) SubjectFields(stream string) (fields []string, err error) {
	if r.finder == nil {
		return nil, nil
	}
	key := []byte(events.Prefix + stream)
	r.finder.dependOn(record.SpaceSystem, key)
	for u, err := range r.finder.values(record.SpaceSystem, key) {
		if err != nil {
			return nil, err
		}
		settings, _ := events.ParseType(u.Op.Type) // other settings have no field
		if settings.SubjectField != "" && !slices.Contains(fields, settings.SubjectField) {
			fields = append(fields, settings.SubjectField)
		}
	}
	return fields, nil
}

// StandsIn reports whether a pseudonym is not a person's, but the one that a key of a stream gets if its binding requires a
// subject and its events name none.
func (r *Reader) StandsIn(op *record.Op, pseudonym string) bool {
	stream := events.StreamOf(op.Key)
	if stream == "" || r.finder == nil {
		return false
	}
	if r.standIns[stream] == nil {
		r.standIns[stream], _ = r.finder.Pseudonyms(events.KeyPrefix(stream)) // without the keyring, it counts as a person's
	}
	return slices.Contains(r.standIns[stream], pseudonym)
}

// addEventOwners adds the subjects that the events of a batch may name in the subject fields of their stream.
func (r *Reader) addEventOwners(o *Owners, u Use, batch events.Batch) error {
	fields, err := r.SubjectFields(batch.Stream)
	fields = slices.DeleteFunc(fields, func(field string) bool { return batch.Shared && field == batch.SubjectField })
	if err != nil || len(fields) == 0 {
		return err
	}
	subjects := map[string]bool{}
	text, unreadable := r.finder.Plaintext(u)
	if unreadable == nil {
		var namers []events.Namer
		for _, field := range fields {
			namers = append(namers, events.NewNamer(field))
		}
		unreadable = batch.Each(text, func(e *events.Event) error {
			for _, n := range namers {
				n.Add(subjects, e)
			}
			return nil
		})
	}
	o.Unknown = unreadable != nil && !errors.Is(unreadable, retention.ErrErased)
	for subject := range subjects {
		r.addOwner(o, subject)
	}
	return nil
}
