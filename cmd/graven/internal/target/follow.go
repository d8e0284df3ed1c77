package target

import (
	"context"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
)

// Follow calls step with each new view of the store's vault, until step fails or is done. With a server it calls
// served instead, because commands follow one in different ways.
func Follow(ctx context.Context, a *cli.App, served func() error, step func(View) (done bool, err error)) error {
	if Served(a) {
		return served()
	}
	if err := cli.WantDirectory("--store", a.Conf.Store); err != nil {
		return err
	}
	if err := CompareStore(ctx, a); err != nil {
		return err
	}
	o, err := WithKeys(ctx, a, base.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	for w, err := range local.Follow(ctx, a.Conf.Store, a.Conf.Vault, o) {
		if err != nil {
			return err
		}
		if done, err := step(StoredView{w}); done || err != nil {
			return err
		}
	}
	return nil
}
