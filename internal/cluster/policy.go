package cluster

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
)

// Policy is a C2SP tlog-policy for a vault: it accepts a checkpoint that the log's key has signed,
// and so many of the nodes of the vault's region; 0: a majority. The log's key is the caller's, who
// knows it from somebody he trusts. That these are the nodes' keys is what this node says.
//
// [base.ErrBusy]: not all nodes have told their keys yet.
func (st *Status) Policy(vault, vkey string, quorum int) ([]byte, error) {
	at := slices.IndexFunc(st.Vaults, func(v VaultStatus) bool { return v.Name == vault })
	if at < 0 {
		return nil, fmt.Errorf("vault %q: %w in the cluster", vault, base.ErrNoVault)
	}
	var names []string
	text := "log " + vkey + "\n"
	for _, m := range st.Nodes {
		if m.Region != st.Vaults[at].Region {
			continue
		}
		if m.Cosigner == "" {
			return nil, fmt.Errorf("node %q: %w: it has not registered its cosigning key yet; start the node and try again", m.Name, base.ErrBusy)
		}
		name := "node/" + url.PathEscape(m.Name) // so it has no spaces, and is no word of the format
		names = append(names, name)
		text += "witness " + name + " " + m.Cosigner + "\n"
	}
	if quorum == 0 {
		quorum = len(names)/2 + 1
	}
	if quorum < 1 || quorum > len(names) {
		return nil, fmt.Errorf("a quorum of %d nodes: %w: the vault is on %d nodes", quorum, base.ErrInvalid, len(names))
	}
	text += fmt.Sprintf("group nodes %d %s\nquorum nodes\n", quorum, strings.Join(names, " "))
	if _, err := proof.ParsePolicy([]byte(text)); err != nil {
		return nil, err
	}
	return []byte(text), nil
}
