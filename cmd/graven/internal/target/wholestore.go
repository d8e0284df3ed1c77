package target

import (
	"slices"

	"graven/cmd/graven/internal/cli"
	"graven/reads"
)

// WidenToStore makes a command that saves, checks or restores data cover every vault, unless --vault was typed.
func WidenToStore(a *cli.App) { a.Conf.VaultGiven = a.Conf.VaultGiven && a.Conf.VaultFlag }

// WithReadLedger returns a vault, and its read ledger if that is among all.
func WithReadLedger(vault string, all []string) []string {
	if ledger := vault + reads.Suffix; slices.Contains(all, ledger) {
		return []string{vault, ledger}
	}
	return []string{vault}
}
