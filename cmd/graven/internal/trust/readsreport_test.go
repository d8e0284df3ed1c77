package trust

import (
	"slices"
	"testing"
	"time"

	"graven/internal/server/reads"
)

// TestUnusual: what somebody has read is held against his own days, also those that were not asked for, and against others.
func TestUnusual(t *testing.T) {
	sums := readSums{}
	day := time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	read := func(actor string, days int, items uint64) {
		at := day.AddDate(0, 0, days)
		sums.add(reads.Read{Time: at, Actor: actor, Event: &reads.Event{Count: items}}, days == 9)
	}
	for _, actor := range []string{"ada", "alan", "grace"} {
		for n := range 9 {
			read(actor, 8-n, 20)
		}
	}
	read("ada", 9, 500)
	read("alan", 9, 99)
	read("grace", 9, 30)
	want := []string{"2026-12-10: 500 items, against 20 on this actor's median day", "500 items, against a median of 30 for other actors"}
	if got := sums.unusual("ada"); !slices.Equal(got, want) {
		t.Errorf("ada: %q, wanted %q", got, want)
	}
	for _, actor := range []string{"alan", "grace"} {
		if got := sums.unusual(actor); len(got) > 0 {
			t.Errorf("%s: %q", actor, got)
		}
	}
}

func TestALongDownloadIsOneRead(t *testing.T) {
	sums, first := readSums{}, reads.Event{How: "AuditPackage", Count: 3, Bytes: 500}
	for _, e := range []reads.Event{first.Continuation(), first} {
		sums.add(reads.Read{Time: time.Unix(1, 0), Actor: "ada", Event: &e}, true)
	}
	if s := sums["ada"]; s.reads != 1 || s.items != 6 || s.bytes != 1000 {
		t.Errorf("the sums are %+v", s)
	}
}
