// Package retentioncmd implements the commands for retention classes, legal holds, erasure and the keyring.
//
// They are written against [retention.Administrator], so they work on a local store and through a server alike. Only the
// commands that copy or rewrite the keyring need the store's files.
//
// A command that changes something prints its receipt on standard output, and what the change means on standard error.
package retentioncmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{retentionCommand(a), holdCommand(a), shredCommand(a), disposeCommand(a), withSubcommands(keyringCommand(a), writeOffCommand(a))}
}

func withSubcommands(cmd *cobra.Command, subcommands ...*cobra.Command) *cobra.Command {
	for _, c := range subcommands {
		c.DisableFlagsInUseLine = true
		cmd.AddCommand(c)
	}
	return cmd
}

func reasonFlag(cmd *cobra.Command, reason *string) {
	cmd.Flags().StringVar(reason, "reason", "", "why you make this change; it is stored in clear text, permanently")
}

// changeFunc makes one change and returns its record, or 0 if there was nothing to change or it was only rehearsed.
type changeFunc func(ctx context.Context, m retention.Administrator, by retention.Change) (seq uint64, err error)

// change runs fn on the chosen vault and prints the receipt. An interrupt does not reach into fn.
// It resolves s first, which may be nil.
func change(ctx context.Context, a *cli.App, reason string, s *retention.Scope, fn changeFunc) error {
	return withScope(ctx, a, s, func(v target.Ledger) error { return changeIn(ctx, a, v, reason, fn) })
}

func changeIn(ctx context.Context, a *cli.App, v target.Ledger, reason string, fn changeFunc) error {
	by, err := target.Author(a, v, reason)
	if err != nil {
		return err
	}
	seq, err := fn(context.WithoutCancel(ctx), v.Retention(), by)
	if err != nil || seq == 0 {
		return askApprover(a, err)
	}
	return target.PrintReceipt(a, v, seq)
}

// read runs fn on the chosen vault without locking it.
func read(ctx context.Context, a *cli.App, fn func(retention.Administrator) error) error {
	return target.WithLedgerAt(ctx, a, "", func(v target.Ledger, _ target.View) error { return fn(v.Retention()) })
}

// notFound gives an error about a missing class, hold or data subject advice that is not about keys.
func notFound(err error, hint ...any) error {
	if errors.Is(err, base.ErrNotFound) {
		return cli.WithHint(err, hint...)
	}
	return err
}
