package cosign

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// Cluster is what a collector needs of its node when the vaults are replicated. A witness accepts only growing
// checkpoints of a log, so only the vault's leader contacts it. The other nodes get the cosignatures from the leader.
// All methods are safe for concurrent use. Package cluster has the implementation.
type Cluster interface {
	// Leads reports whether this node leads a vault. It may be wrong for a moment after an election.
	Leads(vault string) bool
	// Barrier returns when this node's replica has everything that was committed before the call.
	Barrier(ctx context.Context, vault string) (*vault.Vault, error)
	// AwaitWitnessed implements [Collector.AwaitRecords] at any node.
	AwaitWitnessed(ctx context.Context, vault string, size uint64) (*ledger.View, error)
	// AwaitCosigned implements [Collector.Await] at any node.
	AwaitCosigned(ctx context.Context, vault string, size uint64) (*ledger.View, error)
	// WitnessStatus returns the status that the leader's collector has.
	WitnessStatus(ctx context.Context, vault string) (Status, error)
}

// AwaitRecords is [Collector.Await] for a receipt. In a cluster it does not wait for the cosignatures of the nodes,
// and the view may serve only proofs of records and of consistency.
func (c *Collector) AwaitRecords(ctx context.Context, v *vault.Vault, size uint64) (*ledger.View, error) {
	if c.opts.Cluster != nil {
		return c.opts.Cluster.AwaitWitnessed(ctx, v.Name(), size)
	}
	return c.Collect(ctx, v, size)
}

// Contacts reports whether it is this collector's job to contact a vault's witnesses now.
func (c *Collector) Contacts(v *vault.Vault) bool {
	return c.opts.Cluster == nil || c.opts.Cluster.Leads(v.Name())
}

// Newest returns the newest view for which this collector has a quorum, and the witnesses' cosignatures, which the
// caller must not change. The view is nil if there is none. The collector follows the vault from now on.
func (c *Collector) Newest(v *vault.Vault) (*ledger.View, []proof.NoteSignature) {
	f := c.follow(v)
	if f == nil {
		return nil, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.best == nil {
		return nil, nil
	}
	return f.best.view, f.best.sigs
}

// LeaderStatus is [Collector.Status] of the node that leads the vault. If the leader does not answer within the
// timeout, the status has what this node knows, and a problem that says so.
func (c *Collector) LeaderStatus(ctx context.Context, v *vault.Vault) Status {
	if c.opts.Cluster == nil || !v.View().Witnesses().Any() {
		return c.Status(v)
	}
	ctx, cancel := context.WithTimeout(ctx, c.opts.Timeout)
	defer cancel()
	st, err := c.opts.Cluster.WitnessStatus(ctx, v.Name())
	if err != nil {
		st = StatusOf(v)
		st.Problems = append(st.Problems, fmt.Sprintf("the vault's leader contacts the witnesses, and did not report on them: %v", err))
	}
	return st
}

// standBy ends the requests of a node that does not lead, and forgets failures that the leader may have overcome by
// the time this node leads again. The caller holds f.mu.
func (f *followed) standBy() {
	if f.standing {
		return
	}
	for _, p := range f.peers {
		if p.cancel != nil {
			p.cancel()
		}
	}
	f.standing, f.peers = true, peersOf(f.by, f.c.http)
}

// catchUp keeps a witness that is ahead of this replica from counting as a different history. A deposed leader does
// not know at once what its successor has committed and submitted. So the witness's size contradicts the log only if
// the replica is still shorter after it has caught up with the cluster.
func (f *followed) catchUp(ctx context.Context, err error) error {
	ahead, ok := errors.AsType[*tlog.AheadError](err)
	if !ok || f.c.opts.Cluster == nil || ahead.Size <= f.vault.View().Size() {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, f.c.opts.Timeout)
	defer cancel()
	v, behind := f.c.opts.Cluster.Barrier(ctx, f.vault.Name())
	if behind == nil && v != f.vault {
		behind = errors.New("the replica was replaced")
	}
	if behind != nil {
		return fmt.Errorf("the witness has cosigned size %d, and this replica cannot catch up with the cluster: %w", ahead.Size, behind)
	}
	return err
}
