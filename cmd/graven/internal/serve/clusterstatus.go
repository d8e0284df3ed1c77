package serve

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster"
	"graven/internal/engine/base"
)

// withClusterHealth is [target.WithClusterStatus].
func withClusterHealth(ctx context.Context, a *cli.App, use func(clusterHealth) error) error {
	var st clusterHealth
	return target.WithClusterStatus(ctx, a, &st, func() error { return use(st) })
}

func clusterStatus(ctx context.Context, a *cli.App) error {
	if a.Conf.Consistency != "" {
		return withClusterHealth(ctx, a, func(st clusterHealth) error { return printClusterStatus(a, st) })
	}
	var st clusterHealth // of this node, at once: the status itself says if the node is behind
	if err := target.AskNode(ctx, a, http.MethodGet, "/cluster/status", nil, &st); err != nil {
		return err
	}
	return printClusterStatus(a, st)
}

func printClusterStatus(a *cli.App, st clusterHealth) error {
	if a.CSV() {
		return clusterStatusCSV(a, st)
	}
	return clusterStatusText(a, st)
}

// readinessText gives a node's state, and the reasons for it on one line.
func readinessText(r cluster.Readiness) (state, why string) {
	state = "not ready"
	if r.Ready {
		state = "ready"
	}
	return state, cli.OneLine(strings.Join(slices.Concat(r.Problems, r.Warnings), "; "))
}

func (st *clusterHealth) own() cluster.Readiness {
	return cluster.Readiness{Ready: st.Ready, Problems: st.Problems, Warnings: st.Warnings}
}

func clusterStatusText(a *cli.App, st clusterHealth) error {
	return a.Print(st, func(w io.Writer) {
		ready := "ready"
		if len(st.Warnings) > 0 {
			ready = "ready for reads only"
		}
		if !st.Ready {
			ready = a.Bold("not ready")
		}
		if st.Removed {
			ready = a.Bold("removed from the cluster")
		}
		fmt.Fprintf(w, "node    %s, %s; %d nodes\n", st.Self.Name, ready, len(st.Nodes))
		for _, why := range slices.Concat(st.Problems, st.Warnings) {
			fmt.Fprintf(w, "        %s\n", cli.OneLine(why))
		}
		for _, m := range st.Nodes {
			said, known := st.Peers[m.Name]
			switch state, why := readinessText(said); {
			case known && why == "":
				fmt.Fprintf(w, "peer    %s, %s\n", m.Name, state)
			case known && said.Ready:
				fmt.Fprintf(w, "peer    %s, %s for reads only: %s\n", m.Name, state, why)
			case known:
				fmt.Fprintf(w, "peer    %s, %s: %s\n", m.Name, a.Bold(state), why)
			}
		}
		for _, m := range st.Silent {
			fmt.Fprintf(w, "peer    %s does not answer\n", m.Name)
		}
		for _, m := range st.Leaving {
			fmt.Fprintf(w, "        %s was removed, but some groups still depend on it: keep it running\n", m.Name)
		}
		st.printReleases(w)
		st.Membership.Print(w)
		for _, g := range st.Groups {
			what, leader := "directory", "nobody"
			if g.Group != 0 {
				what = "shard of " + regionName(g.Region)
			}
			for _, m := range st.Nodes {
				if m.ID == g.Leader {
					leader = m.Name
				}
			}
			fmt.Fprintf(w, "group   %d, %s: led by %s, %d of %d entries applied here\n", g.Group, what, leader, g.Applied, g.Commit)
			for _, m := range st.Nodes {
				switch behind := g.Behind[m.ID]; {
				case behind < 0:
					fmt.Fprintf(w, "        no contact with %s\n", m.Name)
				case behind > 0:
					fmt.Fprintf(w, "        %s lags by %d entries\n", m.Name, behind)
				}
			}
			if g.Broken != "" {
				fmt.Fprintf(w, "        stopped on this node: %s\n", cli.OneLine(g.Broken))
			}
		}
		for _, v := range st.Vaults {
			fmt.Fprintf(w, "vault   %s, in %s, group %d: %s\n", v.Name, regionName(v.Region), v.Shard, v.State)
		}
	})
}

// printReleases has lines of its own, because scripts parse those of the nodes.
func (st *clusterHealth) printReleases(w io.Writer) {
	for _, m := range slices.SortedFunc(slices.Values(st.Nodes), func(a, b cluster.Member) int { return cmp.Compare(a.Name, b.Name) }) {
		switch release := cli.OneLine(st.Releases[m.Name]); {
		case release == "":
			fmt.Fprintf(w, "release %s, not known\n", m.Name)
		case st.silent(m):
			fmt.Fprintf(w, "release %s, %s when it last answered\n", m.Name, release)
		default:
			fmt.Fprintf(w, "release %s, %s\n", m.Name, release)
		}
	}
}

func (st *clusterHealth) silent(m cluster.Member) bool {
	return slices.ContainsFunc(st.Silent, func(silent cluster.Member) bool { return silent.ID == m.ID })
}

// withReason is the state of a node in one cell.
func withReason(r cluster.Readiness) string {
	state, why := readinessText(r)
	if why == "" {
		return state
	}
	return state + ": " + why
}

// clusterStatusCSV writes a row for each node, group, vault and lagging replica.
func clusterStatusCSV(a *cli.App, st clusterHealth) error {
	var rows [][]any
	for _, m := range st.Nodes {
		state := "answers"
		switch said, known := st.Peers[m.Name]; {
		case m.ID == st.Self.ID:
			continue
		case known:
			state = withReason(said)
		case st.silent(m):
			state = "does not answer"
		}
		rows = append(rows, []any{"node", m.Name, m.Region, nil, state})
	}
	for _, m := range st.Leaving {
		rows = append(rows, []any{"node", m.Name, m.Region, nil, "leaving"})
	}
	for _, g := range st.Groups {
		name, state, leader := "directory", "running", ""
		if g.Group != 0 {
			name = "shard"
		}
		if g.Broken != "" {
			state = "stopped: " + g.Broken
		}
		var lagging [][]any
		for _, m := range st.Nodes {
			switch behind := g.Behind[m.ID]; {
			case m.ID == g.Leader:
				leader = m.Name
			case behind < 0:
				lagging = append(lagging, []any{"replica", m.Name, m.Region, g.Group, "no contact"})
			case behind > 0:
				lagging = append(lagging, []any{"replica", m.Name, m.Region, g.Group, "lags", nil, nil, nil, behind})
			}
		}
		rows = append(append(rows, []any{"group", name, g.Region, g.Group, state, leader, g.Applied, g.Commit}), lagging...)
	}
	for _, v := range st.Vaults {
		rows = append(rows, []any{"vault", v.Name, v.Region, v.Shard, v.State})
	}
	for _, m := range st.Nodes {
		rows = append(rows, []any{"release", m.Name, m.Region, nil, cmp.Or(st.Releases[m.Name], "not known")})
	}
	own := withReason(st.own())
	if st.Removed {
		own = "removed"
	}
	l := a.Listing("type", "name", "region", "group", "state", "leader", "applied", "commit", "lag")
	for _, row := range slices.Insert(rows, 0, []any{"node", st.Self.Name, st.Self.Region, nil, own}) {
		if err := l.Row(row...); err != nil {
			return err
		}
	}
	return nil
}

// regionName is a region as a person reads it; a cluster without regions has one without a name.
func regionName(region string) string {
	if region == "" {
		return "the only region"
	}
	return "region " + region
}

func clusterMembers(ctx context.Context, a *cli.App) error {
	return withClusterHealth(ctx, a, func(st clusterHealth) error { return printMembers(a, st) })
}

func printMembers(a *cli.App, st clusterHealth) error {
	l := a.Listing("name", "address", "region", "api", "id").
		Titled("NODE", "ADDRESS", "REGION", "API")
	for _, m := range st.Nodes {
		if l.Table != nil {
			if err := l.Table.Add(m.Name, m.Address, m.Region, m.API); err != nil {
				return err
			}
			continue
		}
		if err := l.Print(m, func(w io.Writer) {
			fmt.Fprintln(w, strings.TrimRight(fmt.Sprintf("%s\t%s\t%s\t%s", m.Name, m.Address, m.Region, m.API), "\t"))
		}, m.Name, m.Address, m.Region, m.API, m.ID); err != nil {
			return err
		}
	}
	return l.End(nil)
}

// residency lists the nodes that have a copy of a vault, or are to get one.
func residency(ctx context.Context, a *cli.App, vault string) error {
	return withClusterHealth(ctx, a, func(st clusterHealth) error { return printResidency(a, st, vault) })
}

func printResidency(a *cli.App, st clusterHealth, vault string) error {
	at := slices.IndexFunc(st.Vaults, func(v cluster.VaultStatus) bool { return v.Name == vault })
	if at < 0 {
		return fmt.Errorf("vault %q: %w in the cluster", vault, base.ErrNoVault)
	}
	v := st.Vaults[at]
	members := map[string]string{} // name → part
	for _, m := range st.Nodes {
		if m.Region == v.Region {
			members[m.Name] = "follows" // as the directory wants it
		}
	}
	for _, g := range st.Groups {
		if g.Group != v.Shard {
			continue
		}
		clear(members) // this node belongs to the group, and knows who does
		for _, m := range st.Nodes {
			switch {
			case m.ID == g.Leader:
				members[m.Name] = "leads"
			case slices.Contains(g.Members.Learners, m.ID):
				members[m.Name] = "catches up"
			case slices.Contains(g.Members.All(), m.ID):
				members[m.Name] = "follows"
			}
		}
	}
	l := a.Listing("vault", "node", "region", "part").
		Titled("NODE", "REGION", "PART")
	for _, m := range st.Nodes {
		part, has := members[m.Name]
		if !has {
			continue
		}
		if l.Table != nil {
			if err := l.Table.Add(m.Name, m.Region, part); err != nil {
				return err
			}
			continue
		}
		item := map[string]string{"vault": vault, "node": m.Name, "region": m.Region, "part": part}
		if err := l.Print(item, func(w io.Writer) { fmt.Fprintf(w, "%s\t%s\t%s\n", m.Name, m.Region, part) }, vault, m.Name, m.Region, part); err != nil {
			return err
		}
	}
	return l.End(nil)
}
