package target

import (
	"context"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/lanes"
)

// adoptLoginName makes [cli.Config.LoginName] the actor, unless the vault treats actors differently or cannot be read.
// In a lane, home's rules would count, and those may have changed.
func adoptLoginName(ctx context.Context, a *cli.App) {
	if a.Conf.LoginName == "" {
		return
	}
	treatsAllAlike := false
	err := withOptions(ctx, a, graven.Options{ReadOnly: true, Memory: a.Conf.MemoryBudget()}, func(s *graven.Store) error {
		v, err := s.Vault(ctx, a.Conf.Vault)
		if err != nil {
			return err
		}
		policy, _ := v.Policy()
		approvers, err := v.Retention().Approvers()
		treatsAllAlike = len(policy.Actors) == 0 && !policy.Refuse && approvers.IsZero() && !lanes.IsLane(v)
		return err
	})
	if err == nil && treatsAllAlike { // otherwise the command reports the error itself
		a.Conf.Actor = a.Conf.LoginName
	}
}
