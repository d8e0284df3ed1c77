package pages

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"graven/internal/client"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server"
)

// writeFolders puts and deletes keys in a small folder and a large one.
func (f *fixture) writeFolders(random *rand.Rand) {
	var txs []*vault.Tx
	for i := range 120 {
		tx := &vault.Tx{}
		small := fmt.Appendf(nil, "small/%02d", random.IntN(60))
		if random.IntN(3) == 0 {
			tx.Delete(small, vault.DeleteOptions{AllowAbsent: true})
		} else {
			tx.Put(small, vault.Bytes(fmt.Append(nil, random.Int())), vault.PutOptions{})
		}
		tx.Put(fmt.Appendf(nil, "large/%03d", i), vault.Bytes(nil), vault.PutOptions{})
		txs = append(txs, tx)
	}
	commitAll(f.Context(), f.vault, txs)
}

// listed is what a list says of a key.
type listed struct {
	key, content string
	seq, n       uint64
}

func listThroughServer(t *testing.T, c *client.Client, s record.RangeSubject, deleted bool) (list []listed) {
	for it, err := range c.List(t.Context(), s, client.ListOptions{Prefetch: true, Deleted: deleted}) {
		if must(it, err).Deleted {
			list = append(list, listed{key: string(it.Key)})
		} else {
			list = append(list, listed{string(it.Key), string(it.Content), it.Seq, it.N})
		}
	}
	return list
}

func listLocally(w *ledger.View, s record.RangeSubject, deleted bool) (list []listed) {
	w = must(w.At(s.At))
	for e, err := range w.List(ledger.Query{Prefix: s.Prefix, From: s.From, Limit: int(s.Limit), Reverse: s.Reverse, Deleted: deleted}) {
		if must(e, err).Live {
			list = append(list, listed{string(e.Key), string(must(must(w.Value(e)).Bytes())), e.Seq, e.N})
		} else {
			list = append(list, listed{key: string(e.Key)})
		}
	}
	return list
}

func TestSmallListsOfThePastNeedNoReplay(t *testing.T) {
	f, random := newFixture(t), rand.New(rand.NewPCG(3, 3))
	f.putVersions("filler", 2100)
	first := f.vault.View().Seq()
	f.writeFolders(random)
	last := f.vault.View().Seq()
	f.putVersions("filler", 2100)
	f.writeFolders(random)
	partial := server.Grant{Credential: server.TokenCredential("the-token-for-a-prefix"), Actor: "partial", Roles: []string{"read", "prove"}, Prefix: "small/"}
	must(partial.Put(t.Context(), f.vault, retention.Change{}))
	c, w := f.dial(f.vault), f.vault.View()
	compare := func(c *client.Client, s record.RangeSubject, deleted bool) {
		t.Helper()
		if actual, expected := listThroughServer(t, c, s, deleted), listLocally(w, s, deleted); !reflect.DeepEqual(actual, expected) {
			t.Fatalf("%s, deleted %v:\ngot      %v\nexpected %v", s.Format(), deleted, actual, expected)
		}
	}
	for range 20 {
		s := record.RangeSubject{Prefix: fmt.Append(nil, "small/", random.IntN(6)), At: first + random.Uint64N(last-first), Reverse: random.IntN(2) == 0}
		if random.IntN(2) == 0 {
			s.Prefix, s.Limit = []byte("small/"), 16
			s.From = fmt.Appendf(nil, "small/%02d", 30+random.IntN(30))
		}
		compare(c, s, random.IntN(2) == 0)
	}
	past := &w.Ledger().Past
	if built := past.Before(last).Commit; built != 0 {
		t.Errorf("the server has built the state of commit %d", built)
	}
	compare(c, record.RangeSubject{Prefix: []byte("large/"), At: last}, false)
	compare(c, record.RangeSubject{Prefix: []byte("small/"), At: first + 2, Limit: 3}, false)
	compare(f.dialAt(f.url, f.vault, "the-token-for-a-prefix"), record.RangeSubject{Prefix: []byte("small/"), At: last}, false)
	if past.Before(last).Commit == 0 {
		t.Error("the server has built no state for a large list, so this test cannot see a replay")
	}
}
