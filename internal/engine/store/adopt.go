package store

import (
	"context"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
)

// Adopt makes a vault writable that was restored from a backup, or that was not
// closed cleanly and lost its write-ahead log. It commits a group of nothing but a
// commit line, whose epoch is one more: from then on everybody can see where the
// ledger was taken up again, and that whoever did so held the key.
//
// Sizes beyond the vault's may have been published before they were lost. To
// sign others for them would be a second history. So the caller gives the newest
// checkpoint that anybody holds, or says that there is none beyond this size. A
// checkpoint beyond it is [base.ErrLost]: then the log would need another origin,
// see [Store.AdoptNewOrigin]. One that is not of this history is [base.ErrDamaged], one
// of another log [proof.ErrOrigin].
// A mirror is never adopted: [base.ErrReadOnly]. A vault that needs no adoption is
// [base.ErrInvalid], but if it lacks keys that are given, they are put in place and nothing
// else happens: the report's epoch is then the one that it had.
//
// A crash leaves the vault as it was or with the commit; then Adopt only takes
// the mark away.
func (s *Store) Adopt(ctx context.Context, name string, o vault.AdoptOptions) (*vault.AdoptReport, error) {
	return adopt(ctx, s, name, o, vault.Adopt)
}

// AdoptNewOrigin is [Store.Adopt] for a vault that may lack signed records.
func (s *Store) AdoptNewOrigin(ctx context.Context, name string, o vault.NewOriginOptions) (*vault.NewOriginReport, error) {
	return adopt(ctx, s, name, o, vault.NewOrigin)
}

// Origins returns [vaultdir.Origins] of a vault.
func (s *Store) Origins(ctx context.Context, name string) []string {
	if s.CheckVault(ctx, name) != nil {
		return nil
	}
	return vaultdir.Origins(s.Dir().Sub(vaultdir.VaultsName + "/" + name))
}

func adopt[O, R any](ctx context.Context, s *Store, name string, o O, run func(vault.Config, O) (*R, error)) (*R, error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	end, err := s.Claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := s.CheckVault(ctx, name); err != nil {
		return nil, err
	}
	if v := s.Opened(name); v != nil {
		if v.Ledger().ReadOnly.Text == "" {
			return nil, fmt.Errorf("vault %q: %w", name, vault.ErrNoAdoption)
		}
		if err := s.CloseVault(name); err != nil {
			return nil, err
		}
	}
	r, err := run(s.config(name), o)
	if err != nil {
		return nil, base.MarkFull(base.OfVault(name, err))
	}
	return r, nil
}
