package ingest

import (
	"context"
	"sync"
	"testing"

	"graven/internal/engine/vault"
	"graven/internal/sql"
)

// gathering gives no receipt until all transactions have been submitted.
type gathering struct {
	sql.Vault
	submitted sync.WaitGroup
}

func (g *gathering) Commit(ctx context.Context, tx *vault.Tx) (*vault.Receipt, error) {
	g.submitted.Done()
	defer g.submitted.Wait()
	return g.Vault.Commit(ctx, tx)
}

// TestSeriesDoesNotWaitForReceipts blocks if a transaction waits for the one before it, and fails if one passes another.
func TestSeriesDoesNotWaitForReceipts(t *testing.T) {
	_, vault := newDB(t)
	ledger, list := &gathering{Vault: vault.Vault}, make([]Transaction, 100)
	ledger.submitted.Add(len(list))
	for i := range list {
		list[i] = Transaction{{SQL: "UPDATE place SET n = n + 1 WHERE id = 1"}}
	}
	db, err := Local(ledger, "main", "")
	must(t, err)
	defer db.Close()
	_, err = db.Commit(t.Context(), list...)
	must(t, err)
}
