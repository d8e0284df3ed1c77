package eventfiling

import (
	"slices"
	"strings"

	"graven/record/events"
)

// Respell returns the name that a field would have if it were that of a wrapper which a writer has unwrapped, or "" if no writer
// unwraps such an object. list is the stream's list field. Ordinary events have such fields too, as in data.user.
func Respell(field, list string) string {
	for _, name := range append([]string{list}, commonLists...) {
		if other := events.Unwrapped(field, name); other != "" {
			return other
		}
	}
	if slices.Contains(cloudWatchMembers, field) {
		return strings.Trim(wrapperMember, `"`) + "." + field
	}
	return ""
}
