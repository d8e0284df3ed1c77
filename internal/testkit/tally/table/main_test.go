package main

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// recorder keeps a test's notes out of the tally of the real run.
type recorder struct {
	testing.TB
	notes string
}

func (r *recorder) Attr(_, value string) { r.notes += value }
func (*recorder) Skipf(string, ...any)   {}

// TestTable adds up notes of two tests, and misses what was not tried.
func TestTable(t *testing.T) {
	r := &recorder{TB: t}
	for _, l := range least {
		tally.Add(r, l.kind, l.test-2)
	}
	tally.Skip(r, tally.PowerCuts, 2, "no root")
	tally.Skip(r, tally.Kills, 1, "no root")
	sum := func() (string, error) {
		var out strings.Builder
		err := table(&out, strings.NewReader(r.notes), full.required())
		return out.String(), err
	}
	_, err := sum()
	if err == nil || strings.Contains(err.Error(), "power cuts") || strings.Count(err.Error(), "too few") != len(least)-1 {
		t.Errorf("two cases short of each kind, of which two power cuts and one kill are skipped: %v", err)
	}
	for _, l := range least {
		tally.Add(r, l.kind, 2)
	}
	out, err := sum()
	if err != nil || !strings.Contains(out, "skipped: TestTable, 2 power cuts: no root\nskipped: TestTable, 1 kills: no root\n2 fault tests skipped\n") {
		t.Errorf("%v\n%s", err, out)
	}
	if table(io.Discard, strings.NewReader(r.notes), release.required()) == nil {
		t.Error("the flipped bits of CI were enough for a release")
	}
}

// TestSampledTable: a sample needs one case of each of sampledKinds.
func TestSampledTable(t *testing.T) {
	var notes strings.Builder
	for _, l := range least {
		if l.kind != tally.Visits && l.kind != tally.PlantedBugs && l.kind != tally.Flips {
			fmt.Fprintf(&notes, `{"kind":%q,"test":"T","n":1}`, l.kind)
		}
	}
	if err := table(io.Discard, strings.NewReader(notes.String()), sampled.required()); err == nil || err.Error() != "0 flipped bits are too few, expected 1" {
		t.Errorf("a sample without flipped bits: %v", err)
	}
	fmt.Fprintf(&notes, `{"kind":%q,"test":"T","n":1}`, tally.Flips)
	if err := table(io.Discard, strings.NewReader(notes.String()), sampled.required()); err != nil {
		t.Error(err)
	}
}
