package target

import (
	"context"
	"strings"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/oversight/anchors"
	"graven/internal/oversight/timeproof"
	"graven/internal/server"
)

// AnchorOptions returns the options for reaching the log that takes anchors. The token's file is read for each request, so
// a running server takes up a new token.
func AnchorOptions(a *cli.App) anchors.Options {
	return anchors.Options{Token: func() (token string, err error) {
		source := "GRAVEN_ANCHOR_TOKEN"
		if token = strings.TrimPrefix(a.Conf.Env.Get(source), "\ufeff"); a.Conf.AnchorTokenFile != "" {
			source = "--anchor-token-file " + a.Conf.AnchorTokenFile
			if token, err = cli.ReadSecret("--anchor-token-file", a.Conf.AnchorTokenFile); err != nil {
				return "", err
			}
		} else if token == "" {
			return "", nil
		}
		token = strings.TrimSpace(token)
		if err := server.CheckToken(token); err != nil {
			return "", cli.Usage("%s: %w", source, err)
		}
		return token, nil
	}}
}

// Anchors returns the administration of the chosen vault's anchors, with the errors of a local store. A store is open only
// for the moments in which it is read or written. timeout is for the other log of a local store; 0 is the default.
func Anchors(ctx context.Context, a *cli.App, readOnly bool, timeout time.Duration) (anchoring.Manager, error) {
	if Served(a) {
		r, err := Dial(ctx, a)
		if err != nil {
			return nil, err
		}
		return remoteAnchors{r.Client.Anchors(), r}, nil
	}
	o := AnchorOptions(a)
	o.Timeout = timeout
	if err := refuseReadLedger(a); err != nil && !readOnly {
		return nil, err
	}
	options, err := commandOptions(ctx, a, readOnly) // once, because a passphrase may be typed or come from a pipe
	if err != nil {
		return nil, err
	}
	return anchors.Unlocked(reopener(ctx, a, options), o), nil
}

// reopener returns a function that opens the command's vault for each call, so that the store is unlocked in between.
func reopener(ctx context.Context, a *cli.App, options base.Options) func(readOnly bool, fn func(*vault.Vault) error) error {
	opened := false
	return func(readOnly bool, fn func(*vault.Vault) error) error {
		if options.ReadOnly = readOnly; !opened { // notes and warnings are printed once
			opened = true
			return withOptions(ctx, a, options, inVault(ctx, a, readOnly, fn))
		}
		return withOptions(ctx, a, options, func(s *store.Store) error {
			v, err := s.Vault(ctx, a.Conf.Vault)
			if err != nil {
				return err
			}
			return fn(v)
		})
	}
}

// remoteAnchors refuses an actor that the server would not record.
type remoteAnchors struct {
	*client.Anchors
	r *Remote
}

func (m remoteAnchors) Set(ctx context.Context, s *anchoring.Settings, by retention.Change) (uint64, error) {
	if _, err := Author(m.r.App, m.r, by.Reason); err != nil {
		return 0, err
	}
	return m.Anchors.Set(ctx, s, by)
}

// ProveTimed implements [Ledger].
func (v Stored) ProveTimed(ctx context.Context, subject string, o client.TimedOptions) (_ []byte, err error) {
	w := v.Vault.View()
	if o.Cosigned {
		if w, err = w.Cosigned(); err != nil {
			return nil, err
		}
	}
	return timeproof.Make(ctx, w, v.VKeys()[0], subject, timeproof.Options{Stamped: o.Stamped, Anchored: o.Anchored})
}

// ProveTimed implements [Ledger].
func (r *Remote) ProveTimed(ctx context.Context, subject string, o client.TimedOptions) ([]byte, error) {
	file, _, err := r.Client.ProveTimed(ctx, subject, o)
	return file, Answered(err)
}

// anchorWarnings returns what the operator must know about a stored vault's anchors.
func (v Stored) anchorWarnings() []notice.Notice {
	status, err := anchors.StatusOf(v.Vault.View(), time.Now())
	if err != nil {
		return []notice.Notice{notice.Anchors.Of("the anchors cannot be read: " + err.Error())}
	}
	return status.Warnings
}
