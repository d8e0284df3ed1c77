package server

import (
	"context"

	"graven/internal/engine/vault"
	"graven/internal/server/reads"
	"graven/internal/server/unrecorded"
)

// unrecordedIn returns the periods that a read ledger does not cover. It returns nil for another vault, and if they
// cannot be found, which clients then say.
func (s *Server) unrecordedIn(ctx context.Context, ledger *vault.Vault) []unrecorded.Period {
	name, isLedger := reads.Of(ledger.Name())
	if !isLedger {
		return nil
	}
	of, err := s.find(ctx, name)
	if err != nil {
		return nil
	}
	periods, _ := unrecorded.Periods(of, ledger)
	return periods
}
