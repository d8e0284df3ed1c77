package events

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"graven/internal/format/notice"
	"graven/internal/format/subjects"
	"graven/internal/util/lazy"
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
		return fmt.Errorf(`%w: the field %q has more than one; send an event for each person, or name a field with one person with "%w"`, ErrSeveralSubjects, field, notice.Run("graven events set STREAM --subject-field FIELD"))
	}
	return nil
}

// CertainSubject is [Event.Subject], and also reads JSON with NaN and logfmt if those leave no doubt.
func (e *Event) CertainSubject(field string) string {
	if field == "" || e.IsJSON() {
		return e.Subject(field)
	}
	object := e.converted()
	if object.CheckSubject(field) != nil || !object.complete && !hasOnePlainPair(e.Line, field) {
		return ""
	}
	return object.Subject(field)
}

// hasOnePlainPair reports whether a line has a name once, and it is clear where its value ends. In user=Ann Lee it is not.
func hasOnePlainPair(line []byte, name string) bool {
	if bytes.Count(line, []byte(name+"=")) != 1 {
		return false
	}
	end := -1
	for p := range pairsOf(line) {
		switch {
		case end >= 0:
			return skipSpace(line, end) == p.start
		case string(p.name) != name || !p.isPlain():
		case bytes.HasPrefix(p.value, []byte(`"`)):
			return true
		default:
			end = p.end
		}
	}
	return end >= 0 && skipSpace(line, end) == len(line)
}

// Namer finds everyone whom a field may name, in events that were filed without a subject. It errs towards too many.
type Namer struct {
	field string
	loose *regexp.Regexp // the field's last name in any text, and the blanks and quotation marks before its value
}

const maxNameWords = 8

var (
	scalar = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*`)
	// looseValue has the first words of a value whose end is unknown.
	looseValue = lazy.Regexp(`^[^"\\\x00-\x1f]{1,200}`)
)

// NewNamer returns that of a field.
func NewNamer(field string) Namer {
	last := field[strings.LastIndexByte(field, '.')+1:]
	return Namer{field, regexp.MustCompile(`(?:^|\W)` + regexp.QuoteMeta(strings.ToValidUTF8(last, "")) + `[\\"' ]*[:=][\\"' \[]*`)}
}

// Add puts the possible subjects of an event into a set.
func (n Namer) Add(names map[string]bool, e *Event) {
	if !utf8.Valid(e.Line) {
		n.Add(names, &Event{Line: fromLatin1(e.Line)})
	}
	e.visitAll(n.field, func(value []byte) bool {
		for _, part := range scalar.FindAll(value, -1) { // an object may have the id in any member
			names[subjectIn(part)] = true
		}
		return false
	})
	if e.IsJSON() {
		return
	}
	for _, at := range n.loose.FindAllIndex(e.Line, -1) {
		value := looseValue().Find(e.Line[at[1]:])
		for end, words := 1, 0; end <= len(value) && words < maxNameWords; end++ {
			if next := byteAt(value, end); !isNameByte(next) || next == '.' && !isNameByte(byteAt(value, end+1)) {
				names[string(value[:end])], words = true, words+1
			}
		}
	}
}
