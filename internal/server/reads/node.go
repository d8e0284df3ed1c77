package reads

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
)

// Node is the cluster node on which a [Ledger] records. Its functions are called concurrently.
type Node struct {
	// Name is the node's name in the cluster.
	Name string
	// Vault returns the node's present replica of a vault.
	Vault func(ctx context.Context, name string) (*vault.Vault, error)
	// Barrier is like Vault, but the replica has everything that was committed before the call.
	Barrier func(ctx context.Context, name string) (*vault.Vault, error)
	// Create founds a vault.
	Create func(ctx context.Context, name string) (*vault.Vault, error)
	// Now is the node's clock.
	Now func() time.Time
	// After is a timer, such as [time.After].
	After func(time.Duration) <-chan time.Time
	// Run is a short random text that no other Ledger has had. The idempotency ids of records begin with it.
	Run string
}

const (
	// commitWithin bounds the wait for one record. It outlasts an election.
	commitWithin = 10 * time.Second
	// replicaPause is the wait before a replica that was not ready is tried again.
	replicaPause = 50 * time.Millisecond
)

// member is the state of a ledger on a node.
type member struct {
	Node
	sent atomic.Uint64 // ids so far
}

// OpenOnNode is [Open] for a replicated vault. The ledger outlasts changes of the leader and of the node's replicas.
// Each node must have only one Ledger for a vault while it runs.
func OpenOnNode(ctx context.Context, vaultName string, n Node) (*Ledger, error) {
	m := &member{Node: n}
	of, err := m.newest(ctx, vaultName)
	if err != nil {
		return nil, err
	}
	return open(ctx, of, m, n.Now,
		func(name string) (*vault.Vault, error) { return m.newest(ctx, name) },
		func(name string) (*vault.Vault, error) { return n.Create(ctx, name) })
}

// nextID returns an idempotency id, so that a transaction can be sent to the next leader without being recorded twice.
func (m *member) nextID() string {
	if m == nil {
		return ""
	}
	return m.Run + "-" + strconv.FormatUint(m.sent.Add(1), 10)
}

// patiently calls try again while a replica is being founded, rebuilt or moved.
func (m *member) patiently(ctx context.Context, try func(context.Context) error) error {
	within, cancel := context.WithTimeout(ctx, commitWithin)
	defer cancel()
	for {
		err := try(within)
		if err != nil && within.Err() != nil && ctx.Err() == nil {
			return fmt.Errorf("%w: node %s did not reach a majority of the cluster within %v: %v", base.ErrBusy, m.Name, commitWithin, err) //nolint:errorlint // the deadline is not the caller's
		}
		steppedAside := errors.Is(err, base.ErrNotLeader) // the reader should ask another node
		if ctx.Err() != nil || steppedAside || !errors.Is(err, base.ErrBusy) && !errors.Is(err, base.ErrClosed) {
			return err
		}
		select {
		case <-m.After(replicaPause):
		case <-within.Done():
		}
	}
}

func (m *member) newest(ctx context.Context, name string) (v *vault.Vault, err error) {
	err = m.patiently(ctx, func(ctx context.Context) error {
		v, err = m.Barrier(ctx, name)
		return err
	})
	return v, err
}

// commit commits to one of the ledger's two vaults. On a node it uses the present replica.
func (l *Ledger) commit(ctx context.Context, v *vault.Vault, tx *vault.Tx) (r *vault.Receipt, err error) {
	if l.node == nil {
		return v.Commit(ctx, tx)
	}
	if tx.ID == "" {
		tx.ID = l.node.nextID()
	}
	err = l.node.patiently(ctx, func(ctx context.Context) error {
		now, err := l.node.Vault(ctx, v.Name())
		if err == nil {
			r, err = now.Commit(ctx, tx)
		}
		return err
	})
	return r, err
}

// view returns the newest view of the read ledger on this machine.
func (l *Ledger) view(ctx context.Context) *ledger.View {
	if l.node != nil {
		if v, err := l.node.Vault(ctx, l.own.Name()); err == nil {
			return v.View()
		}
	}
	return l.own.View()
}
