package ledger_test

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

func versionsOf(t *testing.T, entries iter.Seq2[ledger.Entry, error], keep func(ledger.Entry) bool) (list []string) {
	for e, err := range entries {
		if err != nil {
			t.Fatal(err)
		}
		if keep == nil || keep(e) {
			list = append(list, fmt.Sprintf("%s@%d", e.Key, e.Seq))
		}
	}
	return list
}

func TestListChangedAgreesWithWholeLists(t *testing.T) {
	tally.FromCI(t)
	s, random := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small), rand.New(rand.NewPCG(3, 8))
	for round := range 60 {
		tx := &vault.Tx{}
		for _, k := range random.Perm(400)[:[]int{300, 1, 1, 2, 12}[min(round, 1+random.IntN(4))]] {
			if key := fmt.Appendf(nil, "%d/%d", k%4, k); random.IntN(4) == 0 {
				tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
			} else {
				tx.Put(key, vault.Bytes([]byte{byte(random.IntN(2))}), vault.PutOptions{})
			}
		}
		s.Group(tx)
	}
	now := s.Vault.View()
	for range 600 {
		at := random.Uint64N(now.Size())
		w, _ := now.At(at)
		other, _ := now.At(min(now.Seq(), max(at+random.Uint64N(24), 12)-12))
		q := ledger.Query{Prefix: []byte([]string{"", "", "1/", "3/39"}[random.IntN(4)]), Reverse: random.IntN(2) == 0, Deleted: random.IntN(2) == 0}
		there := versionsOf(t, other.List(ledger.Query{Deleted: true}), nil)
		want := versionsOf(t, w.List(q), func(e ledger.Entry) bool { return !slices.Contains(there, fmt.Sprintf("%s@%d", e.Key, e.Seq)) })
		if q.Limit = random.IntN(2) * 3; q.Limit > 0 {
			want = want[:min(len(want), q.Limit)]
		}
		if got := versionsOf(t, w.ListChanged(other, q), nil); !slices.Equal(got, want) {
			t.Fatalf("at %d against %d, %+v:\ngot  %v\nwant %v", w.Seq(), other.Seq(), q, got, want)
		}
	}
}

func TestListChangedReadsTheSmallerOfRangeAndLog(t *testing.T) {
	var index, values atomic.Int64
	s := vaulttest.NewScript(t, fsx.Fault(fsx.NewMem(), func(c fsx.Call) error {
		if c.Op == "read" && strings.Contains(c.Name, "index/keys") {
			index.Add(int64(c.Len))
		} else if c.Op == "read" && strings.Contains(c.Name, "blocks/") {
			values.Add(int64(c.Len)) // they hold the op lines of wide transactions
		}
		return nil
	}), nil)
	early := s.Group(vaulttest.Wide("few/", 40))[0].Seq
	s.Group(vaulttest.Wide("many/", 17_000))
	last := s.Group(vaulttest.Put("many/7", "changed"))[0].Seq
	s.Close()
	s.Reopen()
	changed := func(since uint64, prefix string) []string {
		before, _ := s.Vault.View().At(since)
		index.Store(0)
		values.Store(0)
		return versionsOf(t, s.Vault.View().ListChanged(before, ledger.Query{Prefix: []byte(prefix)}), nil)
	}
	if got := changed(last-1, ""); len(got) != 1 || index.Load() > 100<<10 {
		t.Errorf("one change among all keys: %v, after reading %d bytes of the index", got, index.Load())
	}
	if got := changed(early, "few/"); len(got) != 0 || values.Load() > 0 {
		t.Errorf("few keys beside many changes: %v, after reading %d bytes of op lines", got, values.Load())
	}
}
