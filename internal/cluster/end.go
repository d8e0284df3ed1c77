package cluster

// A vault is removed in steps, of which each follows from what was decided before:
//
//  1. the vault commits the record of its removal, which every replica judges and applies;
//  2. the leader of its shard sees that record, and the shard decides that the vault leaves, as for a move. The entry has
//     the tombstone, and the shard keeps it among its departed vaults when its log is cut;
//  3. every node buries the vault when it has that entry, or a beginning of the log that lists it.
//
// The directory keeps the vault's place, and so its name. A node that is behind may need keys or blocks that its peers
// have deleted. It then skips the vault's entries until it comes to the one of step 2; see [shard.dropRemoved].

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
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
	"graven/internal/util/syncx"
)

// RemoveVault is [removal.Remove] for the nodes of this region. It returns when this node has deleted its copy.
// The others do so when they learn of it, and a node that is down when it returns.
func (n *Node) RemoveVault(ctx context.Context, name string, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	var report *retention.RemovalReport
	v, err := n.Barrier(ctx, name)
	if err == nil {
		report, err = n.recordRemoval(ctx, v, r)
	}
	if err != nil && !errors.Is(err, base.ErrRemoved) && (v == nil || !v.Removed() || v.Mirror() != "") {
		return nil, err
	}
	if err == nil && r.DryRun {
		return report, nil
	}
	for !n.store.IsRemoved(name) {
		if err := n.pause(ctx, n.opts.Tick); err != nil {
			return nil, fmt.Errorf("vault %q: %w: its removal is recorded, and the nodes will go on to delete it: %w", name, base.ErrUnknown, err)
		}
	}
	stored, readErr := removal.Earlier(n.store, name, r)
	if readErr != nil {
		return nil, readErr
	}
	if report != nil {
		stored.Earlier, stored.Warnings = false, report.Warnings
	}
	if r.DryRun {
		return stored, nil
	}
	return stored, n.bury(&stored.End)
}

func (n *Node) recordRemoval(ctx context.Context, v *vault.Vault, r retention.RemoveRequest) (*retention.RemovalReport, error) {
	mirror := v.Mirror() != ""
	if !r.DryRun && v.View().Policy().Closed() && (mirror || !v.Removed()) {
		if err := n.mayRemove(ctx, v.Name()); err != nil {
			return nil, err
		}
	}
	if mirror {
		return n.copyOf(v.Name()).remove(ctx, r)
	}
	return removal.Record(ctx, n.store, v, r)
}

// Tombstone returns what is left of a removed vault of this region, or nil.
func (n *Node) Tombstone(name string) (*retention.End, error) {
	if end := n.departedForGood(name); end != nil {
		return end, nil
	}
	return n.store.Tombstone(name)
}

func (n *Node) departedForGood(name string) *retention.End {
	for _, id := range n.shardIDs() {
		if s := n.shard(id); s != nil {
			if d, left := s.departure(name); left && d.Removed != nil {
				return d.Removed
			}
		}
	}
	return nil
}

func (n *Node) isRemoved(name string) bool {
	return n.departedForGood(name) != nil || n.store.IsRemoved(name)
}

// mayRemove returns an error unless every node of the region that answers is able to delete a vault.
func (n *Node) mayRemove(ctx context.Context, name string) error {
	nodes := n.regionMembers()
	limited, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	errs := syncx.Map(nodes, func(_ int, m Member) error {
		if m.ID == n.opts.Self.ID {
			return nil
		}
		return n.getJSON(limited, m.ID, "/ending", url.Values{"vault": {name}}, new(bool))
	})
	for i, m := range nodes {
		if errors.Is(errs[i], base.ErrDenied) {
			return fmt.Errorf("on node %q: %w", m.Name, errs[i])
		}
	}
	return nil
}

// serveEnding answers mayRemove.
func (n *Node) serveEnding(w http.ResponseWriter, r *http.Request) error {
	name, store := r.URL.Query().Get("vault"), n.store
	if err := store.BeginRemoval(name); err != nil {
		return err
	}
	if err := store.CancelRemoval(name); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(true)
}

// serveTombstone answers null for a vault that was not removed.
func (n *Node) serveTombstone(w http.ResponseWriter, r *http.Request) error {
	end, err := n.Tombstone(r.URL.Query().Get("vault"))
	if err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(end)
}

// removedMeanwhile reports whether a peer has removed the vault. What the replica waits for will then never come.
func (r *replica) removedMeanwhile() bool {
	n := r.shard.node
	ctx, cancel := context.WithTimeout(n.ctx, 10*n.opts.Tick)
	defer cancel()
	peers, _ := r.shard.peers() // there are none if the node has ended
	removed := syncx.Map(peers, func(_ int, peer groups.NodeID) bool {
		var end *retention.End
		err := n.getJSON(ctx, peer, "/tombstone", url.Values{"vault": {r.name}}, &end)
		return err == nil && end != nil && end.ID == r.id.String()
	})
	if slices.Contains(removed, true) {
		r.gone.Store(true)
	}
	return slices.Contains(removed, true)
}

// dropRemoved makes a shadow of a replica whose vault a peer has removed, and reports whether it did. It deletes nothing,
// because only the shard's decision may do that.
func (s *shard) dropRemoved(r *replica) bool {
	if !r.removedMeanwhile() || s.release(r) != nil {
		return false
	}
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	r.shadow = true
	return true
}

// noteTombstone makes everything history that a log still says of a vault which this node has buried. The tombstone of
// another vault, which the store had before it joined the cluster, gives way.
func (n *Node) noteTombstone(name string, id record.VaultID) error {
	end, err := n.store.Tombstone(name)
	switch {
	case end == nil:
		return err
	case end.ID != id.String():
		return n.store.RetireTombstone(name)
	}
	n.hasMoved(id, math.MaxUint64)
	return nil
}

// awaitsWitnesses reports whether the witnesses of a vault may still cosign its removal.
func (n *Node) awaitsWitnesses(v *vault.Vault) bool {
	w := v.View()
	end, err := w.End()
	cosigned := w.Ledger().Endorsed.Load()
	if err != nil || w.Witnesses().Wait() == 0 || cosigned != nil && cosigned.Head.Size > end.Removed {
		return false
	}
	return n.host.Now().Sub(w.CommitTime()).Abs() < w.Witnesses().Wait()
}

// removeVaults goes on with all removals: it sends off the vaults that this node leads, and buries those that have left.
func (n *Node) removeVaults() {
	var due []departed
	for _, id := range n.shardIDs() {
		s := n.shard(id)
		for _, r := range s.replicas() {
			if v := r.vault.Load(); v != nil && s.leads.Load() != 0 && v.Removed() && !n.awaitsWitnesses(v) {
				s.queue.put(item{do: func() { s.sendOff(r) }})
			}
		}
		s.mu.RLock()
		for _, d := range s.left {
			if failure, tried := n.directory.buried.Load(d.Name); d.Removed != nil && (!tried || failure != "") {
				due = append(due, d)
			}
		}
		s.mu.RUnlock()
	}
	if len(due) == 0 || n.directory.burying.Swap(true) {
		return
	}
	n.work.Go(func() {
		defer n.directory.burying.Store(false)
		for _, d := range due {
			n.buryDeparted(d)
		}
	})
}

// buryDeparted logs a failure only when it is new, because it is tried again every ten ticks.
func (n *Node) buryDeparted(d departed) {
	n.mu.Lock()
	carried, lent := n.carried(d.Vault), n.lent[d.Vault]
	n.mu.Unlock()
	if carried != nil { // by the shard that it had left before, which is behind
		return
	}
	var err error
	if lent != nil {
		err = lent.shard.recall(d.Vault)
	}
	if err == nil && d.Removed.Mirror {
		err = n.copyOf(d.Name).mayBury(d)
	}
	if err == nil {
		err = n.bury(d.Removed)
	}
	failure := ""
	if err != nil {
		failure = err.Error()
	}
	if before, _ := n.directory.buried.Swap(d.Name, failure); err != nil && before != failure {
		n.complain("cannot delete a removed vault", err)
	}
}

// bury deletes this node's copy of a removed vault, and the signing keys that waited for it in cluster/keys.
func (n *Node) bury(end *retention.End) error {
	if err := n.store.Bury(end); err != nil {
		return err
	}
	waiting, err := n.dir.ReadDir("keys")
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range waiting {
		if strings.HasPrefix(e.Name, end.ID) {
			err = errors.Join(err, n.dir.Discard("keys/"+e.Name))
		}
	}
	return err
}
