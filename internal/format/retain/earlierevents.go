package retain

import (
	"errors"
	"slices"

	"graven/record"
	"graven/record/events"
	"graven/record/retention"
)

// A stream may get its subject field after some batches. This file finds the owners of those batches.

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

// addEventOwners adds the subjects that the events of a batch name in the other subject fields of their stream.
func (r *Reader) addEventOwners(o *Owners, u Use, batch events.Batch) error {
	fields, err := r.SubjectFields(batch.Stream)
	fields = slices.DeleteFunc(fields, func(field string) bool { return field == batch.SubjectField })
	if err != nil || len(fields) == 0 {
		return err
	}
	subjects := map[string]bool{}
	text, unreadable := r.finder.Plaintext(u)
	if unreadable == nil {
		unreadable = batch.Each(text, func(e *events.Event) error {
			for _, field := range fields {
				subjects[e.Subject(field)] = true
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
