package retentiontest

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// The report of each erasure must name exactly those versions of the subject's keys that can still be read.
func TestTheReportNamesWhatStaysReadable(t *testing.T) {
	t.Parallel()
	filings := [][2]string{{"main", ""}, {"people", ""}, {"people", "ann"}, {"people", "bob"}, {"staff", "ann"}}
	for seed := range uint64(4) {
		f, random := New(t, base.Options{}), rand.New(rand.NewPCG(seed, 0))
		f.Class("people", "none", retention.Governance, true)
		f.Class("staff", "none", retention.Governance, true)
		keys, subjects := map[[2]string][]string{}, map[string]string{}
		for i := range 200 {
			key, filing := fmt.Sprint("k", random.IntN(2+int(seed)*40)), filings[random.IntN(len(filings))]
			f.Put(key, fmt.Append(nil, i), filing[0], filing[1])
			if filing == filings[1] {
				filing[1] = subjects[key]
			}
			subjects[key] = filing[1]
			keys[filing] = append(keys[filing], key)
		}
		for _, filing := range filings[2:] {
			report, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{Class: filing[0], DataSubject: filing[1], Change: By})
			f.Must(err)
			named := map[uint64]string{}
			for _, warning := range report.Warnings {
				var seq uint64
				var key string
				if _, err := fmt.Sscanf(warning.Text, "record %d wrote the key %q", &seq, &key); err == nil {
					named[seq] = key
				}
			}
			if readable := f.readableVersions(keys[filing]); !maps.Equal(named, readable) || len(named) == 0 {
				t.Errorf("seed %d, %q: the report names %v, but %v can be read", seed, filing, named, readable)
			}
		}
	}
}

func (f *Fixture) readableVersions(keys []string) map[uint64]string {
	readable, w := map[uint64]string{}, f.Vault.View()
	for _, key := range keys {
		for e, err := range w.History([]byte(key)) {
			f.Must(err)
			if _, err := w.Value(e); !errors.Is(err, retention.ErrErased) {
				f.Must(err)
				readable[e.Seq] = key
			}
		}
	}
	return readable
}
