package serve

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/cluster"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// joined is the answer to who adds a node.
type joined struct {
	Self  cluster.Member   `json:"self"`
	Nodes []cluster.Member `json:"nodes"`
}

// membershipStatus is the part of a node's status that concerns the members and their certificates.
type membershipStatus struct {
	Cluster     string                    `json:"cluster"`
	Authorities []ed25519.PublicKey       `json:"authorities"`
	Signed      *cluster.SignedMembership `json:"signed,omitempty"` // nil: changes are not signed
	Gone        []cluster.Member          `json:"gone,omitempty"`
	Expires     time.Time                 `json:"expires"` // this node's certificate
	Warnings    []notice.Notice           `json:"warnings,omitempty"`
}

func (n *node) membershipStatus(ctx context.Context) *membershipStatus {
	m := &membershipStatus{Signed: n.Membership(), Gone: n.Gone(), Expires: n.mesh.Expiry().Node, Warnings: n.Warnings(ctx)}
	m.Cluster, m.Authorities = n.mesh.Authority()
	return m
}

// Print writes the lines of graven cluster status.
func (m *membershipStatus) Print(w io.Writer) {
	if m.Signed == nil {
		fmt.Fprintln(w, "members changes are not signed, so any one node can remove the others; see graven cluster sign-changes")
	} else {
		fmt.Fprintln(w, "members changes are signed by the authority")
	}
	fmt.Fprintf(w, "        this node's certificate is valid until %s\n", m.Expires.UTC().Format(time.DateOnly))
	for _, text := range m.Warnings {
		fmt.Fprintf(w, "warning %s\n", cli.OneLine(text.Text))
	}
}

// manageWithin is how long a change of the cluster may take: longer than it takes to replace a leader.
const manageWithin = 20 * time.Second

// Manage implements [server.Cluster]: it does what the command graven cluster asks.
func (n *node) Manage(r *http.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), manageWithin)
	defer cancel()
	switch r.Pattern {
	case "GET /cluster/status":
		membership := make(chan *membershipStatus, 1)
		go func() { membership <- n.membershipStatus(ctx) }()
		all, err := n.survey(ctx)
		all.Membership = *<-membership
		return all, err
	case "PUT /cluster/membership":
		var signed cluster.SignedMembership
		if err := json.NewDecoder(io.LimitReader(r.Body, 1<<20)).Decode(&signed); err != nil {
			return nil, fmt.Errorf("signed membership: %w: %w", base.ErrInvalid, err)
		}
		return struct{}{}, n.ChangeMembership(ctx, &signed)
	case "POST /cluster/nodes":
		m, err := readNode(r)
		if err != nil {
			return nil, err
		}
		self, all, err := n.Add(ctx, cluster.Member{Name: m.Name, Address: m.Address, API: m.API, Region: m.Region, Bound: m.Bound})
		return joined{self, all}, err
	case "PUT /cluster/nodes/{name}":
		m, err := readNode(r)
		if err != nil {
			return nil, err
		}
		return struct{}{}, n.SetAddress(ctx, m.Name, m.Address, m.API)
	case "DELETE /cluster/nodes/{name}":
		return struct{}{}, n.Remove(ctx, r.PathValue("name"))
	case "POST /cluster/transfer":
		return struct{}{}, n.HandOver(ctx)
	case "POST /cluster/vaults/{vault}/move":
		to, err := strconv.ParseUint(r.URL.Query().Get("group"), 10, 64)
		if err != nil || to == 0 {
			return nil, fmt.Errorf("group=%q: %w: expected the number of a group that holds vaults", r.URL.Query().Get("group"), base.ErrInvalid)
		}
		return struct{}{}, n.MoveVault(ctx, r.PathValue("vault"), to)
	}
	return nil, fmt.Errorf("%s %s: %w", r.Method, r.URL.Path, base.ErrNotFound)
}

// readNode reads what a request says of a node. The name in its path counts, if there is one.
func readNode(r *http.Request) (m cluster.Member, err error) {
	if err := json.NewDecoder(io.LimitReader(r.Body, 64<<10)).Decode(&m); err != nil {
		return m, fmt.Errorf("node description: %w: %w", base.ErrInvalid, err)
	}
	m.Name = cmp.Or(r.PathValue("name"), m.Name)
	check := checkNode
	if r.Method == http.MethodPost {
		check = checkNewNode
	}
	if err := check(m); err != nil {
		return m, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	return m, nil
}
