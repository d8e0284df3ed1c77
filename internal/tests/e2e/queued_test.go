package e2e_test

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func putOnce(key string) *vault.Tx {
	tx := &vault.Tx{}
	tx.Put([]byte(key), vault.Bytes([]byte("value of "+key)), vault.PutOptions{If: &record.Cond{Kind: record.Absent}})
	return tx
}

// TestQueuedOrdersCommits starts each commit when the one before is queued, and none waits for a receipt.
func TestQueuedOrdersCommits(t *testing.T) {
	s, err := vaulttest.Create(t.Context(), base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader}, base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	receipts := make([]*vault.Receipt, 100)
	var commits errgroup.Group
	for i := range receipts {
		tx, queued := putOnce(fmt.Sprint(i)), make(chan struct{})
		tx.Queued = func() { close(queued) }
		commits.Go(func() (err error) {
			receipts[i], err = v.Commit(t.Context(), tx)
			return err
		})
		<-queued
	}
	if err := commits.Wait(); err != nil {
		t.Fatal(err)
	}
	if !slices.IsSortedFunc(receipts, func(a, b *vault.Receipt) int { return cmp.Compare(a.Seq, b.Seq) }) {
		t.Error("the records are not in the order in which the transactions were queued")
	}
}
