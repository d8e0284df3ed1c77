package timestamps

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/format/record/stamping"
	"graven/internal/testkit/tally"
)

// expected is what the evidence of one value must say.
type expected struct {
	stamps int
	hash   string
	time   time.Time
}

// TestEveryValueThroughRandomRenewals compares the evidence of all values with a model, after each of some random steps.
func TestEveryValueThroughRandomRenewals(t *testing.T) {
	tally.FromCI(t)
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f, random := newFixture(t), rand.New(rand.NewPCG(seed, 37))
			var model []expected
			for range 14 {
				f.Clock.Pass(10 * day)
				step := random.IntN(6)
				if step < 3 {
					for range 1 + random.IntN(4) {
						f.write([]int{1, 1, 2, 3, 40}[random.IntN(5)]) // 40 makes it wide
					}
					continue
				}
				for len(model) < len(f.values) {
					model = append(model, expected{1, "SHA-256", f.Clock.Real()})
				}
				hash := []string{"", "", stamping.SHA512}[step-3]
				if step == 3 {
					f.stamp()
					continue
				}
				f.authority.Reissue(nil)
				f.renew(hash)
				for i := range model {
					if model[i].stamps++; hash != "" {
						model[i].hash = "SHA-512"
					}
				}
				if got, want := f.status().Expires, f.Clock.Real().AddDate(1, 0, 0); !got.Equal(want) {
					t.Fatalf("after a renewal the evidence expires at %v, want %v", got, want)
				}
				f.compare(model)
			}
			f.Reopen()
			f.compare(model)
		})
	}
}

func (f *fixture) compare(model []expected) {
	f.T.Helper()
	f.checksStamps()
	r, v := NewReader(f.Vault.View()), f.verifier()
	for i, w := range f.values {
		got, err := f.verify(r, v, w)
		if i >= len(model) {
			if !errors.Is(err, stamping.ErrNotStamped) {
				f.T.Fatalf("value %d has no stamp, but gives %v", i, err)
			}
			continue
		}
		if err != nil || got.Stamps != model[i].stamps || got.Hash != model[i].hash || !got.Time.Equal(model[i].time) {
			f.T.Fatalf("value %d: %+v, %v; want %+v", i, got, err, model[i])
		}
		if i > 0 && f.values[i-1].seq == w.seq {
			continue
		}
		text, proven, err := r.Checkpoint(ctx, w.seq)
		f.Must(err)
		if head, err := v.Verify(proven, bytes.NewReader(text)); err != nil || *head != *got {
			f.T.Fatalf("the checkpoint of value %d: %+v, %v; want %+v", i, head, err, got)
		}
	}
}
