package serve

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/durable"
)

func clusterRenewCommand(a *cli.App) *cobra.Command {
	var from string
	var days int
	cmd := &cobra.Command{
		Use:   "renew TICKET… --authority DIR [--days N]",
		Short: "Give nodes new certificates and keys",
		Long: "Replace node.pem, node.key and ca.pem in each TICKET directory. Only its cluster.json has to be there.\n" +
			"Copy the three files over those of the running node, which loads them within seconds and keeps its\n" +
			"connections. If the authority's certificate would expire first, it is extended with the same key,\n" +
			"and nodes with either version accept each other.\n\n" +
			"The old certificate stays valid until it expires. If its key was stolen, remove the node instead.",
		Example: "  graven cluster renew c/a c/b c/c --authority c/authority",
		Args:    cli.Args(cobra.MinimumNArgs(1)),
		RunE: func(_ *cobra.Command, dirs []string) error {
			if days < 1 || days > ticketDays {
				return cli.Usage("--days %d: expected 1 to %d", days, ticketDays)
			}
			return renewTickets(a, from, dirs, days)
		},
	}
	cmd.Flags().StringVar(&from, "authority", authorityDir, authorityUsage)
	cmd.Flags().IntVar(&days, "days", ticketDays, "how many days the new certificates are valid")
	return cmd
}

func renewTickets(a *cli.App, from string, dirs []string, days int) error {
	ca, err := readAuthority(from)
	if err != nil {
		return err
	}
	type renewed struct {
		Node    string    `json:"node"`
		Ticket  string    `json:"ticket"`
		Expires time.Time `json:"expires"`
		files   map[string][]byte
	}
	var list []renewed
	expires, before := time.Now().Add(time.Duration(days)*24*time.Hour).UTC().Truncate(time.Second), ca.expires
	for _, dir := range dirs { // nothing is written unless all are tickets of this authority
		t, err := readTicket(dir)
		switch {
		case err != nil:
			return err
		case t.Self == nil:
			return cli.Usage("%s is not a node's ticket; give the authority directory in --authority", dir)
		case t.Cluster != ca.cluster:
			return cli.Usage("%s belongs to cluster %s, but --authority %s is that of cluster %s", dir, t.Cluster, from, ca.cluster)
		}
		files, err := ca.issue(t.Self, days)
		if err != nil {
			return err
		}
		list = append(list, renewed{t.Self.Name, dir, expires, files})
	}
	if !ca.expires.Equal(before) {
		a.Talk("The authority's certificate was extended to %s. Renew all other tickets before %s, when their copy of it expires.", ca.expires.Format(time.DateOnly), before.Format(time.DateOnly))
		if err := durable.WriteFiles(from, map[string][]byte{authorityCert: ca.cert}, keepOwner); err != nil {
			a.Talk("The authority directory keeps its old certificate, which does no harm: %v", err)
		}
	}
	for _, r := range list {
		if err := durable.WriteFiles(r.Ticket, r.files, keepOwner); err != nil {
			return cli.WithHint(err, "Run the command again. A running node keeps its old certificate until the files match.")
		}
	}
	a.Talk("Copy %s, %s and %s into the ticket that each node runs with. No restart is needed.", authorityCert, nodeCert, nodeKey)
	return a.Print(list, func(w io.Writer) {
		for _, r := range list {
			fmt.Fprintf(w, "%s\tvalid until %s\n", r.Ticket, r.Expires.Format(time.DateOnly))
		}
	})
}
