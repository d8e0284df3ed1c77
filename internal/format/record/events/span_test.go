package events

import "testing"

func TestHoursOfAPrefix(t *testing.T) {
	for prefix, want := range map[string]string{
		"events/app/2027": "2027010100 2028010100", "events/app/2027-0": "2027010100 2027100100", "events/app/2028-02-": "2028020100 2028030100",
		"events/app/2027-03-01T14/": "2027030114 2027030115", "events/app/2027-03-01T14/2": "", "events/app/": "", "events/app": "", "events/app/march": "", "other/app/2027": "",
	} {
		var got string
		if _, q, ok := HoursOf(prefix); ok {
			got = q.From.Format("2006010215 ") + q.Before.Format("2006010215")
		}
		if got != want {
			t.Errorf("%s reaches %q, expected %q", prefix, got, want)
		}
	}
}
