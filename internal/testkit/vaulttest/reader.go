package vaulttest

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// lifeKeys are the keys of a random life, the space in front: of users and of others, UTF-8 or not.
var lifeKeys = []string{
	"ka", "kb/1", "kb/2", "kü", "k\xff", "k\x00x", "kquote\"", "kc", "kd", "ke", "k\x7f\u0085", "k" + strings.Repeat("long/", 40),
	"\x00a", "\x00\xfe", "Aa", "Ab", "\xffz", "\xff\xff\xff",
}

// RandomLife is a vault with a history of its own: some groups of transactions of
// every shape, closed now and then. It returns the disk and what a reader should say.
func RandomLife(t testing.TB, seed uint64) (*fsx.Mem, string) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 11))
	mem := fsx.NewMem()
	s := NewScript(t, mem, func(g *record.Genesis) {
		Small(g)
		g.BlockBytes, g.FileRecords = uint64(300+rng.IntN(900)), uint64(5+rng.IntN(40))
		g.ValueLimit, g.ChunkSize = uint64(40+rng.IntN(30)), uint64(70+rng.IntN(60))
	})
	key := func() string { return lifeKeys[rng.IntN(len(lifeKeys))] }
	value := func() vault.Content {
		return vault.Bytes(fmt.Appendf(nil, "%s%d", strings.Repeat("v", rng.IntN(38)), rng.IntN(30)))
	}
	for range rng.IntN(14) {
		var txs []*vault.Tx
		before := s.Vault.View()
		wrote := map[string]bool{} // what the transactions of this group write
		for range 1 + rng.IntN(4) {
			tx := &vault.Tx{Actor: []string{"", "a", "ü \"\\"}[rng.IntN(3)]}
			if rng.IntN(4) == 0 {
				tx.ID = fmt.Sprint(seed, "/", rng.Uint64())
			}
			if rng.IntN(4) == 0 {
				lifeCondition(tx, rng, before, key(), wrote)
			}
			for range 1 + rng.IntN(5) {
				k := key()
				if wrote[k] {
					continue
				}
				wrote[k] = true
				op := record.Op{Kind: record.OpPut, Space: k[0], Key: []byte(k[1:])}
				if rng.IntN(5) == 0 && k[0] == record.SpaceUser {
					op.If = holding(rng, before, k[1:])
				}
				if c := value(); rng.IntN(4) == 0 {
					op.Kind = record.OpDelete
					tx.Add(op, vault.Content{}, true)
				} else {
					op.Type = []string{"", "text/plain"}[rng.IntN(2)]
					tx.Add(vault.ValueOp(op, c), c, false)
				}
			}
			switch rng.IntN(6) {
			case 0:
				tx.Append(value(), "")
			case 1:
				for i := range 12 { // wide
					k := fmt.Sprintf("kwide/%d/%d", i, rng.IntN(20))
					if !wrote[k] {
						wrote[k] = true
						tx.Put([]byte(k[1:]), value(), vault.PutOptions{})
					}
				}
			}
			if tx.Len() > 0 {
				txs = append(txs, tx)
			}
		}
		if rng.IntN(5) == 0 {
			txs = append(txs, s.Stage("big", strings.Repeat(fmt.Sprint(rng.IntN(20), "/"), 40+rng.IntN(100))))
		}
		if len(txs) > 0 {
			s.Group(txs...)
		}
		switch rng.IntN(6) {
		case 0:
			s.Close()
			s.Reopen()
		case 1, 2:
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	w := s.Vault.View()
	want := fmt.Sprintf("size %d\nroot %v\nstate %v\n", w.Size(), w.Head().Root, w.State().Root())
	s.Close()
	return mem, want
}

// lifeCondition adds a condition that holds on what the group has not written.
func lifeCondition(tx *vault.Tx, rng *rand.Rand, before *ledger.View, k string, wrote map[string]bool) {
	switch {
	case len(wrote) == 0:
		tx.RequireUnchanged(nil, nil, before.Seq())
	case k[0] == record.SpaceUser && !wrote[k] && rng.IntN(3) > 0:
		wrote[k] = true // once in a transaction
		tx.Require([]byte(k[1:]), *holding(rng, before, k[1:]))
	default:
		tx.RequireUnchanged([]byte("zz"), []byte("zzz"), uint64(rng.IntN(2)))
	}
}

// holding is a condition on a key of users that holds.
func holding(rng *rand.Rand, before *ledger.View, key string) *record.Cond {
	e, err := before.Get([]byte(key))
	switch n := rng.IntN(3); {
	case errors.Is(err, base.ErrNotFound):
		return &record.Cond{Kind: record.Absent}
	case n == 0:
		return &record.Cond{Kind: record.Present}
	case n == 1:
		return &record.Cond{Kind: record.AtSeq, Seq: e.Seq}
	}
	return &record.Cond{Kind: record.HasValue, Value: e.Value}
}

// FirstDifference shows where two texts part.
func FirstDifference(a, b string) string {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Sprintf("at byte %d: %.80q, wanted %.80q", i, a[i:], b[i:])
		}
	}
	return fmt.Sprintf("%d bytes, wanted %d", len(a), len(b))
}

var Update = flag.Bool("update", false, "write the samples of docs/format.md again")
