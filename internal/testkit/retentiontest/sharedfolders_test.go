package retentiontest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
)

// A report shares the metadata of folders with earlier reports. A new reader does not.
func TestSharedFoldersGiveTheSameHolds(t *testing.T) {
	t.Parallel()
	f, random := New(t, base.Options{}), rand.New(rand.NewPCG(1, 2))
	f.Class("papers", "1h", retention.Governance, true)
	keys := []string{"d/a", "d/b", "d/c", "e/a", "e/b"}
	f.putAlone(keys...)
	f.putDated("d/.graven-meta.00000001", map[string]time.Time{"a": year2020.From})
	f.recorded(retentionadmin.New(f.Vault).PlaceHold(t.Context(), "case", retention.Scope{Kind: retention.OfPrefix, Value: "d/"}.During(year2020), By))
	isHold := func(r retention.Rule) bool { return r.Kind == retention.ByHold }
	held := map[bool]int{}
	var views []*ledger.View
	for step := range 40 {
		switch key := keys[random.IntN(len(keys))]; random.IntN(3) {
		case 0:
			f.putAlone(key)
		case 1:
			modified := year2020.From.AddDate(random.IntN(3)-1, 0, 0)
			f.putDated(fmt.Sprintf("%s.graven-meta.%08d", key[:2], 1+random.IntN(2)), map[string]time.Time{key[2:]: modified})
		default:
			f.Clock.Pass(time.Hour)
			_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{Expired: true, Change: By})
			f.Must(err)
		}
		views = append(views, f.Vault.View())
		for _, w := range []*ledger.View{views[step], views[random.IntN(len(views))]} {
			plain := w
			facts, err := plain.Retention()
			f.Must(err)
			for _, key := range keys {
				e, err := w.Get([]byte(key))
				f.Must(err)
				shown, _, err := retentionadmin.New(f.Vault).Explain(w, e)
				f.Must(err)
				if shown.Erased != nil {
					continue
				}
				entry, err := plain.Get([]byte(key))
				f.Must(err)
				u, err := plain.UseOf(entry)
				f.Must(err)
				reader, err := retain.NewReader(plain.Facts(), facts.Classes)
				f.Must(err)
				want, err := reader.Protection(u)
				f.Must(err)
				got := slices.ContainsFunc(shown.Rules, isHold)
				if held[got]++; got != slices.ContainsFunc(want.Rules, isHold) {
					t.Fatalf("in step %d, %s has the rules %v, expected %v", step, key, shown.Rules, want.Rules)
				}
			}
		}
	}
	if held[true] == 0 || held[false] == 0 {
		t.Errorf("the versions were held, and not: %v", held)
	}
}
