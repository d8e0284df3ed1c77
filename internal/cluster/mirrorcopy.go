package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// mirrorCopy is this node's copy of a mirror. The store publishes a checkpoint as soon as it has verified it. Readers
// get another vault over the same files, which moves on only when the shard has decided.
type mirrorCopy struct {
	node *Node
	name string

	filling  chan struct{}               // buffered 1: held while the folder is filled or moved
	repairAt atomic.Pointer[time.Time]   // no repair is tried before then
	refused  atomic.Pointer[ledger.View] // the cluster has another vault of this name
	fresh    atomic.Pointer[time.Time]   // readers see what was acknowledged until then
	tending  atomic.Bool
	reported string // the last error of tend; owned by who has set tending

	mu        sync.Mutex     // guards what follows
	own       *vault.Vault   // the store's; nil: it is not open
	served    *vault.Vault   // the readers'; nil: own has not been at a decided checkpoint
	undecided []*ledger.View // that own has published since, the oldest first
	changed   chan struct{}  // closed when served moves, or the mirror is removed
}

// maxUndecided bounds the views that wait for a decision.
const maxUndecided = 8

func (m *mirrorCopy) lock(ctx context.Context) (unlock func(), err error) {
	select {
	case m.filling <- struct{}{}:
		return func() { <-m.filling }, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("mirror %q: %w: another sync has not finished", m.name, base.ErrBusy)
	}
}

// opened returns the store's vault if it is open.
func (m *mirrorCopy) opened() *vault.Vault {
	if v := m.node.store.Opened(m.name); v != nil && v.Mirror() != "" {
		return v
	}
	return nil
}

// open returns the store's vault, at its published checkpoint. It is nil if there is no such checkpoint yet.
func (m *mirrorCopy) open() (*vault.Vault, error) {
	defer m.present()
	if m.opened() == nil && m.node.storesMirror(m.name) {
		if _, err := m.node.store.Vault(m.node.ctx, m.name); err != nil && !errors.Is(err, base.ErrUnfinished) && !errors.Is(err, base.ErrNoVault) {
			return nil, err
		}
	}
	return m.opened(), nil
}

func (m *mirrorCopy) headOf(v *vault.Vault) mirrorHead {
	w := v.View()
	return mirrorHead{m.name, w.Size(), record.ID(w.Head().Root), w.Authority().Vkeys[0]}
}

// covers reports whether a copy, which may be nil, has published a checkpoint or one that extends it.
func covers(v *vault.Vault, head mirrorHead) bool {
	if head.Size == 0 || v == nil || v.View().Size() < head.Size {
		return head.Size == 0
	}
	root, err := v.Ledger().RootAt(head.Size)
	return err == nil && record.ID(root) == head.Root
}

// has is covers for the store's vault.
func (m *mirrorCopy) has(head mirrorHead) bool {
	own, _ := m.open() // nil after an error
	return covers(own, head)
}

// present lets readers see the decided checkpoint if the copy has published it, and reports whether they see it. It
// reads no file.
func (m *mirrorCopy) present() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	own := m.opened()
	if m.node.ctx.Err() != nil || m.node.departedForGood(m.name) != nil { // readers stop before the files go
		own = nil
	}
	if own != m.own {
		if m.served != nil {
			_ = m.served.Close() // it has no files of its own
		}
		m.own, m.served, m.undecided = own, nil, nil
	}
	if own == nil {
		return false
	}
	if w := own.View(); !slices.Contains(m.undecided, w) && (m.served == nil || m.served.View() != w) {
		m.undecided = append(m.undecided[max(0, len(m.undecided)+1-maxUndecided):], w)
	}
	_, decided := m.node.decidedMirror(m.name)
	for _, w := range m.undecided {
		if w.Size() != decided.Size || record.ID(w.Head().Root) != decided.Root {
			continue
		}
		if m.served == nil {
			m.served = own.NewFront(w, nil)
		} else {
			m.served.Present(w)
		}
		m.wakeLocked()
	}
	m.undecided = slices.DeleteFunc(m.undecided, func(w *ledger.View) bool { return w.Size() <= decided.Size })
	return m.served != nil && m.served.View().Size() == decided.Size
}

// wake lets those who read the copy or wait for it look again.
func (m *mirrorCopy) wake() {
	m.present()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.wakeLocked()
}

func (m *mirrorCopy) wakeLocked() {
	close(m.changed)
	m.changed = make(chan struct{})
}

// vault returns what readers get, which may be behind.
func (m *mirrorCopy) vault() (*vault.Vault, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.served == nil || m.own.Closed() {
		return nil, fmt.Errorf("vault %q: %w", m.name, errNotHere)
	}
	return m.served, nil
}

// await is vault, as soon as that has so many records.
func (m *mirrorCopy) await(ctx context.Context, size uint64) (*vault.Vault, error) {
	for {
		m.mu.Lock()
		changed := m.changed
		m.mu.Unlock()
		if v, err := m.vault(); err == nil && v.View().Size() >= size {
			return v, nil
		}
		if m.node.isRemoved(m.name) {
			return nil, fmt.Errorf("vault %q: %w", m.name, base.ErrRemoved)
		}
		m.tendSoon()
		select {
		case <-changed:
		case <-ctx.Done():
			return nil, fmt.Errorf("vault %q: %w", m.name, errNotHere)
		case <-m.node.ctx.Done():
			return nil, errClosed
		}
	}
}

// behind reports whether the copy has published less than was decided.
func (m *mirrorCopy) behind() bool {
	_, decided := m.node.decidedMirror(m.name)
	own := m.opened()
	return decided.Size > 0 && (own == nil || own.View().Size() < decided.Size)
}

// settled reports whether tend has nothing to do.
func (m *mirrorCopy) settled() bool {
	shown, own := m.present(), m.opened()
	_, decided := m.node.decidedMirror(m.name)
	if decided.Size == 0 {
		return own == nil || own.View() == m.refused.Load() || m.node.isRemoved(m.name)
	}
	return shown && own != nil && own.View().Size() == decided.Size && !m.needsRepair(own)
}

// needsRepair reports whether damage was found in a copy, and it is time to try a repair.
func (m *mirrorCopy) needsRepair(own *vault.Vault) bool {
	at := m.repairAt.Load()
	return own != nil && len(own.Damage().List()) > 0 && (at == nil || !m.node.host.Now().Before(*at))
}

// catchUp makes the copy cover the decided checkpoint, and replaces it if it is damaged.
func (m *mirrorCopy) catchUp(ctx context.Context) error {
	own, _ := m.open() // an error comes again below
	if _, decided := m.node.decidedMirror(m.name); decided.Size == 0 || covers(own, decided) && !m.needsRepair(own) {
		return nil
	}
	unlock, err := m.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	s, decided := m.node.decidedMirror(m.name)
	own, err = m.open()
	switch {
	case errors.Is(err, base.ErrDamaged), m.needsRepair(own):
		if err = m.repair(ctx, s, decided, own != nil); err != nil && m.has(decided) {
			m.node.opts.Logger.Error("a damaged copy of a mirror could not be replaced, and stays in service", "vault", m.name, "err", err)
			return nil
		}
		return err
	case err != nil, covers(own, decided):
		return err
	}
	return m.fetch(ctx, s, decided)
}

// fetch fills the copy from any peer that has a decided checkpoint. The caller holds the lock.
func (m *mirrorCopy) fetch(ctx context.Context, s *shard, decided mirrorHead) error {
	peers, err := s.peers()
	pullFromAny := func() bool {
		return slices.ContainsFunc(peers, func(peer groups.NodeID) bool {
			pullErr := m.pull(ctx, peer, decided)
			err = errors.Join(err, pullErr)
			return pullErr == nil
		})
	}
	if pullFromAny() {
		return nil
	}
	if contradicts(err) || errors.Is(err, base.ErrVaultExists) { // what only this copy has was never acknowledged
		if _, err = m.retire(err); err == nil && pullFromAny() {
			return nil
		}
	}
	return fmt.Errorf("mirror %q: %w: no peer has sent its first %d records: %v", m.name, base.ErrBusy, decided.Size, err) //nolint:errorlint // a peer's damage is not the caller's
}

// contradicts reports whether a sync failed because the copy is no beginning of the source.
func contradicts(err error) bool {
	return slices.ContainsFunc([]error{base.ErrFork, base.ErrLost, base.ErrConflict, base.ErrOtherKey}, func(kind error) bool { return errors.Is(err, kind) })
}

// retire moves the folder aside, with any evidence of a fork. The caller holds the lock.
func (m *mirrorCopy) retire(why error) (aside string, err error) {
	defer m.present()
	if aside, err = m.node.store.Retire(m.name); err != nil {
		return "", errors.Join(why, err)
	}
	m.node.opts.Logger.Error("this node's copy of a mirror was moved to another folder, and will be copied from a peer", "vault", m.name, "folder", aside, "err", why)
	return aside, nil
}

// withdraw gives up a checkpoint that was never decided, because the leader has something else.
func (m *mirrorCopy) withdraw(ctx context.Context, head mirrorHead, why error) error {
	unlock, err := m.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	s, err := m.node.pushShard(ctx, m.name)
	if own := m.opened(); err != nil || own == nil || m.headOf(own) != head || s.mirror(m.name) == head {
		return err // something has changed since the leader's answer
	}
	_, err = m.retire(why)
	return err
}

// repair replaces a damaged copy, if a peer knows of no damage in its own. One that still opens is better than none, so
// it is put back if the peer's cannot be copied. The caller holds the lock.
func (m *mirrorCopy) repair(ctx context.Context, s *shard, decided mirrorHead, opens bool) error {
	n := m.node
	m.repairAt.Store(new(n.host.Now().Add(time.Minute)))
	peers, err := s.peers()
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(peers, func(peer groups.NodeID) bool {
		ctx, cancel := context.WithTimeout(ctx, answerWithin)
		defer cancel()
		return n.askMirror(ctx, peer, "intact", mirrorRequest{Head: decided}) == nil
	}) {
		return fmt.Errorf("mirror %q: %w: this node's copy is damaged, and no peer has an intact one", m.name, base.ErrBusy)
	}
	aside, err := m.retire(base.ErrDamaged)
	if err != nil {
		return err
	}
	if err = m.fetch(n.ctx, s, decided); err == nil || !opens { // not ctx: the caller's patience must not undo it
		m.repairAt.Store(nil)
		return err
	}
	m.repairAt.Store(new(n.host.Now().Add(lastRetry)))
	return errors.Join(err, n.store.Reinstate(m.name, aside))
}
