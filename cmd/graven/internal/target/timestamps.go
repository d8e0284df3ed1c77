package target

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/check"
	"graven/internal/oversight/timestamps"
)

// Timestamps implements [Ledger].
func (v Stored) Timestamps() stamping.Manager {
	return storedStamps{timestamps.New(v.Vault, timestamps.Options{}), v}
}

// storedStamps reads the credentials only for the calls that ask an authority.
type storedStamps struct {
	stamping.Manager
	v Stored
}

func (s storedStamps) Stamp(ctx context.Context) (*stamping.Report, error) {
	o, err := StampOptions(s.v.App)
	if err != nil {
		return nil, err
	}
	return timestamps.New(s.v.Vault, o).Stamp(ctx)
}

func (s storedStamps) Renew(ctx context.Context, r stamping.RenewRequest, progress func(stamping.Progress)) (*stamping.Report, error) {
	o, err := StampOptions(s.v.App)
	if err != nil {
		return nil, err
	}
	return timestamps.New(s.v.Vault, o).Renew(ctx, r, progress)
}

// Warnings returns what the vault's operator must attend to; see [check.Warnings].
func (v Stored) Warnings() ([]notice.Notice, error) {
	status, err := timestamps.NewReader(v.Vault.View()).Status(time.Now())
	others := slices.Concat(check.Warnings(v.Vault), v.anchorWarnings(), recovery.Warnings(v.Vault))
	if err != nil {
		return append(others, notice.TimeStamps.Of("the time stamps cannot be read: "+err.Error())), nil
	}
	return append(others, status.Warnings...), nil
}

func stampServer(ctx context.Context, a *cli.App, timeout time.Duration) (report *stamping.Report, err error) {
	err = WithLedger(ctx, a, false, func(v Ledger) error {
		ctx := ctx
		if timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, timeout)
			defer cancel()
		}
		if report, err = v.Timestamps().Stamp(ctx); err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			return fmt.Errorf("%w: the server did not answer within %v", stamping.ErrUnavailable, timeout)
		}
		return err
	})
	return report, err
}

// Stamp stamps the chosen vault, which the caller must not have open. Other processes can write while an authority is
// asked. timeout is for each authority, or for the server; 0 is the default. The report may be nil with an error.
func Stamp(ctx context.Context, a *cli.App, timeout time.Duration) (*stamping.Report, error) {
	if Served(a) {
		return stampServer(ctx, a, timeout)
	}
	o, err := StampOptions(a)
	if err != nil {
		return nil, err
	}
	o.Timeout = timeout
	if err := refuseReadLedger(a); err != nil {
		return nil, err
	}
	options, err := commandOptions(ctx, a, false) // once, because a passphrase may be typed or come from a pipe
	if err != nil {
		return nil, err
	}
	open := reopener(ctx, a, options)
	return timestamps.StampUnlocked(ctx, func(fn func(*vault.Vault) error) error { return open(false, fn) }, o)
}
