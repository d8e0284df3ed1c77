package target

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/oversight/cosign"
)

func witnessesPath(a *cli.App) string { return "/witnesses/" + url.PathEscape(a.Conf.Vault) }

// Witnesses returns the witnesses of the chosen vault, and what they have cosigned.
func Witnesses(ctx context.Context, a *cli.App) (st cosign.Status, err error) {
	if Served(a) {
		err = AskNode(ctx, a, http.MethodGet, witnessesPath(a), nil, &st)
		return st, err
	}
	err = WithVault(ctx, a, true, func(v *vault.Vault) error {
		st = cosign.StatusOf(v)
		return nil
	})
	return st, err
}

// SetWitnesses replaces the witnesses of the chosen vault, and returns the new ones.
func SetWitnesses(ctx context.Context, a *cli.App, change cosign.Change) (st cosign.Status, err error) {
	if Served(a) {
		return setServedWitnesses(ctx, a, change)
	}
	err = WithVault(ctx, a, false, func(v *vault.Vault) error {
		p, err := change.Propose(v)
		if err != nil {
			return err
		}
		if _, err := v.Enact(context.WithoutCancel(ctx), p); err != nil {
			return cli.SignedBy(err)
		}
		if v.View().Witnesses().Any() {
			a.Talk("Witnesses are contacted only while graven serve runs. Commands that write directly to the store neither contact them nor wait for them.")
		}
		st = cosign.StatusOf(v)
		return nil
	})
	return st, err
}

func setServedWitnesses(ctx context.Context, a *cli.App, change cosign.Change) (st cosign.Status, err error) {
	body, err := json.Marshal(change)
	if err != nil {
		return st, err
	}
	if err := CompareStore(ctx, a); err != nil {
		return st, err
	}
	switch err = AskNode(ctx, a, http.MethodPut, witnessesPath(a), body, &st); {
	case !errors.Is(err, base.ErrDenied):
		return st, err
	case errors.Is(err, errreason.NeedsSignatures):
		return st, cli.SignedBy(err)
	}
	// The usual advice is about grants, and no grant allows this.
	return st, cli.WithHint(err, "Only the server's own token can change witnesses. Pass it in --token-file FILE or GRAVEN_TOKEN.")
}
