package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
)

// A mirror is a vault that an edge signs and pushes here. Each node of the region has a copy of its own, which it fills
// with the sync protocol, so each node verifies everything as a single server does. The shard's log holds no records of
// a mirror. It only decides which checkpoint the cluster shows (docs/decisions/0064):
//
//	edge ── delta ──▶ leader's copy ── delta ──▶ the other copies ──▶ a majority has it ──▶ entry ──▶ readers
//	                  push.go          mirrorpeers.go                                       this file  mirrorcopy.go
//
// Invariants:
//
//   - A checkpoint is proposed only when a majority has published it, and it extends the decided one.
//   - Readers see only decided checkpoints.
//   - A copy is moved aside only if a peer has the decided checkpoint. Only a removal deletes it (mirrorend.go).

// mirrorHead is a checkpoint of a mirror. Size is 0 if there is none.
type mirrorHead struct {
	Name string    `json:"name"`
	Size uint64    `json:"size"`
	Root record.ID `json:"root"`
	VKey string    `json:"vkey"` // of the log at that size
}

// mirrorStep is the entry that decides a checkpoint. It counts only if the one before has the size After.
type mirrorStep struct {
	mirrorHead
	After uint64 `json:"after"`
}

// mirror returns the decided checkpoint of a mirror. A nil shard has none.
func (s *shard) mirror(name string) mirrorHead {
	if s == nil {
		return mirrorHead{}
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mirrors[name]
}

// mirrorHeads returns the decided checkpoints, by name.
func (s *shard) mirrorHeads() []mirrorHead {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Values(s.mirrors), func(a, b mirrorHead) int { return cmp.Compare(a.Name, b.Name) })
}

// carries reports whether a name is that of a vault which the shard has, or had before it moved.
func (s *shard) carries(name string) bool {
	_, left := s.departure(name)
	return left || s.named(name) != nil
}

// stepMirror applies an entry.
func (s *shard) stepMirror(step *mirrorStep) {
	if !s.carries(step.Name) && s.mirror(step.Name).Size == step.After {
		s.learnMirrors(step.mirrorHead)
	}
}

// learnMirrors notes decided checkpoints. The copies follow in the background, so the shard's vaults do not wait.
func (s *shard) learnMirrors(heads ...mirrorHead) {
	for _, head := range heads {
		s.mu.Lock()
		if s.mirrors == nil {
			s.mirrors = map[string]mirrorHead{}
		}
		if head.Size > s.mirrors[head.Name].Size {
			s.mirrors[head.Name] = head
		}
		s.mu.Unlock()
		if m := s.node.copyOf(head.Name); !m.present() && s.node.loop.running.Load() {
			m.tendSoon()
		}
	}
}

// holdsMirrors returns an error unless this node has all that was decided of the shard's mirrors so far. It waits for
// them while ctx lasts.
func (s *shard) holdsMirrors(ctx context.Context) error {
	for _, head := range s.mirrorHeads() {
		if _, err := s.node.copyOf(head.Name).await(ctx, head.Size); err != nil && !errors.Is(err, base.ErrRemoved) {
			return err
		}
	}
	return nil
}

// mirrorCopies are the copies of mirrors that a node has, or is about to get.
type mirrorCopies struct {
	mu     sync.Mutex
	byName map[string]*mirrorCopy
	slots  chan struct{} // one for each copy that is tended
}

// maxTended is how many copies a node fills in the background at a time.
const maxTended = 8

func (n *Node) copyOf(name string) *mirrorCopy {
	c := &n.mirrors
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName, c.slots = map[string]*mirrorCopy{}, make(chan struct{}, maxTended)
	}
	if c.byName[name] == nil {
		c.byName[name] = &mirrorCopy{node: n, name: name, filling: make(chan struct{}, 1), changed: make(chan struct{})}
	}
	return c.byName[name]
}

func (c *mirrorCopies) all() []*mirrorCopy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.byName))
}

// decidedMirror returns the shard that has a mirror of this name, and its checkpoint. The shard is nil if none has.
func (n *Node) decidedMirror(name string) (*shard, mirrorHead) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, s := range n.shards {
		if head := s.mirror(name); head.Size > 0 {
			return s, head
		}
	}
	return nil, mirrorHead{}
}

// isMirror reports whether the cluster has a mirror of this name in this node's region.
func (n *Node) isMirror(name string) bool {
	s, _ := n.decidedMirror(name)
	return s != nil
}

// storesMirror reports whether this node's folder of that name is a mirror, decided or not.
func (n *Node) storesMirror(name string) bool {
	of, _ := vaultdir.ReadMirror(n.store.VaultDir(name)) // whoever opens the vault reports an error
	return of != ""
}

// withoutMirrors removes the mirrors from the names of a store's vaults. They join the cluster by [mirrorCopy.tend].
func (n *Node) withoutMirrors(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool {
		n.mirrors.mu.Lock()
		tracked := n.mirrors.byName[name] != nil
		n.mirrors.mu.Unlock()
		return tracked && (n.isMirror(name) || n.storesMirror(name))
	})
}

// refuseMirror returns an error if a vault that is to move is a mirror.
func (n *Node) refuseMirror(ctx context.Context, p placement) error {
	s := n.shard(p.Shard)
	if s == nil || s.named(p.Name) != nil {
		return nil
	}
	_ = n.upToDate(ctx, s.id, s.await) // without a leader, what this node knows must do
	if s.mirror(p.Name).Size > 0 {
		return fmt.Errorf("vault %q: %w: a mirror cannot move to another group", p.Name, base.ErrInvalid)
	}
	return nil
}

func errMirror(name string) error {
	return fmt.Errorf("vault %q: %w: the vault is a mirror; only graven sync can add to it", name, base.ErrReadOnly)
}

// openMirrors recovers the copies in the store. A tenant's keeper allows a recovery only during startup.
func (n *Node) openMirrors(ctx context.Context) error {
	names, err := n.store.Vaults(ctx)
	for _, name := range names {
		if n.storesMirror(name) {
			_, _ = n.copyOf(name).open() // tend meets an error again, and reports it
		}
	}
	return err
}

// tendMirrors looks after the copies until the node ends.
func (n *Node) tendMirrors() {
	for n.pause(n.ctx, 10*n.opts.Tick) == nil {
		for _, m := range n.mirrors.all() {
			if !m.settled() {
				m.tendSoon()
			}
		}
	}
	for _, m := range n.mirrors.all() {
		m.present() // which ends the waits of its readers now
	}
}

// readMirror returns this node's copy of a mirror once it shows what this node knows to be decided. asked is when the
// caller began to learn that.
func (n *Node) readMirror(ctx context.Context, name string, asked time.Time) (*vault.Vault, error) {
	_, head := n.decidedMirror(name)
	m := n.copyOf(name)
	v, err := m.await(ctx, head.Size)
	if err == nil {
		m.fresh.Store(&asked)
	}
	return v, err
}

// recentMirror returns the copy of a mirror if it was up to date so long ago, and otherwise nil.
func (n *Node) recentMirror(name string, age time.Duration) *vault.Vault {
	if !n.isMirror(name) {
		return nil
	}
	m := n.copyOf(name)
	if at := m.fresh.Load(); at == nil || n.host.Now().Sub(*at) > age {
		return nil
	}
	v, _ := m.vault() // nil after an error
	return v
}

// tendSoon starts tend, unless it runs.
func (m *mirrorCopy) tendSoon() {
	n := m.node
	if n.ctx.Err() != nil || m.tending.Swap(true) {
		return
	}
	n.work.Go(func() {
		select {
		case n.mirrors.slots <- struct{}{}:
		case <-n.ctx.Done():
			return
		}
		err := m.tend(n.ctx)
		<-n.mirrors.slots
		if err != nil && n.ctx.Err() == nil && !n.isRemoved(m.name) && m.reported != err.Error() {
			m.reported = err.Error()
			n.complain(fmt.Sprintf("the copy of mirror %q differs from the cluster's", m.name), err)
		}
		m.tending.Store(false)
		if err == nil && !m.present() && m.behind() && !n.isRemoved(m.name) { // a newer checkpoint was decided meanwhile
			m.tendSoon()
		}
	})
}

// tend brings a copy and the cluster to the same checkpoint. A copy is ahead after a push whose leader failed, and if
// the store had the mirror before its node joined the cluster.
func (m *mirrorCopy) tend(ctx context.Context) error {
	if m.node.isRemoved(m.name) { // after a restart, the shard's log still has its checkpoints
		return nil
	}
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	own, err := m.open()
	_, decided := m.node.decidedMirror(m.name)
	if own == nil || own.View().Size() <= decided.Size {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, copyWithin)
	defer cancel()
	head := m.headOf(own)
	switch err = m.offer(ctx, head); {
	case errors.Is(err, base.ErrConflict):
		return m.withdraw(ctx, head, err)
	case errors.Is(err, base.ErrVaultExists) && !m.node.isRemoved(m.name):
		m.refused.Store(own.View())
		m.node.opts.Logger.Error("a mirror in this store could not be added to the cluster and is not served", "vault", m.name, "err", err)
		return nil
	}
	return err
}
