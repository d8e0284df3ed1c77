package vaulttest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
)

// History is a fixed list of transactions of every shape.
func History(n int) []func(s *Script) *vault.Tx {
	random := rand.New(rand.NewPCG(7, 7))
	var list []func(s *Script) *vault.Tx
	live := map[string]bool{}
	for i := range n {
		key := fmt.Sprint("k", random.IntN(20))
		value := strings.Repeat("v", random.IntN(60)) + fmt.Sprint(i)
		switch {
		case i%17 == 5:
			list = append(list, func(s *Script) *vault.Tx {
				return s.Stage(key, strings.Repeat(value+"/", 30)+fmt.Sprint(i, strings.Repeat("z", 64)))
			})
			live[key] = true
		case i%11 == 3:
			list = append(list, func(*Script) *vault.Tx { return Wide(fmt.Sprint("wide", i, "/"), 7) })
		case i%7 == 2 && live[key]:
			list = append(list, func(*Script) *vault.Tx { return Del(key) })
			live[key] = false
		case i%13 == 4:
			list = append(list, func(*Script) *vault.Tx {
				tx := &vault.Tx{Actor: "script"}
				tx.Append(vault.Bytes([]byte(value)), "text/plain")
				return tx
			})
		default:
			list = append(list, func(*Script) *vault.Tx { return Put(key, value, "n"+fmt.Sprint(i), "same for all") })
			live[key] = true
		}
	}
	return list
}

// Play commits a history in groups of the given sizes, settling after each
// settleEvery groups.
func Play(t testing.TB, groups func(i int) int, settleEvery int) (*fsx.Mem, *Script) {
	t.Helper()
	mem := fsx.NewMem()
	s := NewScript(t, mem, Small)
	list := History(170)
	for i := 0; len(list) > 0; i++ {
		var txs []*vault.Tx
		for _, make := range list[:min(groups(i), len(list))] {
			txs = append(txs, make(s))
		}
		list = list[len(txs):]
		s.Group(txs...)
		if i%settleEvery == settleEvery-1 {
			if err := s.Vault.Publisher().Settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	return mem, s
}
