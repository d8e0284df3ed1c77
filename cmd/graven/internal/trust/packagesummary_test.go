package trust

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	packverify "graven/internal/oversight/pack/verify"
)

func TestPackageSummary(t *testing.T) {
	var cases []struct {
		Selection struct {
			Prefix, Hold, Pseudonym string
			Tables                  []string
			Events                  *events.Query
			retention.Dates
		}
		Version                             int
		Counts                              pack.Counts
		Unsigned, Incomplete, StampsTrusted bool
		Matches, Lapsed                     uint64
		Cosigners, Sentences, Caveats       []string
	}
	file, err := os.ReadFile("../../../../internal/console/verifier/testdata/verdicts.json")
	if err := errors.Join(err, json.Unmarshal(file, &cases)); err != nil {
		t.Fatal(err)
	}
	for _, c := range cases {
		in := c.Selection
		report := &pack.Report{Time: time.Date(2027, 3, 1, 9, 30, 0, 9e8, time.UTC), Version: c.Version, Counts: c.Counts, Complete: !c.Incomplete}
		report.Checkpoint.Origin = "example/hr"
		report.Selection = pack.Selection{Prefix: []byte(in.Prefix), Tables: in.Tables, Hold: in.Hold, Pseudonym: in.Pseudonym, Dates: in.Dates, Events: in.Events}
		result := &packverify.Result{Report: report, Signed: !c.Unsigned, Lapsed: c.Lapsed}
		if in.Events != nil {
			result.Events = &events.Tally{Matches: c.Matches}
		}
		s := packageSummary{result, "the verifier key that you entered", c.Cosigners, c.StampsTrusted}
		if !slices.Equal(s.sentences(), c.Sentences) || !slices.Equal(s.caveats(), c.Caveats) {
			t.Errorf("got %q %q\nexpected %q %q", s.sentences(), s.caveats(), c.Sentences, c.Caveats)
		}
	}
}
