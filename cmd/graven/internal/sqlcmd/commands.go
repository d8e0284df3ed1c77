// Package sqlcmd implements graven sql, which runs statements from an argument, a script or a prompt,
// and graven load, which loads a tabular file into a table.
//
// Package serve has the SQL endpoints of a server, and package trust verifies proofs of rows.
package sqlcmd

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{sqlCommand(a), loadCommand(a)}
}
