package server

import (
	"cmp"
	"context"
	"errors"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/server/othervaults"
	"graven/internal/server/reads"
	"graven/internal/server/routes"
)

// searchOthers is [othervaults.Search.Annotate] for a request.
func (s *Server) searchOthers(ctx context.Context, v *vault.Vault, subject string, report *retention.Report, err error) error {
	s.withOthers(ctx, v, "Shred", func(ctx context.Context, search othervaults.Search) {
		err = search.Annotate(ctx, v.Name(), subject, report, err)
	})
	return err
}

// withOthers calls use with the vaults that the caller administers. A tenant's store has only its own. how names the
// request in their read ledgers.
func (s *Server) withOthers(ctx context.Context, v *vault.Vault, how string, use func(context.Context, othervaults.Search)) {
	header := bodyOf(ctx).request.Header
	event := reads.Event{How: how, Query: "search for a data subject", Purpose: header.Get(routes.PurposeHeader), Case: header.Get(routes.CaseHeader)}
	open := func(ctx context.Context, name string) (*vault.Vault, error) {
		d, err := s.desk(ctx, name)
		if errors.Is(err, errIncomplete) { // the report must not name the vault
			err = base.ErrDenied
		}
		if err != nil {
			return nil, err
		}
		other, err := d.May(manage, nil)
		if err != nil || !audited(other) || !d.Encrypts() {
			return other, err
		}
		if _, required := other.Reads(); required && event.Purpose == "" {
			return nil, errors.New("it requires a purpose for each read; use --read-for")
		}
		_, err = s.record(ctx, d, event, &reads.Items{})
		return other, err
	}
	// The position that the request demands, and that of its answer, are those of v.
	defer s.position(ctx, v.View().Size())
	use(context.WithValue(ctx, demandKey{}, demand{}), othervaults.Search{Vaults: s.vaultsToSearch, Open: open})
}

// vaultsToSearch is [othervaults.Search.Vaults].
func (s *Server) vaultsToSearch(ctx context.Context) ([]string, error) {
	list, err := s.currentVaults(ctx, listWithin)
	if len(list.elsewhere) > 0 {
		err = cmp.Or(err, list.gap, errors.New("they belong to other regions"))
	}
	return list.names, cmp.Or(err, list.gap)
}
