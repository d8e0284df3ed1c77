package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"graven"
	"graven/cluster"
	"graven/local"
)

func (a *app) clusterRecoverCommand() *cobra.Command {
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
		Args:    args(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return a.clusterRecover(cmd.Context()) },
	}
}

func (a *app) clusterRecover(ctx context.Context) error {
	if a.conf.Server != "" {
		return usage("cluster recover works on the store of a stopped node: use --store, not --server")
	}
	if err := wantDirectory("--store", a.conf.Store); err != nil {
		return err
	}
	o, err := a.withKeys(ctx, graven.Options{LockWait: a.conf.LockWait})
	if err != nil {
		return err
	}
	host, err := local.Host(a.conf.Store)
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
			lines[i].Problem = oneLine(r.Err.Error())
		}
	}
	if err != nil {
		return err
	}
	return a.print(lines, func(w io.Writer) {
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
