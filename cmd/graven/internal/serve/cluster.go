package serve

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster"
	"graven/internal/format/notice"
	"graven/internal/util/private"
)

func clusterCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: cli.CSVAnnotation(),
		Use:         "cluster [status | members | new | add | address | remove | sign-changes | renew | transfer | move-vault | residency | policy | recover]",
		Short:       "Replicate vaults across several machines",
		Long: "Replicate vaults across several machines, so that any one of them can fail. See \"graven manual cluster\".\n\n" +
			"graven cluster new creates a ticket for each initial node: a directory with the node's identity and\n" +
			"the addresses of the other nodes. graven serve --cluster TICKET runs a node. graven cluster recover\n" +
			"works on the store of a stopped node, and graven cluster renew on tickets. The other subcommands\n" +
			"talk to the running node given in --server, and require that server's own token.",
		Example: "  graven cluster new c --node a=10.0.0.1:7412 --node b=10.0.0.2:7412 --node c=10.0.0.3:7412\n" +
			"  graven --store /srv/ledger serve --cluster c/a --token-file token\n" +
			"  graven --server http://localhost:7410 cluster status",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return clusterStatus(cmd.Context(), a) },
	}
	cmd.AddCommand(
		&cobra.Command{
			Annotations: cli.CSVAnnotation(),
			Use:         "status", Short: "Show the cluster's status, as seen by the --server node", Example: "  graven cluster status --server https://a.example.com:7410", Args: cli.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error { return clusterStatus(cmd.Context(), a) },
		},
		&cobra.Command{
			Annotations: cli.CSVAnnotation(),
			Use:         "members", Short: "List the nodes", Example: "  graven cluster members --server https://a.example.com:7410", Args: cli.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error { return clusterMembers(cmd.Context(), a) },
		},
		clusterNewCommand(a), clusterAddCommand(a), clusterAddressCommand(a), clusterRecoverCommand(a), clusterPolicyCommand(a),
		clusterRemoveCommand(a), clusterSignChangesCommand(a), clusterRenewCommand(a),
		&cobra.Command{
			Use: "transfer", Short: "Transfer leadership from the --server node to other nodes",
			Example: "  graven cluster transfer --server https://a.example.com:7410",
			Long: "Transfer leadership of every group that the --server node leads to other nodes, for example before\n" +
				"maintenance on its machine. graven serve does this automatically when it shuts down. The node can\n" +
				"become a leader again later.",
			Args: cli.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error {
				return target.AskNode(cmd.Context(), a, http.MethodPost, "/cluster/transfer", nil, nil)
			},
		},
		&cobra.Command{
			Use: "move-vault VAULT GROUP", Short: "Move a vault to another replication group in its region",
			Example: "  graven cluster move-vault main 2 --server https://a.example.com:7410",
			Long: "Move a vault to another replication group in its region, so that a different node can lead it.\n" +
				"Writes pause for a second or two. graven cluster status shows the group numbers and the group of\n" +
				"each vault.",
			Args: cli.Args(cobra.ExactArgs(2)),
			RunE: func(cmd *cobra.Command, argv []string) error {
				return target.AskNode(cmd.Context(), a, http.MethodPost, "/cluster/vaults/"+url.PathEscape(argv[0])+"/move?group="+url.QueryEscape(argv[1]), nil, nil)
			},
		},
		&cobra.Command{
			Annotations: cli.CSVAnnotation(),
			Use:         "residency VAULT", Short: "Show which nodes hold a replica of a vault", Example: "  graven cluster residency main --server https://a.example.com:7410", Args: cli.Args(cobra.ExactArgs(1)),
			RunE: func(cmd *cobra.Command, argv []string) error { return residency(cmd.Context(), a, argv[0]) },
		},
	)
	for _, c := range cmd.Commands() {
		c.DisableFlagsInUseLine = true
	}
	return cmd
}

func clusterNewCommand(a *cli.App) *cobra.Command {
	var nodes []string
	var shards int
	cmd := &cobra.Command{
		Use:   "new DIR --node NAME=HOST:PORT[,region=REGION][,api=URL] …",
		Short: "Create the tickets for a new cluster",
		Long: "Create DIR with one ticket for each initial node. A ticket is a directory that contains the node's\n" +
			"private key: copy it to the node's machine and keep it secret. HOST:PORT is the address at which the\n" +
			"other nodes reach the node; clients do not use it. Anyone who has DIR/authority can create tickets\n" +
			"for more nodes, so store it separately. No node can be added, removed or moved without it, so\n" +
			"one stolen node cannot remove the others. See \"graven manual cluster\".\n\n" +
			"Three nodes survive the loss of one node, and five survive the loss of two. A vault is stored only\n" +
			"on the nodes of its region, so each region needs three nodes to survive a failure.",
		Example: "  graven cluster new c --node a=10.0.0.1:7412 --node b=10.0.0.2:7412 --node c=10.0.0.3:7412",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(_ *cobra.Command, argv []string) error {
			var founders []cluster.Member
			for _, text := range nodes {
				m, err := parseNode(text)
				if err != nil {
					return err
				}
				if m.ID, err = cluster.NewID(rand.Reader); err != nil {
					return err
				}
				if m.Name == authorityDir || slices.ContainsFunc(founders, func(o cluster.Member) bool { return o.Name == m.Name || o.Address == m.Address }) {
					return cli.Usage("--node %q: each node needs a unique name and address, and the name %s is reserved", text, authorityDir)
				}
				founders = append(founders, m)
			}
			if len(founders) == 0 || shards < 1 {
				return cli.Usage("expected one --node for each initial node, and --shards of at least 1")
			}
			return foundCluster(a, argv[0], founders, shards)
		},
	}
	cmd.Flags().StringArrayVar(&nodes, "node", nil, "an initial node, as NAME=HOST:PORT[,region=REGION][,api=URL]; repeat for each node")
	cmd.Flags().IntVar(&shards, "shards", 8, "replication groups per region, each with its own leader; cannot be changed later")
	return cmd
}

// foundCluster writes the tickets of founders.
func foundCluster(a *cli.App, dir string, founders []cluster.Member, shards int) error {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		return err
	}
	ca, err := newAuthority(id)
	if err != nil {
		return err
	}
	if err := private.Mkdir(private.Paths{}, dir); err != nil {
		return err
	}
	name := ca.cluster
	signed, err := cluster.Membership{Cluster: name, Serial: 1, Nodes: founders}.Sign(ca.signer)
	if err != nil {
		return err
	}
	if err := writeFolder(filepath.Join(dir, authorityDir), &ticket{Cluster: name}, map[string][]byte{authorityCert: ca.cert, authorityKey: ca.key}); err != nil {
		return err
	}
	for _, m := range founders {
		if err := ca.write(filepath.Join(dir, m.Name), &ticket{Cluster: name, Self: &m, Founders: founders, Shards: shards, Membership: signed}); err != nil {
			return err
		}
	}
	a.Talk("Copy each ticket directory to its machine, and run there: %s", notice.Run("graven --store DIR serve --cluster TICKET"))
	a.Talk("The cluster starts once all nodes have connected. Store %s separately: anyone who has it can create tickets for new nodes.", filepath.Join(dir, authorityDir))
	return a.Print(map[string]any{"cluster": name, "nodes": founders}, func(w io.Writer) {
		for _, m := range founders {
			fmt.Fprintf(w, "%s\n", filepath.Join(dir, m.Name))
		}
	})
}
