package serve

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/util/private"
)

const authorityUsage = "authority directory that graven cluster new created"

// membersView is what the commands that change members need of a node's status.
type membersView struct {
	Nodes      []cluster.Member `json:"nodes"`
	Membership membershipStatus `json:"membership"`
}

// askMembers asks the --server node for its members, and refuses the authority of another cluster.
func askMembers(ctx context.Context, a *cli.App, ca *authority) (v membersView, err error) {
	if err := target.AskNode(ctx, a, http.MethodGet, "/cluster/status", nil, &v); err != nil {
		return v, err
	}
	if m := v.Membership; m.Cluster != ca.cluster || !slices.ContainsFunc(m.Authorities, func(key ed25519.PublicKey) bool { return key.Equal(ca.public()) }) {
		return v, cli.Usage("--authority %s: this is the authority of cluster %s, and %s, a node of cluster %s, does not trust it", ca.dir, ca.cluster, a.Conf.Place().Name, m.Cluster)
	}
	return v, nil
}

func (v membersView) signed() bool { return v.Membership.Signed != nil }

// changeSigned signs the membership that change makes of the current one, and sends it. A node may be
// a moment behind, so it starts over if the node reports a newer membership after a conflict.
func changeSigned(ctx context.Context, a *cli.App, ca *authority, v membersView, change func(*cluster.Membership) error) (*cluster.SignedMembership, error) {
	for attempt := 1; ; attempt++ {
		next, err := v.Membership.Signed.Next(ca.cluster, ca.public())
		if err == nil {
			err = change(next)
		}
		if err != nil {
			return nil, err
		}
		signed, err := sendMembership(ctx, a, ca, next)
		if !errors.Is(err, base.ErrConflict) || attempt == 3 {
			return signed, err
		}
		before := v.Membership.Signed.Statement
		if v, _ = askMembers(ctx, a, ca); !v.signed() || v.Membership.Signed.Statement == before {
			return nil, err
		}
	}
}

func sendMembership(ctx context.Context, a *cli.App, ca *authority, m *cluster.Membership) (*cluster.SignedMembership, error) {
	signed, err := m.Sign(ca.signer)
	if err != nil {
		return nil, err
	}
	return signed, sendJSON(ctx, a, http.MethodPut, "/cluster/membership", signed, nil)
}

func sendJSON(ctx context.Context, a *cli.App, method, path string, body, answer any) error {
	text, err := json.Marshal(body)
	if err != nil {
		return err
	}
	return withoutVaultHint(target.AskNode(ctx, a, method, path, text, answer))
}

// withoutVaultHint drops the usual advice about grants and keys, which does not apply to a membership change.
func withoutVaultHint(err error) error {
	if errors.Is(err, base.ErrDenied) || errors.Is(err, base.ErrNotFound) {
		return cli.WithHint(err, "")
	}
	return err
}

// changeNode changes the node of a name: with a signature if dir names the authority and the cluster
// requires one, and otherwise by calling unsigned.
func changeNode(ctx context.Context, a *cli.App, dir, name string, unsigned func() error, change func(*cluster.Membership, cluster.Member)) error {
	if dir == "" {
		return unsigned()
	}
	ca, err := readAuthority(dir)
	if err != nil {
		return err
	}
	v, err := askMembers(ctx, a, ca)
	if err != nil {
		return err
	}
	if !v.signed() {
		return unsigned()
	}
	if !slices.ContainsFunc(v.Nodes, func(m cluster.Member) bool { return m.Name == name }) { // the node may not have heard of it
		v = membersView{}
		if err := target.WithClusterStatus(ctx, a, &v, func() error { return nil }); err != nil {
			return err
		}
	}
	_, err = changeSigned(ctx, a, ca, v, func(m *cluster.Membership) error {
		i := slices.IndexFunc(m.Nodes, func(o cluster.Member) bool { return o.Name == name })
		if i < 0 {
			return withoutVaultHint(fmt.Errorf("node %q: %w in the cluster; %w lists the nodes", name, base.ErrNotFound, notice.Run("graven cluster members")))
		}
		change(m, m.Nodes[i])
		return nil
	})
	return err
}

func clusterSignChangesCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "sign-changes --authority DIR",
		Short: "Require the authority's signature on all membership changes",
		Long: "Sign the current list of nodes with the cluster's authority. From then on every node refuses to add,\n" +
			"remove or move a node without the authority's signature, so one stolen node cannot remove or redirect\n" +
			"the others. This cannot be undone, and without DIR the members can never change again. All nodes\n" +
			"must be running. The command prints the nodes that it signed.",
		Example: "  graven --server http://localhost:7410 cluster sign-changes --authority c/authority",
		Args:    cli.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			ca, err := readAuthority(dir)
			if err != nil {
				return err
			}
			v, err := askMembers(cmd.Context(), a, ca)
			switch {
			case err != nil:
				return err
			case v.signed():
				_, err = v.Membership.Signed.Verify(ca.cluster, ca.public())
			default:
				_, err = sendMembership(cmd.Context(), a, ca, &cluster.Membership{Cluster: ca.cluster, Serial: 1, Nodes: v.Nodes, Gone: v.Membership.Gone})
			}
			if err != nil {
				return err
			}
			slices.SortFunc(v.Nodes, func(a, b cluster.Member) int { return cmp.Compare(a.Name, b.Name) })
			a.Talk("Membership changes now require --authority. Keep a copy of %s, away from the nodes.", dir)
			return a.Print(map[string]any{"cluster": ca.cluster, "nodes": v.Nodes}, func(w io.Writer) {
				for _, m := range v.Nodes {
					fmt.Fprintf(w, "%s\t%s\n", cli.OneLine(m.Name), cli.OneLine(m.Address))
				}
			})
		},
	}
	cmd.Flags().StringVar(&dir, "authority", authorityDir, authorityUsage)
	return cmd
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
			// What can go wrong here is to go wrong before the others wait for a node.
			m.Name = argv[0]
			if err := checkNewNode(m); err != nil {
				return err
			}
			ca, err := readAuthority(from)
			if err != nil {
				return err
			}
			out = cmp.Or(out, filepath.Join(filepath.Dir(filepath.Clean(from)), m.Name))
			if _, err := os.Lstat(out); err == nil {
				return cli.WithHint(fmt.Errorf("%s: %w", out, os.ErrExist), "Use --out to name another directory for the new ticket.")
			}
			if err := private.Mkdir(private.Paths{}, out); err != nil {
				return err
			}
			if err := os.Remove(out); err != nil {
				return err
			}
			v, err := askMembers(cmd.Context(), a, ca)
			if err != nil {
				return err
			}
			if known := regions(v.Nodes); !newRegion && !slices.Contains(known, m.Region) {
				return cli.Usage("--region %q: the cluster's regions are %q, and a node cannot change its region later; use --new-region to create a region", m.Region, known)
			}
			t, err := addNode(cmd.Context(), a, ca, v, m)
			if err != nil {
				return err
			}
			if err := ca.write(out, t); err != nil {
				return cli.WithHint(err, "The node was already added to the cluster. Before you try again, run: ", notice.Run("graven cluster remove %s --authority %s", m.Name, cli.Quote(from)))
			}
			a.Talk("Copy the ticket directory to the node's machine, and run there: %s", notice.Run("graven --store DIR serve --cluster TICKET"))
			return a.Print(t.Self, func(w io.Writer) { fmt.Fprintln(w, out) })
		},
	}
	f := cmd.Flags()
	f.StringVar(&m.Address, "address", "", "host and port at which the other nodes reach the new node")
	f.StringVar(&m.Region, "region", "", "region whose vaults the node stores")
	f.BoolVar(&newRegion, "new-region", false, "create the region, with this node as its first member")
	f.StringVar(&m.API, "api", "", "URL at which clients reach the node")
	f.StringVar(&from, "authority", authorityDir, authorityUsage)
	f.StringVar(&out, "out", "", "directory to create for the ticket; must not exist")
	return cmd
}

// addNode adds a node to the cluster, and returns its ticket.
func addNode(ctx context.Context, a *cli.App, ca *authority, v membersView, m cluster.Member) (t *ticket, err error) {
	t, m.Bound = &ticket{Cluster: ca.cluster}, true
	var answer joined
	if !v.signed() {
		err = sendJSON(ctx, a, http.MethodPost, "/cluster/nodes", m, &answer)
	} else if m.ID, err = cluster.NewID(rand.Reader); err == nil {
		t.Membership, err = changeSigned(ctx, a, ca, v, func(next *cluster.Membership) error {
			answer = joined{m, slices.Clone(next.Nodes)}
			next.Set(m)
			return nil
		})
	}
	t.Self, t.Known = &answer.Self, slices.DeleteFunc(answer.Nodes, func(o cluster.Member) bool { return o.ID == answer.Self.ID })
	return t, err
}

// regions lists the regions of nodes.
func regions(nodes []cluster.Member) (names []string) {
	for _, m := range nodes {
		names = append(names, m.Region)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func clusterRemoveCommand(a *cli.App) *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use: "remove NAME [--authority DIR]", Short: "Remove a node permanently",
		Example: "  graven cluster remove c --server https://a.example.com:7410",
		Long: "Remove a node from the cluster permanently. The data on its disk is not deleted. If the node is\n" +
			"still running, stop it when the command has returned; the other nodes refuse it from then on. The\n" +
			"machine can rejoin only as a new node with an empty store. The command is refused if the remaining\n" +
			"nodes that answer would not be a majority.",
		Args: cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := changeNode(cmd.Context(), a, dir, argv[0], func() error {
				return withoutVaultHint(target.AskNode(cmd.Context(), a, http.MethodDelete, "/cluster/nodes/"+url.PathEscape(argv[0]), nil, nil))
			}, (*cluster.Membership).Remove); err != nil {
				return err
			}
			a.Talk("Node %s was removed permanently. The cluster continues without it; see %s.", argv[0], notice.Run("graven cluster status"))
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "authority", "", authorityUsage+"; required if the cluster's changes are signed")
	return cmd
}

func clusterAddressCommand(a *cli.App) *cobra.Command {
	var m cluster.Member
	var dir string
	cmd := &cobra.Command{
		Use:     "address NAME HOST:PORT [--api URL] [--authority DIR]",
		Short:   "Change the address of a node",
		Example: "  graven cluster address b b.example.com:7411 --server https://a.example.com:7410",
		Long: "Change the address at which the other nodes reach a node. --api sets the URL at which clients reach\n" +
			"it. Stop the node first, then start it at its new address with graven serve --cluster TICKET\n" +
			"--cluster-listen HOST:PORT. Move one node at a time, while all the others are running. Until the node\n" +
			"answers at the new address, the others also look for it at the old one.",
		Args: cli.Args(cobra.ExactArgs(2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			m.Name, m.Address = argv[0], argv[1]
			if err := checkNode(m); err != nil {
				return err
			}
			if err := changeNode(cmd.Context(), a, dir, m.Name, func() error {
				return sendJSON(cmd.Context(), a, http.MethodPut, "/cluster/nodes/"+url.PathEscape(m.Name), m, nil)
			}, func(next *cluster.Membership, node cluster.Member) {
				node.Address, node.API = m.Address, cmp.Or(m.API, node.API)
				next.Set(node)
			}); err != nil {
				return err
			}
			a.Talk("Node %s is now expected at %s. Check with %s that it answers there.", m.Name, m.Address, notice.Run("graven cluster status"))
			return nil
		},
	}
	cmd.Flags().StringVar(&m.API, "api", "", "URL at which clients reach the node")
	cmd.Flags().StringVar(&dir, "authority", "", authorityUsage+"; required if the cluster's changes are signed")
	return cmd
}
