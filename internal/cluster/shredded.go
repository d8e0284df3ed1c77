package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
	"graven/internal/util/syncx"
)

// Every replica carries out a shred when it applies the record. This file finds the keyrings that have not done so, or
// that no shred can reach: those of replicas that were set aside, and of nodes that have left.

// shredState is what a node says about the copies of a vault's keys that it knows of.
type shredState struct {
	Keyring retention.Keyring    `json:"keyring"`
	Aside   []string             `json:"aside,omitempty"` // folders of replicas that still have a keyring
	Former  datakeys.FormerNodes `json:"former,omitempty"`
	Copies  []datakeys.Copy      `json:"copies,omitempty"`
}

// PendingShreds implements [datakeys.Peers]. The ring itself reports the former nodes that are noted here.
func (r *replica) PendingShreds(ctx context.Context, seq uint64) (pending []notice.Notice) {
	n, v := r.shard.node, r.vault.Load()
	if v == nil {
		return []notice.Notice{notice.Copies.Of("the other nodes cannot be asked while this node's replica is out of service; run this again")}
	}
	p, _, _ := n.directory.snapshot()
	region := n.region(&p)
	elsewhere := func(m Member) bool { return m.Region != region || m.ID == n.opts.Self.ID }
	nodes := slices.DeleteFunc(p.Nodes, elsewhere)
	ctx, cancel := context.WithTimeout(ctx, 20*n.opts.Tick)
	defer cancel()
	states := make([]shredState, len(nodes))
	errs := syncx.Map(nodes, func(i int, m Member) error {
		return n.getJSON(ctx, m.ID, r.at(m.ID).path("shredded"), url.Values{"seq": {strconv.FormatUint(seq, 10)}}, &states[i])
	})
	pending = pendingAside(n.opts.Self.Name, n.salvage(v))
	noteErr := keyringOf(v).NoteFormer(formerNodes(slices.DeleteFunc(p.Gone, elsewhere)))
	for i, m := range nodes {
		pending = append(pending, states[i].pending(m.Name, seq, errs[i])...)
		noteErr = errors.Join(noteErr, keyringOf(v).NoteFormer(states[i].Former))
	}
	if noteErr != nil {
		pending = append(pending, notice.Copies.Sprintf("the nodes that have left the cluster cannot be noted in the keyring: %v; fix that and run this again", noteErr))
	}
	return pending
}

// formerNodes names nodes for a keyring. The id is part of it, because a new node may get the name of one that left.
func formerNodes(nodes []Member) datakeys.FormerNodes {
	former := datakeys.FormerNodes{}
	for _, m := range nodes {
		former[fmt.Sprintf("node:%s:%d", url.PathEscape(m.Name), m.ID)] = false
	}
	return former
}

// pending describes where a node may still have the keys of a shred record. err is that of the request to it.
func (s *shredState) pending(node string, seq uint64, err error) []notice.Notice {
	if errors.As(err, new(*url.Error)) {
		err = errors.New("it does not answer")
	} else if err == nil && s.Keyring.Shredded < seq {
		err = errors.New("its keyring has not been rewritten yet")
	}
	if err != nil {
		return []notice.Notice{notice.Copies.Sprintf("node %q has not confirmed the shred (%v); it shreds the keys when it has caught up, so run this again then", node, err)}
	}
	pending := append(pendingAside(node, s.Aside), datakeys.PendingCopies(s.Copies, seq, node)...)
	if s.Keyring.Files > 0 && s.Keyring.Rotated < seq {
		pending = append(pending, notice.Copies.Sprintf(`freed disk sectors of node %q may hold an earlier version of the keyring; run "%s" there too`, node, notice.Run("graven keyring rotate")))
	}
	return pending
}

func pendingAside(node string, folders []string) (pending []notice.Notice) {
	for _, folder := range folders {
		pending = append(pending, notice.Copies.Sprintf("the folder %s on node %q has a keyring that could not be taken over, and may have the keys; the node's log says why", folder, node))
	}
	return pending
}

func (n *Node) serveShredded(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	seq, err := strconv.ParseUint(r.URL.Query().Get("seq"), 10, 64)
	if err != nil {
		return fmt.Errorf("seq=%q: %w", r.URL.Query().Get("seq"), base.ErrInvalid)
	}
	ctx, cancel := context.WithTimeout(r.Context(), 10*n.opts.Tick)
	defer cancel()
	if _, err := v.Await(ctx, seq); err != nil {
		return fmt.Errorf("%w: it does not have record %d yet", base.ErrBusy, seq)
	}
	keys := v.Ledger().DataKeys
	if err := keys.FinishShreds(); err != nil { // the committer may still be at it
		return err
	}
	state := shredState{Aside: n.salvage(v), Former: keys.Former(), Copies: keys.Copies()}
	if state.Keyring, err = keys.Describe(); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(state)
}

// salvage moves the data keys of a vault's replicas under aside/ into its keyring. One of them may be the last copy of
// a key, and no shred would reach them there. It returns the folders that still have a keyring.
func (n *Node) salvage(v *vault.Vault) (remaining []string) {
	folders, err := fsx.NewDir(n.host.Disk, nil).ReadDir(vaultdir.AsideName)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.complain("cannot look for keyrings of replicas that were set aside", err)
		return []string{vaultdir.AsideName}
	}
	for _, f := range folders {
		if !f.Dir || !strings.HasPrefix(f.Name, v.Name()+"-") {
			continue
		}
		folder := vaultdir.AsideName + "/" + f.Name
		if err := keyringOf(v).Absorb(fsx.NewDir(fsx.Under(n.host.Disk, folder), fsx.VaultRules()).Sub(datakeys.Folder)); err != nil {
			n.complain("cannot take over the keyring in "+folder, err)
			remaining = append(remaining, folder)
		}
	}
	return remaining
}

// otherNodes lists the nodes that ever shared a region with one, by all that its log holds of the directory.
func otherNodes(h *groups.Host, self groups.NodeID) []Member {
	var p plan
	_ = json.Unmarshal(h.Status(directoryGroup).Begin.Data, &p) // a node that never began has no directory
	_ = h.Entries(directoryGroup, 0, math.MaxUint64, func(e groups.Entry) error {
		var c directoryCommand
		if json.Unmarshal(e.Data, &c) == nil {
			p.apply(c)
		}
		return nil
	})
	all := slices.Concat(p.Nodes, p.Gone)
	at := slices.IndexFunc(all, func(m Member) bool { return m.ID == self })
	if at < 0 {
		return all
	}
	region := all[at].Region
	return slices.DeleteFunc(all, func(m Member) bool { return m.ID == self || m.Region != region })
}

// leaveKeyrings prepares the keyring of a vault for the end of its cluster, after which no shred reaches the others.
func (n *Node) leaveKeyrings(v *vault.Vault, others []Member) error {
	if !retains(v) {
		return nil
	}
	former := formerNodes(others)
	for _, folder := range n.salvage(v) {
		former["node:this:"+folder] = false
	}
	return keyringOf(v).NoteFormer(former)
}
