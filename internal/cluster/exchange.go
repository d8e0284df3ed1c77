package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
)

// The exchange brings every replica to the full keyring. A batch only ever loses keys, and each node applies the
// ledger's shreds to what it imports, so it is enough to copy the files that a replica lacks.

const (
	exchangeEvery = 5 * time.Second
	// recheckRounds is after how many rounds the keyring of a vault that was not written is compared again.
	recheckRounds = 120
	// manifestRounds is after how many rounds a replica looks whether it lacks the manifest of a snapshot.
	manifestRounds = 6
)

// batchList is the answer to a request for the files of a keyring.
type batchList struct {
	Batches []string `json:"batches,omitempty"` // left out if the digest in the request is theirs
	// Serving is false while the replica is being built, when it may lack keys that it once acknowledged.
	Serving bool `json:"serving"`
}

func digestOf(batches []datakeys.BatchID) string {
	sum := sha256.New()
	for _, id := range batches {
		sum.Write(id[:])
	}
	return hex.EncodeToString(sum.Sum(nil))
}

func (n *Node) serveBatches(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	_, served, _ := n.replicaOf(v.ID().String()) // an error says that it is not served
	batches, err := keyringOf(v).Batches()
	if err != nil {
		return err
	}
	list := batchList{Serving: served == v}
	if digestOf(batches) != r.URL.Query().Get("digest") {
		for _, id := range batches {
			list.Batches = append(list.Batches, id.String())
		}
	}
	return json.NewEncoder(w).Encode(list)
}

// pullKeys copies the batches that a peer has and this replica lacks. complete says that the peer's keyring was
// in service, and that none of its batches was damaged.
func (e *elder) pullKeys(ctx context.Context, v *vault.Vault) (complete bool, err error) {
	return e.pullRing(ctx, v.Name(), keyringOf(v))
}

// pullRing is pullKeys for the keyring of a vault that may not be open yet.
func (e *elder) pullRing(ctx context.Context, vault string, ring *datakeys.Ring) (complete bool, err error) {
	own, err := ring.Batches()
	if err != nil {
		return false, err
	}
	limited, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var list batchList
	if err := e.node.getJSON(limited, e.peer, e.path("keyring"), url.Values{"digest": {digestOf(own)}}, &list); err != nil {
		return false, err
	}
	complete = list.Serving
	for _, name := range list.Batches {
		id, err := datakeys.ParseBatchID(name)
		if err != nil {
			return false, fmt.Errorf("node %d lists the batch %q: %w", e.peer, name, base.ErrInvalid)
		}
		if _, here := slices.BinarySearchFunc(own, id, func(a, b datakeys.BatchID) int { return slices.Compare(a[:], b[:]) }); here {
			continue
		}
		exported, err := e.batch(ctx, id)
		if errors.Is(err, base.ErrDamaged) { // the others are still worth having
			e.node.opts.Logger.Warn("a peer has a damaged file in its keyring", "vault", vault, "err", err)
			complete = false
			continue
		}
		if err == nil {
			err = ring.Import(id, exported)
		}
		if err != nil {
			return false, err
		}
	}
	return complete, nil
}

// pairing is an open vault of this node, and a peer.
type pairing struct {
	vault *vault.Vault
	peer  groups.NodeID
}

// round is one round of the exchange.
type round struct {
	// before and after have the size that a vault had when its keyring last got all of a peer's.
	before, after map[pairing]uint64
	silent        map[groups.NodeID]bool // asking them for every vault would take too long
}

// exchange compares keyrings and clocks with the peers until the node ends. It asks nothing about a vault that is not written.
func (n *Node) exchange() {
	var done map[pairing]uint64
	for i := 1; n.pause(n.ctx, exchangeEvery) == nil; i++ {
		if i%recheckRounds == 0 {
			done = nil
		}
		x := round{before: done, after: map[pairing]uint64{}, silent: map[groups.NodeID]bool{}}
		for _, id := range n.shardIDs() {
			for _, r := range n.shard(id).replicas() {
				v := r.vault.Load()
				if retains(v) {
					x.visit(r, v)
				}
				if v != nil && i%manifestRounds == 0 {
					v.ReplicaSnapshots().Recheck()
				}
			}
		}
		done = x.after
	}
}

func (x *round) visit(r *replica, v *vault.Vault) {
	n, size, pulled := r.shard.node, v.View().Size(), false
	if err := v.Ledger().DataKeys.FinishShreds(); err != nil { // a full disk may have left one unfinished
		n.complain(fmt.Sprintf("shredded data keys are still in the keyring of vault %q", r.name), err)
	}
	peers, _ := r.shard.peers() // there are none if the node has ended
	for _, peer := range peers {
		at, e := pairing{v, peer}, r.at(peer)
		if x.silent[peer] {
			continue
		}
		err := e.followClock(v)
		complete := x.before[at] == size
		if err == nil && !complete {
			complete, err = e.pullKeys(n.ctx, v)
			pulled = true
		}
		if complete {
			x.after[at] = size
		}
		if errors.As(err, new(*url.Error)) {
			x.silent[peer] = true
		} else if err != nil && !errors.Is(err, base.ErrBusy) {
			n.complain(fmt.Sprintf("cannot copy the keyring of vault %q from a peer", r.name), err)
		}
	}
	if pulled {
		n.salvage(v)
	}
}

// gatherKeys brings the keyrings of the shard's vaults up to those of a majority. They then have every key in use.
func (s *shard) gatherKeys(ctx context.Context) error {
	for _, r := range s.replicas() {
		v := r.vault.Load()
		if !retains(v) {
			continue
		}
		if err := s.node.majority(ctx, s.id, func(ctx context.Context, peer groups.NodeID) error {
			complete, err := r.at(peer).pullKeys(ctx, v)
			if err == nil && !complete {
				err = fmt.Errorf("the keyring on node %d is damaged or still being built", peer)
			}
			return err
		}); err != nil {
			return fmt.Errorf("vault %q: %w", r.name, err)
		}
	}
	return nil
}

// secureKeys precedes a change of a group's voters. It lets a majority of the voters that stay gather the data keys,
// and returns what a learner must have.
func (n *Node) secureKeys(g groups.GroupID, members groups.Members, all holding) (holding, error) {
	s := n.shard(g)
	if s == nil || !slices.ContainsFunc(s.replicas(), func(r *replica) bool { return retains(r.vault.Load()) }) {
		return all, nil
	}
	all.Keys = true
	p, _, _ := n.directory.snapshot()
	if !n.removed(&p) { // no peer gives keys to a removed node
		if err := s.gatherKeys(n.ctx); err != nil {
			return all, err
		}
	}
	staying := groups.Members{Voters: slices.DeleteFunc(slices.Clone(members.Voters), p.hasLeft)}
	return all, n.majorityOf(n.ctx, staying, func(ctx context.Context, peer groups.NodeID) error { return n.caughtUp(ctx, g, peer, all) })
}
