package events

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// vendorLists are the names that CloudTrail, Azure Monitor and CloudWatch Logs give their lists. Writers always unwrap them.
var vendorLists = []string{"Records", "records", "logEvents"}

// Unwrapped returns the name that a field of a list's elements has once each is an event: eventName for Records.eventName. It
// knows the lists of some vendors, and the list with the given name. For any other field it returns "".
func Unwrapped(field, list string) string {
	for _, name := range append([]string{list}, vendorLists...) {
		if rest, inList := strings.CutPrefix(field, name+"."); inList && name != "" {
			return rest
		}
	}
	return ""
}

// Alias returns the other name of a field, or "".
func (q *Query) Alias(field string) string {
	for _, alias := range q.Aliases {
		if name, other, _ := strings.Cut(alias, "="); name == field {
			return other
		}
	}
	return ""
}

// AddAlias gives a field another name, unless it has one or that is empty. It does not change copies of the query.
func (q *Query) AddAlias(field, other string) {
	if other != "" && q.Alias(field) == "" {
		q.Aliases = append(slices.Clip(q.Aliases), field+"="+other)
	}
}

func (q *Query) checkAliases() error {
	const most = 2*maxTerm + 16 // a field, and the same in the copy of its wrapper
	for _, alias := range q.Aliases {
		if field, other, _ := strings.Cut(alias, "="); field == "" || other == "" || len(alias) > most || !utf8.ValidString(alias) {
			return fmt.Errorf("alias %.80q: expected FIELD=OTHER in at most %d bytes of UTF-8", alias, most)
		}
	}
	return nil
}
