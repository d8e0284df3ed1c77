package retentiontest

import (
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// mattersHolding returns the matters whose holds keep a key in a view, as a reader of the rules sees it.
func (f *Fixture) mattersHolding(w *ledger.View, key string) (matters []string) {
	e, err := w.Get([]byte(key))
	f.Must(err)
	v, _, err := retentionadmin.New(f.Vault).Explain(w, e)
	f.Must(err)
	for _, rule := range v.Rules {
		if rule.Kind == retention.ByHold {
			matters = append(matters, rule.Matter)
		}
	}
	slices.Sort(matters)
	return matters
}

func TestCachedHoldsFollowEveryChange(t *testing.T) {
	f, random := New(t, base.Options{}), rand.New(rand.NewPCG(1, 1))
	keys := []string{"a/1", "b/1"}
	for _, key := range keys {
		f.Put(key, []byte("value"), "", "")
	}
	// The keys of these matters lie before, among and after those of the holds that S3 puts on versions.
	matters := []string{"early", "s", "s3-like", "s30", "s4", "t", "t2"}
	held := map[string]string{} // the prefix of each matter
	pasts := map[uint64]map[string]string{}
	mirror := &Fixture{T: t, Disk: fsx.NewMem(), Clock: f.Clock}
	var err error
	mirror.Store, err = store.OpenForSync(t.Context(), mirror.Host(), base.Options{}, scrub.New)
	f.Must(err)
	defer mirror.Store.Close()
	compare := func(f *Fixture, w *ledger.View, held map[string]string) {
		t.Helper()
		for _, key := range keys {
			expected := slices.DeleteFunc(slices.Sorted(maps.Keys(held)), func(matter string) bool { return !strings.HasPrefix(key, held[matter]) })
			if actual := f.mattersHolding(w, key); !slices.Equal(actual, expected) {
				t.Fatalf("after record %d, %s is held by %q, expected %q", w.Seq(), key, actual, expected)
			}
		}
	}
	for step := range 120 {
		matter := matters[random.IntN(len(matters))]
		switch _, isHeld := held[matter]; {
		case step == 40:
			version := retention.VersionScope([]byte("other"), f.Put("other", nil, "", ""))
			_, err = retentionadmin.New(f.Vault).PlaceHold(t.Context(), retention.ObjectLockMatter, version, By)
		case step%25 == 24:
			f.Reopen()
		case step%7 == 6:
			f.Class(fmt.Sprint("class-", step), "1d", retention.Compliance, false)
		case isHeld && step%2 == 0: // a forecast must leave no trace
			_, err = retentionadmin.New(f.Vault).Effect(t.Context(), retention.Action{Kind: retention.ActionRelease, Target: "hold/" + matter})
		case isHeld:
			_, err = retentionadmin.New(f.Vault).ReleaseHold(t.Context(), matter, nil, By)
			delete(held, matter)
		default:
			held[matter] = []string{"a/", "b/"}[random.IntN(2)]
			_, err = retentionadmin.New(f.Vault).PlaceHold(t.Context(), matter, retention.Scope{Kind: retention.OfPrefix, Value: held[matter]}, By)
		}
		f.Must(err)
		w := f.Vault.View()
		compare(f, w, held)
		pasts[w.Seq()] = maps.Clone(held)
		seq := slices.Sorted(maps.Keys(pasts))[random.IntN(len(pasts))]
		then, err := w.At(seq)
		f.Must(err)
		compare(f, then, pasts[seq])
		if step%3 == 0 {
			f.Must(f.Vault.Publish())
			_, err = delta.Sync(t.Context(), delta.SourceOf(f.Vault), delta.NewMirror(mirror.Store, "main", delta.Options{}))
			f.Must(err)
			mirror.Vault, err = mirror.Store.Vault(t.Context(), "main")
			f.Must(err)
			compare(mirror, mirror.Vault.View(), held)
		}
	}
	f.expectCleanCheck()
}

// factCounter counts the facts that are listed.
type factCounter struct {
	retain.Log
	count int
}

func (l *factCounter) FirstFact(prefix, from string) (retain.Fact, error) {
	l.count++
	return l.Log.FirstFact(prefix, from)
}

func (l *factCounter) Facts(prefix string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		for f, err := range l.Log.Facts(prefix) {
			if l.count++; !yield(f, err) {
				return
			}
		}
	}
}

func TestAReaderCostsTheSameWithMoreHolds(t *testing.T) {
	f := New(t, base.Options{})
	factsListed := func() int {
		w := f.Vault.View()
		facts, err := w.Retention()
		f.Must(err)
		log := &factCounter{Log: w.Facts()}
		_, err = retain.NewReader(log, facts.Classes)
		f.Must(err)
		return log.count
	}
	var counts []int
	for round, holds := range []int{2, 40} {
		for i := range holds {
			matter := fmt.Sprint("matter-", round, "-", i)
			_, err := retentionadmin.New(f.Vault).PlaceHold(t.Context(), matter, retention.Scope{Kind: retention.OfPrefix, Value: matter}, By)
			if err == nil && i%2 == 0 {
				_, err = retentionadmin.New(f.Vault).ReleaseHold(t.Context(), matter, nil, By)
			}
			f.Must(err)
		}
		factsListed()
		f.Put("key", nil, "", "")
		f.Class(fmt.Sprint("class-", round), "1d", retention.Compliance, false)
		counts = append(counts, factsListed())
	}
	if counts[1] != counts[0] {
		t.Errorf("a reader listed %d facts after 2 holds, and %d after 42", counts[0], counts[1])
	}
}
