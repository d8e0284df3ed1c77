package target

import (
	"context"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/lanes"
	"graven/internal/maintenance/retentionadmin"
)

// TreatsActorsAlike reports whether the chosen local vault has no rule that depends on the name of an actor. That is not
// known of a lane, because home's rules count, nor of a vault that cannot be read. The command itself reports the latter.
func TreatsActorsAlike(ctx context.Context, a *cli.App) (alike bool) {
	err := withOptions(ctx, a, base.Options{ReadOnly: true, Memory: a.Conf.MemoryBudget()}, func(s *store.Store) error {
		v, err := s.Vault(ctx, a.Conf.Vault)
		if err != nil {
			return err
		}
		policy, _ := v.Policy()
		approvers, err := retentionadmin.New(v).Approvers()
		alike = len(policy.Actors) == 0 && !policy.Refuse && approvers.IsZero() && !lanes.IsLane(v)
		return err
	})
	return alike && err == nil
}
