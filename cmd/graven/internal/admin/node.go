package admin

import (
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
)

// What to do instead of a command that would change the store of a cluster node by itself.
const (
	replicaAdvice     = "To replace a cluster node's replica, stop the node, move vaults/NAME out of its store, and start it again. It copies the vault from the other nodes."
	nodeRestoreAdvice = "Restore into a new directory with --store NEWDIR, and adopt the vaults there. A new node that starts with that store brings them into its cluster."
)

var nodeAdoptAdvice = notice.Of("The replicas of a cluster need no adoption. If its majority is lost for good, first run: ", notice.Run("graven cluster recover"))

// refuseNode refuses the store of a cluster node, with advice for the command.
func refuseNode(a *cli.App, advice any) error {
	if err := target.OfNoCluster(a.Conf.Store); err != nil {
		return cli.WithHint(err, advice)
	}
	return nil
}
