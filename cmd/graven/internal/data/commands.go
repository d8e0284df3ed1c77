// Package data implements the commands that write and read values, import and export directories,
// and print the log.
//
// They use a vault through [graven/cmd/graven/internal/target.Ledger], so they work both on a local
// store and with --server.
package data

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		putCommand(a), getCommand(a), deleteCommand(a), appendCommand(a), applyCommand(a), captureCommand(a),
		listCommand(a), historyCommand(a), diffCommand(a), findCommand(a),
		importCommand(a), exportCommand(a),
		logCommand(a), showCommand(a),
	}
}
