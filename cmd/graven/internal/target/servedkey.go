package target

import (
	"context"
	"errors"
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/format/proof"
)

// CoversServed is [TrustedKey.Covers] for a vault of the server. It uses no saved checkpoint and accepts an old answer,
// so that it also works on a cluster node without a majority.
func (k *TrustedKey) CoversServed(ctx context.Context, name string) (bool, error) {
	a := k.app.InVault(name)
	o, err := Options(a)
	if err != nil {
		return false, err
	}
	ctx = acceptingStale(ctx)
	reported, err := reportedKey(ctx, a, o)
	if err != nil {
		return false, &unopenedError{err}
	}
	origin := originOf(reported)
	if !k.Match(name, origin) {
		return false, nil
	}
	o.VKey = k.For(origin)
	c, err := client.New(o)
	if err != nil {
		return false, err
	}
	switch err := c.Update(ctx); {
	case errors.Is(err, proof.ErrSignature):
		return false, k.mismatch(name)
	case err != nil:
		return false, fmt.Errorf("vault %q was not compared with %s: %w", name, k.Source(), Answered(err))
	}
	return true, nil
}

// IsKeyOf reports whether the log key in the settings belongs to a vault of the server.
func IsKeyOf(ctx context.Context, a *cli.App, vault string) bool {
	if !Served(a) || a.Conf.LogKey == "" {
		return false
	}
	_, err := Dial(ctx, a.InVault(vault))
	return err == nil
}
