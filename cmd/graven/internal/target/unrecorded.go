package target

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/store"
	"graven/internal/server/reads"
	"graven/internal/server/unrecorded"
)

// UnrecordedPeriods returns the periods that the read ledger with this name does not cover.
func UnrecordedPeriods(ctx context.Context, a *cli.App, name string) (periods []unrecorded.Period, err error) {
	if Served(a) {
		var said struct{ Unrecorded []unrecorded.Period }
		err := AskNode(ctx, a.InAnyVault(name), http.MethodGet, "/policy/"+name, nil, &said)
		if err == nil && said.Unrecorded == nil {
			err = errors.New("the server does not list them")
		}
		return said.Unrecorded, err
	}
	err = WithStore(ctx, a, true, func(s *store.Store) error {
		of, err := s.Vault(ctx, strings.TrimSuffix(name, reads.Suffix))
		if err != nil {
			return err
		}
		ledger, err := s.Vault(ctx, name)
		if err == nil {
			periods, err = unrecorded.Periods(of, ledger)
		}
		return err
	})
	return periods, err
}
