package export

import (
	"slices"
	"testing"

	"graven/internal/format/record/retention"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
)

func TestAVerifierKnowsThatAHoldOnDatesGoesByOwnDates(t *testing.T) {
	f := newFixture(t)
	f.hold("always", retention.OfPrefix, "")
	f.hold("dated", retention.OfDates, retention.Scope{Kind: retention.OfPrefix}.During(retention.Dates{From: f.later()}).Value)
	for matter, want := range map[string]bool{"always": false, "dated": true} {
		m, report := f.export(pack.Selection{Hold: matter}, 0)
		result, err := f.verify(m, verify.Options{})
		f.Must(err)
		if slices.Contains(result.Says, layout.OwnDatesNote) != want || slices.Contains(report.Notes, layout.OwnDatesNote) != want {
			t.Errorf("of the matter %q, the verifier says %q", matter, result.Says)
		}
	}
}
