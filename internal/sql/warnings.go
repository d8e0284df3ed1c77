package sql

import (
	"slices"
	"strings"
	"sync"

	"graven/internal/engine/vault"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// positionTables are where loads and ingests keep their positions. They have no values of encrypted rows.
var positionTables = strings.Fields("graven_loads graven_ingest graven_ingest_sources graven_ingest_tables graven_ingest_gaps graven_ingest_erased graven_immudb")

// receiptWarnings collects those of a transaction's records, which several goroutines may commit.
type receiptWarnings struct {
	mu    sync.Mutex
	texts []string // guarded by mu
}

func (w *receiptWarnings) add(r *vault.Receipt) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, text := range r.Warnings {
		if !slices.Contains(w.texts, text) {
			w.texts = append(w.texts, text)
		}
	}
}

func (w *receiptWarnings) take() (texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	texts, w.texts = w.texts, nil
	return texts
}

// tellWarnings passes on the vault's warnings about a committed transaction, if it has written to a user's table
// without a binding. The vault cannot tell that for rows that are written before their table's definition.
func (s *Session) tellWarnings(r *tables.Reader) {
	for _, text := range s.warnings.take() {
		for _, t := range r.Filled {
			if b, _ := s.db.binding(t); b.Class == "" && !slices.Contains(positionTables, t.Name) { // after an error, it warns
				s.warn(sqlstate.Warning, text)
				break
			}
		}
	}
}
