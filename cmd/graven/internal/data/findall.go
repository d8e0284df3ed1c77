package data

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/server/reads"
	"graven/internal/util/oserr"
)

// findInAll searches every vault that the caller may read. A vault that fails does not stop the search of the others, and
// "not found" is the result only if all were searched.
func findInAll(ctx context.Context, a *cli.App, arg string, scan bool) error {
	if a.Conf.VaultFlag && a.Conf.LogKey == "" {
		return cli.Usage("--all-vaults searches every vault; leave out --vault, unless it names the vault of --vkey")
	}
	list, err := target.Vaults(ctx, a)
	if err != nil {
		return err
	}
	failures := list.Elsewhere
	if list.Gap != nil {
		failures = append(failures, list.Gap)
	} else if list.Warning != "" {
		a.Warn(list.Warning)
	}
	names := slices.DeleteFunc(list.Names, func(name string) bool { _, is := reads.Of(name); return is })
	id, size, err := valueID(ctx, a, arg, func() (largest uint64, err error) {
		for _, name := range names {
			size, err := largestValue(ctx, a, name, scan)
			if err != nil && !errors.Is(err, base.ErrDenied) {
				return 0, err
			}
			largest = max(largest, size)
		}
		return largest, nil
	})
	if err != nil {
		return err
	}
	l := a.Listing("vault", "seq", "time", "key", "n", "size", "current").
		Titled("VAULT", "RECORD", "TIME (UTC)", "KEY", "STATE")
	searched, found := 0, 0
	for _, name := range names {
		err := target.WithView(ctx, a.InAnyVault(name), "", func(w target.View) error {
			hits, err := search{l, w, name}.run(ctx, target.FinderOf(w, scan), id, size)
			found += hits
			return err
		})
		switch {
		case err == nil:
			searched++
		case ctx.Err() != nil, oserr.Is(err, syscall.EPIPE):
			return l.End(err)
		case target.Refused(err):
			a.Talk("note: vault %q was not searched: %s", name, cli.OneLine(err.Error()))
		default:
			failures = append(failures, fmt.Errorf("vault %q was not searched: %w", name, err))
		}
	}
	if err := l.Table.Flush(); err != nil {
		return err
	}
	switch {
	case len(failures) > 0:
		return incomplete(a, failures, searched)
	case searched == 0 && len(names) > 0:
		return cli.WithHint(fmt.Errorf("%w: you may not search any vault", base.ErrDenied), "Use a grant with the role audit.")
	case found == 0:
		return fmt.Errorf("value %s: %w in any of %s", id, base.ErrNotFound, cli.CountOf(searched, "vault"))
	}
	return l.End(nil)
}

// incomplete reports all failures, and returns the one that decides the exit code: damage before anything else. The code
// is never that of "not found".
func incomplete(a *cli.App, failures []error, searched int) error {
	worst := max(0, slices.IndexFunc(failures, func(err error) bool { return cli.Code(err) == cli.ExitDamage }))
	for i, err := range failures {
		if i != worst {
			a.Talk("warning: %s", cli.OneLine(err.Error()))
		}
	}
	err := fmt.Errorf("the result is incomplete, with %s searched: %w", cli.CountOf(searched, "vault"), failures[worst])
	if cli.Code(err) == cli.ExitNotFound {
		return &target.AnsweredError{Text: err.Error(), Kind: base.ErrBusy}
	}
	return err
}
