package eventlog

import (
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
	"graven/internal/testkit/retentiontest"
)

// Events arrive for hours on both sides of the present one, between other writes.
func TestTheLastArrivalIsThatOfTheLastRecord(t *testing.T) {
	t.Parallel()
	f, random := retentiontest.New(t, base.Options{}), rand.New(rand.NewPCG(5, 1))
	var kept Census
	for step := range 120 {
		f.Clock.Pass(time.Second)
		written := f.Clock.Now()
		filer := eventfiling.NewFiler(&events.Stream{Name: "app"}, written)
		filer.Add([]byte(written.Add(time.Duration(random.IntN(40)-20) * time.Hour).Format(time.RFC3339)))
		b, tx := filer.Finish()[0], &vault.Tx{}
		tx.Put(b.Key, vault.Bytes(b.Value), vault.PutOptions{Type: b.Type})
		_, err := f.Vault.Commit(t.Context(), tx)
		f.Must(err)
		f.Clock.Pass(time.Second)
		f.Put("other", nil, "", "")

		for _, c := range []*Census{&kept, {}} {
			last, err := c.LastArrival(t.Context(), f.Vault.View, "app")
			if err != nil || last.Sub(written).Abs() >= time.Second {
				t.Fatalf("step %d: the last arrival is %v, expected %v: %v", step, last, written, err)
			}
		}
	}
}
