package target

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// elsewhere is a view that Diff takes for a server's. It counts the lists that are asked for.
type elsewhere struct {
	View
	lists  *int
	denied bool // the log cannot be read
}

func (w elsewhere) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	*w.lists++
	return w.View.List(q)
}

func (w elsewhere) Record(seq uint64) ([]byte, error) {
	if w.denied {
		return nil, base.ErrDenied
	}
	return w.View.Record(seq)
}

// TestDiffByLog compares the two ways to a diff, between any two positions of a history with
// rewrites of the same value, deletes and one large transaction.
func TestDiffByLog(t *testing.T) {
	store, err := local.Create(t.Context(), t.TempDir(), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	const large = 3 // the transaction with too many keys
	r, views := rand.New(rand.NewPCG(1, 2)), []View{StoredView{v.View()}}
	for i, ops := range []int{5, 200, 1, maxDiffKeys * 3, 8, 8, 8} {
		tx := &vault.Tx{}
		for _, n := range r.Perm(max(ops, 12))[:ops] {
			if key := fmt.Appendf(nil, "%c/%d", 'a'+n%2, n); r.IntN(4) == 0 {
				tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
			} else {
				tx.Put(key, vault.Bytes(fmt.Append(nil, r.IntN(2))), vault.PutOptions{})
			}
		}
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(i, err)
		}
		views = append(views, StoredView{v.View()})
	}
	changes := func(a, b View, prefix string) (all []string) {
		for c, err := range Diff(a, b, []byte(prefix)) {
			all = append(all, fmt.Sprint(err))
			for _, e := range []*ledger.Entry{c.Before, c.After} {
				if all = append(all, "|"); e != nil {
					all = append(all, fmt.Sprint(string(e.Key), e.Seq, e.Value))
				}
			}
		}
		return all
	}
	for i, a := range views {
		for k, b := range views {
			for _, c := range []struct {
				prefix string
				denied bool
			}{{"", false}, {"b/", false}, {"", true}} {
				lists := 0
				got, want := changes(elsewhere{a, &lists, c.denied}, elsewhere{b, &lists, c.denied}, c.prefix), changes(a, b, c.prefix)
				if !slices.Equal(got, want) {
					t.Fatalf("from %d to %d, %+v: got %q, want %q", i, k, c, got, want)
				}
				if needed := c.denied && i != k || min(i, k) <= large && large < max(i, k); needed != (lists > 0) {
					t.Errorf("from %d to %d, %+v: %d lists", i, k, c, lists)
				}
			}
		}
	}
}
