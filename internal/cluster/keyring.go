package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
)

// Each replica has a keyring of its own, under its own master key. Batches of data keys travel between them in
// requests, and never in the Raft log, from which a shredded key could not be removed. The node that makes a batch
// spreads it to a majority. A node that lacks one fetches it for a read, and otherwise gets it by the exchange.

var _ datakeys.Peers = (*replica)(nil)

const (
	// spreadWithin bounds how long a writer waits for a majority. Other writers that need a key wait for it.
	spreadWithin = 10 * time.Second
	maxExported  = 128 << 10
)

func keyringOf(v *vault.Vault) *datakeys.Ring { return v.Ledger().DataKeys.Ring }

// retains reports whether a vault is there and has retention, without which no value uses a data key.
func retains(v *vault.Vault) bool { return v != nil && v.View().Policy().Retains() }

func (r *replica) at(peer groups.NodeID) *elder {
	return &elder{node: r.shard.node, peer: peer, vault: r.id}
}

// hasLeft reports whether a node was removed from the cluster. It gets no more keys, even while groups count on it.
func (p *plan) hasLeft(id groups.NodeID) bool { return hasMember(p.Gone, id) }

// SpreadKeys implements [datakeys.Peers].
func (r *replica) SpreadKeys(ctx context.Context, id datakeys.BatchID, exported []byte) error {
	n := r.shard.node
	// The peers beyond the majority still get the batch after the caller has gone on.
	sending, cancel := context.WithTimeout(n.ctx, spreadWithin)
	defer context.AfterFunc(ctx, cancel)()
	for {
		if r.gone.Load() {
			return fmt.Errorf("vault %q has moved to another group: %w; try again", r.name, base.ErrClosed)
		}
		err := r.spreadOnce(sending, "keyring/"+id.String(), exported)
		if err == nil {
			return nil
		}
		if n.pause(sending, n.opts.Tick) != nil {
			return fmt.Errorf("vault %q: %w: new data keys have not reached a majority of the nodes, so nothing was written: %v", r.name, base.ErrBusy, err)
		}
	}
}

// spreadOnce puts secret keys on a majority of the current members. what is their path below the vault's.
func (r *replica) spreadOnce(ctx context.Context, what string, keys []byte) error {
	s, n := r.shard, r.shard.node
	before, err := s.members()
	if err != nil {
		return err
	}
	p, _, _ := n.directory.snapshot()
	if err := n.majorityOf(ctx, before, func(ctx context.Context, peer groups.NodeID) error {
		if p.hasLeft(peer) {
			return fmt.Errorf("node %d was removed", peer)
		}
		body, _, err := n.request(ctx, peer, http.MethodPut, r.at(peer).path(what), nil, bytes.NewReader(keys))
		if err != nil {
			return err
		}
		return body.Close()
	}); err != nil {
		return err
	}
	// This node may have missed a change of members, and then the majority was one of the wrong nodes.
	if err := n.upToDate(ctx, s.id, s.await); err != nil {
		return err
	}
	now, err := s.members()
	if err == nil && (len(now.Voters) == 0 || !slices.Equal(now.Voters, before.Voters)) {
		err = errors.New("the members of the group have changed")
	}
	return err
}

// FetchKeys implements [datakeys.Peers]. It asks all peers at once, so that one that hangs does not delay a read.
func (r *replica) FetchKeys(id datakeys.BatchID) ([]byte, error) {
	n := r.shard.node
	peers, err := r.shard.peers()
	if err != nil {
		return nil, err
	}
	exported, errs, found := firstAnswer(n, peers, func(ctx context.Context, peer groups.NodeID) ([]byte, error) { return r.at(peer).batch(ctx, id) })
	if found {
		return exported, nil
	}
	return nil, errors.Join(append(errs, errors.New("start the nodes that are down, or restore the keyring from its backup"))...)
}

// batch asks a peer for a batch of its keyring.
func (e *elder) batch(ctx context.Context, id datakeys.BatchID) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	return e.read(ctx, "keyring/"+id.String(), nil, maxExported)
}

func batchNamed(r *http.Request) (datakeys.BatchID, error) {
	id, err := datakeys.ParseBatchID(r.PathValue("batch"))
	if err != nil {
		err = fmt.Errorf("the batch of data keys %q: %w", r.PathValue("batch"), base.ErrInvalid)
	}
	return id, err
}

func serveBatch(v *vault.Vault, w http.ResponseWriter, r *http.Request) error {
	id, err := batchNamed(r)
	if err != nil {
		return err
	}
	exported, err := keyringOf(v).Export(id)
	if err != nil {
		return err
	}
	_, err = w.Write(exported)
	return err
}

func serveTakeBatch(v *vault.Vault, _ http.ResponseWriter, r *http.Request) error {
	id, err := batchNamed(r)
	if err != nil {
		return err
	}
	exported, err := io.ReadAll(io.LimitReader(r.Body, maxExported))
	if err != nil {
		return err
	}
	return keyringOf(v).Import(id, exported)
}
