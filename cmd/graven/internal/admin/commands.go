// Package admin implements the commands that create, inspect, maintain and copy a store.
//
// The commands check, rebuild, backup, restore and repair cover every vault unless one is chosen. A
// failure in one vault does not stop the others, and the most serious error sets the exit code.
package admin

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{
		initCommand(a), vaultCommand(a), statusCommand(a), checkpointCommand(a),
		checkCommand(a), rebuildCommand(a), snapshotCommand(a),
		backupCommand(a), restoreCommand(a), adoptCommand(a), repairCommand(a), syncCommand(a),
	}
}
