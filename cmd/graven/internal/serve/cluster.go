package serve

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"graven/cluster"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

func clusterCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Annotations: cli.CSVAnnotation(),
		Use:         "cluster [status | members | new | add | address | remove | transfer | move-vault | residency | policy | recover]",
		Short:       "Replicate vaults across several machines",
		Long: "Replicate vaults across several machines, so that any one of them can fail. See docs/cluster.md.\n\n" +
			"graven cluster new creates a ticket for each initial node: a directory with the node's identity and\n" +
			"the addresses of the other nodes. graven serve --cluster TICKET runs a node. graven cluster recover\n" +
			"works on the store of a stopped node. The other subcommands talk to the running node given in\n" +
			"--server, and require that server's own token.",
		Example: "  graven cluster new c --node a=10.0.0.1:7412 --node b=10.0.0.2:7412 --node c=10.0.0.3:7412\n" +
			"  graven --store /srv/ledger serve --cluster c/a --token-file token\n" +
			"  graven --server http://localhost:7410 cluster status",
		Args: cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return clusterStatus(cmd.Context(), a) },
	}
	cmd.AddCommand(
		&cobra.Command{
			Annotations: cli.CSVAnnotation(),
			Use:         "status", Short: "Show the cluster's status, as seen by the --server node", Args: cli.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error { return clusterStatus(cmd.Context(), a) },
		},
		&cobra.Command{
			Annotations: cli.CSVAnnotation(),
			Use:         "members", Short: "List the nodes", Args: cli.Args(cobra.NoArgs),
			RunE: func(cmd *cobra.Command, _ []string) error { return clusterMembers(cmd.Context(), a) },
		},
		clusterNewCommand(a), clusterAddCommand(a), clusterAddressCommand(a), clusterRecoverCommand(a), clusterPolicyCommand(a),

		&cobra.Command{
			Use: "remove NAME", Short: "Remove a node permanently",
			Long: "Remove a node from the cluster permanently. The data on its disk is not deleted. If the node is\n" +
				"still running, stop it first; otherwise it keeps contacting the other nodes, which refuse it. The\n" +
				"machine can rejoin only as a new node with an empty store.",
			Args: cli.Args(cobra.ExactArgs(1)),
			RunE: func(cmd *cobra.Command, argv []string) error {
				if err := target.AskNode(cmd.Context(), a, http.MethodDelete, "/cluster/nodes/"+url.PathEscape(argv[0]), nil, nil); err != nil {
					return err
				}
				a.Talk("Node %s was removed permanently. The cluster continues without it; see graven cluster status.", argv[0])
				return nil
			},
		},
		&cobra.Command{
			Use: "transfer", Short: "Transfer leadership from the --server node to other nodes",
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
			Use:         "residency VAULT", Short: "Show which nodes hold a replica of a vault", Args: cli.Args(cobra.ExactArgs(1)),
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
			"for more nodes, so store it separately.\n\n" +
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
	if err := os.Mkdir(dir, 0o700); err != nil {
		return err
	}
	name := hex.EncodeToString(id[:])
	if err := writeFolder(filepath.Join(dir, authorityDir), &ticket{Cluster: name}, map[string][]byte{authorityCert: ca.cert, authorityKey: ca.key}); err != nil {
		return err
	}
	for _, m := range founders {
		if err := ca.write(filepath.Join(dir, m.Name), &ticket{Cluster: name, Self: &m, Founders: founders, Shards: shards}); err != nil {
			return err
		}
	}
	a.Talk("Copy each ticket directory to its machine, and run there: graven --store DIR serve --cluster TICKET")
	a.Talk("The cluster starts once all nodes have connected. Store %s separately: anyone who has it can create tickets for new nodes.", filepath.Join(dir, authorityDir))
	return a.Print(map[string]any{"cluster": name, "nodes": founders}, func(w io.Writer) {
		for _, m := range founders {
			fmt.Fprintf(w, "%s\n", filepath.Join(dir, m.Name))
		}
	})
}

func clusterAddCommand(a *cli.App) *cobra.Command {
	var m cluster.Member
	var from, out string
	var newRegion bool
	cmd := &cobra.Command{
		Use:   "add NAME --address HOST:PORT --authority DIR [--region REGION] [--api URL] [--out DIR]",
		Short: "Add a node and create its ticket",
		Long: "Add a node to the cluster and create its ticket, in --out or next to the authority directory. Start\n" +
			"the node with an empty store. It copies the vaults of its region from the other nodes, and starts to\n" +
			"vote once it has caught up.",
		Example: "  graven --server http://localhost:7410 cluster add d --address 10.0.0.4:7412 --authority c/authority",
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			m.Name = argv[0]
			if err := checkNode(m); err != nil {
				return err
			}
			ca, err := readAuthority(from)
			if err != nil {
				return fmt.Errorf("--authority: %w", err)
			}
			t, err := readTicket(from)
			if err != nil {
				return err
			}
			if out == "" {
				out = filepath.Join(filepath.Dir(filepath.Clean(from)), m.Name)
			}
			// What can go wrong here is to go wrong before the others wait for a node.
			if _, err := os.Lstat(out); err == nil {
				return fmt.Errorf("%s: %w", out, os.ErrExist)
			}
			st, err := askClusterHealth(cmd.Context(), a)
			if err != nil {
				return err
			}
			if known := regions(st.Nodes); !newRegion && !slices.Contains(known, m.Region) {
				return cli.Usage("--region %q: the cluster's regions are %q, and a node cannot change its region later; use --new-region to create a region", m.Region, known)
			}
			text, err := json.Marshal(m)
			if err != nil {
				return err
			}
			var answer joined
			if err := target.AskNode(cmd.Context(), a, http.MethodPost, "/cluster/nodes", text, &answer); err != nil {
				return err
			}
			t.Self, t.Known = &answer.Self, slices.DeleteFunc(answer.Nodes, func(o cluster.Member) bool { return o.ID == answer.Self.ID })
			if err := ca.write(out, t); err != nil {
				return cli.WithHint(err, "The node was already added to the cluster. Before you try again, run: graven cluster remove "+m.Name)
			}
			a.Talk("Copy the ticket directory to the node's machine, and run there: graven --store DIR serve --cluster TICKET")
			return a.Print(answer.Self, func(w io.Writer) { fmt.Fprintln(w, out) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&m.Address, "address", "", "host and port at which the other nodes reach the new node")
	f.StringVar(&m.Region, "region", "", "region whose vaults the node stores")
	f.BoolVar(&newRegion, "new-region", false, "create the region, with this node as its first member")
	f.StringVar(&m.API, "api", "", "URL at which clients reach the node")
	f.StringVar(&from, "authority", authorityDir, "authority directory that graven cluster new created")
	f.StringVar(&out, "out", "", "directory to create for the ticket; must not exist")
	return cmd
}

// regions lists the regions of nodes.
func regions(nodes []cluster.Member) (names []string) {
	for _, m := range nodes {
		names = append(names, m.Region)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func clusterAddressCommand(a *cli.App) *cobra.Command {
	var m cluster.Member
	cmd := &cobra.Command{
		Use:   "address NAME HOST:PORT [--api URL]",
		Short: "Change the address of a node",
		Long: "Change the address at which the other nodes reach a node. --api sets the URL at which clients reach\n" +
			"it. Stop the node first, then start it at its new address with graven serve --cluster TICKET\n" +
			"--cluster-listen HOST:PORT. Move one node at a time, while all the others are running.",
		Args: cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			m.Name, m.Address = argv[0], argv[1]
			if err := checkNode(m); err != nil {
				return err
			}
			text, err := json.Marshal(m)
			if err != nil {
				return err
			}
			return target.AskNode(cmd.Context(), a, http.MethodPut, "/cluster/nodes/"+url.PathEscape(m.Name), text, nil)
		},
	}
	cmd.Flags().StringVar(&m.API, "api", "", "URL at which clients reach the node")
	return cmd
}
