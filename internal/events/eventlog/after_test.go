package eventlog_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/record/events"
)

func TestASpanComesInTheOrderOfItsRecords(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(8, 2))
	f.open(nil)
	const records, each = 12, 200 // three pages of keys
	var written []string
	var before []uint64
	for i := range records {
		for _, hour := range slices.Sorted(slices.Values(random.Perm(each * (1 + i))[:each])) {
			written = append(written, event(hour, fmt.Sprint(i)))
		}
		before = append(before, f.Vault.View().Seq())
		f.Must(f.commit(f.file(written[i*each:]...)...))
	}
	search, _ := events.NewSearch(events.Query{Stream: "app"})
	from, err := eventlog.Local(f.Vault.View())
	f.Must(err)
	stopped := make(chan struct{})
	close(stopped)
	for first, span := range map[int]eventsearch.Span{0: {}, 5: {After: before[5]}, 10: {After: before[10], Batches: 2 * each}, records: {Stop: stopped}} {
		var found []string
		_, next, err := eventsearch.SearchAfter(t.Context(), from, search, span, func(m *eventsearch.Match) error {
			found = append(found, string(m.Line))
			return nil
		})
		if err != nil || !slices.Equal(found, written[first*each:]) || (next != 0) != (span.Stop != nil) {
			t.Errorf("%+v gives %d events, and stops at %d: %v", span, len(found), next, err)
		}
	}
}
