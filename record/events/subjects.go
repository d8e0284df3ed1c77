package events

import (
	"errors"
	"fmt"

	"graven/internal/format/subjects"
)

// ErrSeveralSubjects means that an event names several data subjects. It could be erased with only one of them.
var ErrSeveralSubjects = errors.New("an event names several data subjects, but could be erased with only one")

// CheckSubject returns an error that matches [ErrSeveralSubjects] if an object names anyone but its [Event.Subject] in a field, or
// in that field of its wrapper's copy. The rule is for new events only.
func (e *Event) CheckSubject(field string) error {
	if field == "" || !e.IsJSON() {
		return nil
	}
	subject := e.Subject(field)
	isOther := func(value []byte) bool {
		other := subjectIn(value)
		if subject != "" && other == "" { // it may name someone in a way that no subject can
			return value[0] == '{' || value[0] == '"' && len(value) > 2
		}
		return other != "" && !subjects.Same(other, subject)
	}
	if e.visitAll(field, isOther) || subject != "" && e.visitAll("@wrapper."+field, isOther) {
		return fmt.Errorf(`%w: the field %q has more than one; send an event for each person, or name a field with one person with "graven events set STREAM --subject-field FIELD"`, ErrSeveralSubjects, field)
	}
	return nil
}
