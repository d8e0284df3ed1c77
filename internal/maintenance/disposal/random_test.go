package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"graven/internal/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/record/retention"
)

// Whatever is written, held and disposed of, a value under a period or a hold stays readable, in the vault and in its
// mirrors. Values repeat and share chunks, within a class and across classes.
func TestRandomHistories(t *testing.T) {
	tally.FromCI(t)
	histories, disposed := tally.RareCases(2, 10, 40, 400), 0
	for seed := range uint64(histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { disposed += randomHistory(t, rand.New(rand.NewPCG(seed, 28))) })
	}
	if tally.Add(t, tally.Histories, histories); disposed < histories {
		t.Errorf("only %d blocks were disposed of", disposed)
	}
}

func randomHistory(t *testing.T, random *rand.Rand) (disposed int) {
	f := newFixture(t)
	f.Class("secret", "1d", retention.Compliance, true)
	f.Class("plain0", "1d", retention.Compliance, false)
	mirror, plain := f.on(fsx.NewMem()), 0
	kept := map[string]time.Time{} // until when; the zero time is for good
	verify := func(g *fixture) {
		for key, want := range f.values {
			got, err := retentiontest.Get(g.Vault.View(), key)
			if g != f && errors.Is(err, retention.ErrNoKey) {
				continue // a mirror has no keyring, but it has read the ciphertext
			}
			free := !kept[key].IsZero() && !f.Clock.Now().Before(kept[key])
			if (err != nil || !bytes.Equal(got, want)) && (!free || !errors.Is(err, retention.ErrErased)) {
				t.Fatalf("%s, kept until %v, gives %d bytes and %v at %v", key, kept[key], len(got), err, f.Clock.Now())
			}
		}
	}
	for step := range 60 {
		switch n := random.IntN(20); {
		case n < 12:
			class := []string{"secret", "secret", fmt.Sprint("plain", plain), fmt.Sprint("plain", plain), ""}[random.IntN(5)]
			key := fmt.Sprint("key", step)
			f.put(key, text(strings.Repeat("v", random.IntN(4)), []int{0, 300, 900, 2100, 3000}[random.IntN(5)]), class, "")
			if random.IntN(10) == 0 {
				f.hold(retention.OfKey, key)
			} else if class != "" {
				kept[key] = f.Clock.Now().Add(day)
			}
		case n < 14:
			f.Clock.Pass(day)
		case n < 15:
			f.close(fmt.Sprint("plain", plain))
			plain++
			f.Class(fmt.Sprint("plain", plain), "1d", retention.Compliance, false)
		case n < 18:
			disposed += len(f.dispose(false).Disposed)
			verify(f)
		case n < 19:
			f.Must(f.syncTo(mirror))
		default:
			f.Reopen()
		}
	}
	fresh := f.on(fsx.NewMem())
	f.Must(errors.Join(f.syncTo(mirror), f.syncTo(fresh)))
	for _, g := range []*fixture{f, mirror, fresh} {
		verify(g)
		if found := g.findings(); len(found) > 0 || g.leftovers() != nil {
			t.Fatalf("the check finds %v; %v", found, g.leftovers())
		}
	}
	return disposed
}
