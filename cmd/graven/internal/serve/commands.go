// Package serve implements the long-running processes: the server, the signer, the witness, the mirror
// and the auditor. It also has graven cluster, which manages the nodes of a cluster.
//
// The services themselves are in packages such as graven/internal/server and graven/internal/oversight/witness. This package
// turns flags into their options, opens their listeners, and stops them when the context ends.
package serve

import (
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// Commands returns the top-level commands of this package, which run with a's streams and settings.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{serveCommand(a), clusterCommand(a), signerCommand(a), witnessCommand(a), mirrorCommand(a), auditCommand(a)}
}
