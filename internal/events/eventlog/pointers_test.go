package eventlog_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
)

func TestADoubtfulBatchRequiresItsPointer(t *testing.T) {
	f := newFixture(t)
	f.open(nil)
	const zoneless = "2026-03-02 09:14:05 ann"
	changed := func(from, to string) []eventfiling.Batch {
		batches := filed(f.stream, zoneless).Finish()
		batches[1].Key = bytes.Replace(batches[1].Key, []byte(from), []byte(to), 1)
		return batches
	}
	uncounted := filed(f.stream, event(1, "ann")).Finish()
	uncounted[0].Key, uncounted[0].Type = bytes.TrimSuffix(uncounted[0].Key, []byte("_u0y0z0")), events.MediaType
	for name, batches := range map[string][]eventfiling.Batch{
		"no pointer":              filed(f.stream, zoneless).Finish()[:1],
		"another hour":            changed("T09/", "T10/"),
		"an hour too few before":  changed("_s-14~14", "_s-13~14"),
		"an hour too few after":   changed("_s-14~14", "_s-14~13"),
		"a batch without a count": uncounted,
	} {
		if err := f.commit(batches...); !errors.Is(err, base.ErrUnsupported) || !strings.Contains(err.Error(), "has no pointer") {
			t.Errorf("%s: %v", name, err)
		}
	}
	withValue := filed(f.stream, zoneless).Finish()
	withValue[1].Value = []byte("x")
	for name, batches := range map[string][]eventfiling.Batch{"a value": withValue, "another reach": changed("~near", "~far")[1:]} {
		if err := f.commit(batches...); !errors.Is(err, base.ErrDenied) {
			t.Errorf("a pointer with %s: %v", name, err)
		}
	}
	f.Must(f.commit(filed(f.stream, zoneless).Finish()...))
	f.Must(f.commit(changed("_s-14~14", "_s-15~30")...))
}

func TestAStreamOfAnEarlierReleaseTakesNoPointer(t *testing.T) {
	f := newFixture(t)
	f.setRules(events.Rules{Version: events.Version})
	pointed := *f.stream
	pointed.Pointers = true
	if err := f.commit(filed(&pointed, "2026-03-02 09:14:05 ann").Finish()...); !errors.Is(err, base.ErrDenied) {
		t.Error(err)
	}
}

func TestASearchFindsWhatMayBeOfItsDates(t *testing.T) {
	lines := []string{
		"2026-03-02T09:00:00Z sure", "2026-03-02 09:00:00 no zone", "Dec 30 09:00:00 web1 no year", "02/03/2026 09:00:00 +0000 swapped", "at 9:00 unread", "no time",
	}
	for _, pointers := range []bool{true, false} {
		f := newFixture(t)
		if pointers {
			f.open(nil)
		} else {
			f.setRules(events.Rules{Version: events.Version})
		}
		for _, line := range lines {
			f.Must(f.commit(filed(f.stream, line).Finish()...))
		}
		for at, expected := range map[string][]int{
			"2026-03-02T09:00:00Z": {0, 1, 3, 4}, "2026-03-02T23:00:00Z": {1, 4}, "2026-03-02T23:00:01Z": {4}, "2026-03-01T19:00:00Z": {1, 4},
			"2026-02-03T09:00:00Z": {3, 4}, "2024-12-30T09:00:00Z": {2, 4}, "2027-01-02T12:00:00Z": {4, 5},
		} {
			from, _ := time.Parse(time.RFC3339, at)
			found, _, err := f.search(events.Query{From: from, Before: from.Add(time.Second)})
			var numbers []int
			for _, line := range found {
				numbers = append(numbers, slices.Index(lines, line))
			}
			if slices.Sort(numbers); err != nil || !slices.Equal(numbers, expected) {
				t.Errorf("pointers %v: %s finds the lines %v, expected %v: %v", pointers, at, numbers, expected, err)
			}
		}
	}
}
