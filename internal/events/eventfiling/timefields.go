package eventfiling

// No list of vendors' names for the time is ever complete. So while all events are untimed, the filer keeps the fields that have
// a time in each of them, and the warning names the command that sets one.

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/events"
)

// The search for candidates in one event is bounded by these.
const (
	maxCandidates = 8
	maxTried      = 256      // fields
	maxLine       = 64 << 10 // bytes of an event, which is read once for each field
	maxLevels     = 5
)

// candidates are names of fields, the likeliest first, each followed by a line feed. A string keeps [Counts] comparable.
type candidates string

func (c candidates) names() []string {
	return strings.FieldsFunc(string(c), func(r rune) bool { return r == '\n' })
}

// keep returns those that pass a test.
func (c candidates) keep(test func(field string) bool) candidates {
	kept := c
	for line := range strings.Lines(string(c)) {
		if !test(line[:len(line)-1]) {
			kept = candidates(strings.Replace("\n"+string(kept), "\n"+line, "\n", 1)[1:])
		}
	}
	return kept
}

func (c candidates) common(other candidates) candidates {
	if c == other {
		return c
	}
	return c.keep(func(field string) bool { return slices.Contains(other.names(), field) })
}

// timeFields returns the fields that have a time in the last event, and in all earlier ones of the counts.
func (f *Filer) timeFields() candidates {
	line := f.event.Line
	switch {
	case !f.event.Untimed, len(line) > maxLine:
		return ""
	case f.Events > 0:
		return f.candidates.keep(func(field string) bool { return f.hasTimeIn(line, field) })
	}
	var calendar, numbers []string // a number may also be an id
	tried := 0
	try := func(field string, value []byte) bool {
		if tried++; mayBeTime(value) && !slices.Contains(calendar, field) && !slices.Contains(numbers, field) && f.hasTimeIn(line, field) {
			if len(bytes.Trim(value, `"0123456789.`)) == 0 {
				numbers = append(numbers, field)
			} else {
				calendar = append(calendar, field)
			}
		}
		return tried < maxTried && len(calendar) < maxCandidates
	}
	if f.event.IsJSON() {
		eachLeaf(bytes.TrimLeft(line, whiteSpace), "", try)
	} else if f.stream.Version == events.Version { // a line that version 1 cannot date may need no field
		for _, pair := range logfmtPair.FindAllSubmatch(line, maxTried) {
			try(string(pair[1]), pair[2])
		}
	}
	var found candidates
	for _, field := range slices.Concat(calendar, numbers)[:min(len(calendar)+len(numbers), maxCandidates)] {
		found += candidates(field + "\n")
	}
	return found
}

var logfmtPair = regexp.MustCompile(`(?:^|[ \t|,;])([\w@.-]+)=("[^"]*"|[^ \t|,;]*)`)

// mayBeTime spares most values a closer look.
func mayBeTime(value []byte) bool { return len(value) >= 3 && bytes.ContainsAny(value, "0123456789") }

// eachLeaf calls fn with the members of an object that are not objects, and their fields, until it returns false.
func eachLeaf(object []byte, prefix string, fn func(field string, value []byte) bool) bool {
	for m := range members(object, 0) {
		name := string(m.name)
		if strings.Contains(name, `\`) && json.Unmarshal([]byte(`"`+name+`"`), &name) != nil {
			continue
		}
		field, inner := prefix+name, m.value
		if first, _ := firstObject(inner); first != nil {
			inner = first
		}
		var more bool
		if inner[0] == '{' && strings.Count(prefix, ".") < maxLevels {
			more = eachLeaf(inner, field+".", fn)
		} else {
			more = fn(field, m.value)
		}
		if !more {
			return false
		}
	}
	return true
}

// hasTimeIn reports whether --time-field would give a line a likely time.
func (f *Filer) hasTimeIn(line []byte, field string) bool {
	const firstLikely, mostAhead = 1_000_000_000, 48 * time.Hour // seconds since 1970 with ten digits
	rules := f.rules
	rules.Version, rules.Doubted, rules.TimeField = max(rules.Version, events.Version), 0, field
	if field == "" || rules.Check() != nil {
		return false
	}
	rules.Read(&f.probe, line, events.Lead{})
	return !f.probe.Untimed && f.probe.Time.Unix() >= firstLikely && f.probe.Time.Before(rules.Arrived.Add(mostAhead))
}

// shellWord quotes a text for a POSIX shell, if it needs that.
func shellWord(text string) string {
	if plainField.MatchString(text) {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}
