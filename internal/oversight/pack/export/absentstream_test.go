package export

import (
	"strings"
	"testing"
	"time"

	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/verify"
)

func TestASearchOfAnAbsentStreamSaysSo(t *testing.T) {
	f := newFixture(t)
	f.putBatch(0, "A", "", eventAt(0, "ann"))
	for stream, absent := range map[string]bool{"app": false, "ap": true} {
		m, report := f.export(pack.Selection{Events: &events.Query{Stream: stream, From: march.Add(5 * time.Hour)}}, 0)
		result, err := f.verify(m, verify.Options{})
		f.Must(err)
		for _, sentences := range [][]string{report.Notes, result.Says} {
			if text := strings.Join(sentences, " "); strings.Contains(text, "does not exist") != absent {
				t.Errorf("the package of %q says %s", stream, text)
			}
		}
	}
}
