package retain

import (
	"cmp"
	"fmt"
	"slices"

	"graven/record/retention"
)

// StartedWarning says if a new value's class waits for an event, and that event has been recorded already. Otherwise it
// returns "". The writer may expect the value to wait for another one, as after an account is reopened.
func (r *Reader) StartedWarning(u Use) (string, error) {
	c := r.classes.Get(u.Class)
	if c == nil || !c.FromEvent || c.Keep.Unlimited {
		return "", nil
	}
	events, _, err := r.covering(EventPrefix, &u)
	if err != nil || len(events) == 0 {
		return "", err
	}
	event := slices.MinFunc(events, func(a, b Fact) int { return cmp.Compare(a.Seq, b.Seq) })
	end := "expires at once"
	if c.Keep != (retention.Period{}) {
		end = "expires in " + c.Keep.Words()
	}
	return fmt.Sprintf("record %d has the event that starts the period of class %q, so what is written now waits for no other and %s; "+
		"to keep it longer, place a hold or extend it", event.Seq, c.Name, end), nil
}
