package serve

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/local"
)

func clusterRecoverCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use: "recover", Short: "Recover one node's store after permanently losing a majority of nodes",
		Long: "Turn the store of a stopped node back into a standalone store, after a majority of the nodes has\n" +
			"been permanently lost. The store keeps everything in the node's replication log. The lost nodes may\n" +
			"have had more, including acknowledged writes, and this node cannot detect that. Each vault is\n" +
			"therefore read-only until you start a new epoch with graven adopt, which needs the newest checkpoint\n" +
			"that anyone holds.\n\n" +
			"If several nodes survive, recover the one with the most entries (run graven cluster status against\n" +
			"each). Never recover more than one. The recovered store can then start a new cluster; see\n" +
			"graven cluster new.",
		Example: "  graven --store /srv/ledger cluster recover\n  graven --store /srv/ledger --vault main adopt --newest newest-checkpoint",
		Args:    cli.Args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return clusterRecover(cmd.Context(), a) },
	}
}

func clusterRecover(ctx context.Context, a *cli.App) error {
	if err := cli.WantDirectory("--store", a.Conf.Store); err != nil {
		return err
	}
	if err := target.CompareAll(ctx, a); err != nil {
		return err
	}
	o, err := target.WithKeys(ctx, a, base.Options{LockWait: a.LockWait()})
	if err != nil {
		return err
	}
	host, err := local.Host(a.Conf.Store)
	if err != nil {
		return err
	}
	list, err := cluster.Recover(ctx, host, o)
	type line struct {
		Vault    string `json:"vault"`
		Size     uint64 `json:"size"`
		Doubtful int    `json:"doubtful"`
		Alone    bool   `json:"alone"`
		Problem  string `json:"problem,omitempty"`
	}
	lines := make([]line, len(list))
	for i, r := range list {
		lines[i] = line{Vault: r.Vault, Size: r.Size, Doubtful: r.Doubtful, Alone: r.Alone}
		if r.Err != nil {
			lines[i].Problem = cli.OneLine(r.Err.Error())
		}
	}
	if err != nil {
		return err
	}
	return a.Print(lines, func(w io.Writer) {
		for _, l := range lines {
			if l.Problem != "" {
				fmt.Fprintf(w, "%s: not recovered, left unchanged: %s\n", l.Vault, l.Problem)
				continue
			}
			then := "read-only until it is adopted"
			if l.Alone {
				then = "unchanged, because the node had not yet joined a cluster"
			}
			fmt.Fprintf(w, "%s: %d records; %s\n", l.Vault, l.Size, then)
			if l.Doubtful > 0 {
				fmt.Fprintf(w, "  its last %d groups may never have been acknowledged, but are now part of the vault\n", l.Doubtful)
			}
		}
	})
}
