package admin

// This file applies the user's verifier keys to a sync. The first vault must have one of them. Each key also binds any other
// vault that has its origin, which the source may not reveal before it sends a delta.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/copy/transport"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
)

// readKey reads the key from the flag or the settings.
func (o *syncOptions) readKey(ctx context.Context, a *cli.App, to *syncEnd) (err error) {
	a.Conf.UseOwnKey(o.vkey)
	o.key, err = target.GivenKey(ctx, a)
	if o.key != nil && (o.vkey != "" || o.only != "" && to.folder == "") {
		o.vkey = o.key.Keys[0]
	}
	return err
}

// checkSourceKey compares a vault of a local source with the key. A server cannot do this for an edge, because it checks
// the key in its list of edges instead.
func checkSourceKey(v *vault.Vault, key *target.TrustedKey, required bool) (covered bool, err error) {
	covered, err = key.Covers(v)
	if ended, is := errors.AsType[*proof.NewOriginError](err); is {
		return false, fmt.Errorf("%w: %w", base.ErrOtherKey, ended)
	}
	if errors.Is(err, base.ErrOtherKey) || err == nil && !covered && required {
		return false, fmt.Errorf("%w: the log has the verifier key %s, expected %s", base.ErrOtherKey, v.VKeys()[0], strings.Join(key.Keys, " or "))
	}
	return covered, err
}

// mirrorOptions gives a local mirror the key.
func (o syncOptions) mirrorOptions(from *syncEnd) delta.Options {
	options := delta.Options{Where: from.where()}
	if o.key != nil {
		options.VKey, options.OtherOrigins = o.key.Text(), !o.first
	}
	return options
}

// wasCompared reports whether a sync that has succeeded has compared the log with the key.
func (o syncOptions) wasCompared(r transport.Report, to *syncEnd) bool {
	origin, _, _ := strings.Cut(r.VKey, "+")
	return o.vkey != "" || o.key != nil && to.store != nil && o.key.For(origin) != ""
}
