package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/wal"
)

// shard is a group that carries vaults, as this node has it.
type shard struct {
	id    groups.GroupID
	node  *Node
	queue *queue

	applied atomic.Uint64 // entries up to this one are applied; stored by run
	met     atomic.Bool   // see meet
	leads   atomic.Uint64 // the term in which this node leads and has applied all before; 0: it does not; stored by run

	starved  atomic.Bool // this node leads, and too few others have space for entries; stored by the loop
	progress progress

	reign atomic.Pointer[reign] // who leads, as far as this node knows; stored by run

	mu      sync.RWMutex
	vaults  map[record.VaultID]*replica // guarded by mu; written by run, or before it
	names   map[string]*replica         // the same
	left    []departed                  // the same; see move.go
	mirrors map[string]mirrorHead       // the same; see mirrors.go

	// Owned by run.
	cut       uint64 // where the log begins
	bytes     int    // of entries applied since it was cut last
	firstTerm uint64 // the newest term whose first entry was applied
	waiting   []waiter
	born      uint64 // the newest term that was known when the shard was opened

	brought brought
}

// reign is the time in which one node leads a shard. Who waits for it waits no longer than that: a
// leader that hangs does not hang up.
type reign struct {
	leader groups.NodeID // 0: nobody
	ctx    context.Context
	end    context.CancelFunc
}

// answerTicks is how long a node that has handed over may take to say what became of a request. Without its answer the
// outcome is unknown, and a write without an id cannot be sent to the next leader.
const answerTicks = 4

// during is ctx until shortly after another node than that leads.
func (s *shard) during(ctx context.Context, leader groups.NodeID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	r := s.reign.Load()
	if r == nil || r.leader != leader {
		return ctx, cancel
	}
	stop := context.AfterFunc(r.ctx, func() {
		_ = s.node.pause(ctx, answerTicks*s.node.opts.Tick) // however it ends
		cancel()
	})
	return ctx, func() {
		stop()
		cancel()
	}
}

// waiter waits until an entry is applied.
type waiter struct {
	index uint64
	done  chan struct{}
}

// await returns when the entries up to an index are applied.
func (s *shard) await(ctx context.Context, index uint64) error {
	w := waiter{index, make(chan struct{})}
	s.queue.put(item{do: func() { s.waiting = append(s.waiting, w) }})
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-s.node.ctx.Done():
		return errClosed
	}
}

// contents is what a shard says of itself where its log begins: which vaults it carries, and
// how many records each had at least.
type contents struct {
	Vaults []content  `json:"vaults,omitempty"`
	Left   []departed `json:"left,omitempty"` // and are not back
	// Mirrors has the decided checkpoint of each mirror, by name.
	Mirrors []mirrorHead `json:"mirrors,omitempty"`
}

type content struct {
	Name  string         `json:"name"`
	Vault record.VaultID `json:"vault"`
	Size  uint64         `json:"size"`
	Moves uint64         `json:"moves,omitempty"` // how often it had moved when it came here
	Held  bool           `json:"held,omitempty"`  // too few nodes have it, so nobody may write
	// Genesis is the leaf hash of the vault's first record. A snapshot that release 0.1.0 stored lacks it.
	Genesis record.ID `json:"genesis,omitzero"`
}

// contentsOf reads what a shard says of itself where its log begins.
func contentsOf(begin groups.Install) (has contents, err error) {
	if len(begin.Data) > 0 {
		if err = json.Unmarshal(begin.Data, &has); err != nil {
			err = fmt.Errorf("shard %d: decoding its state: %w", begin.Group, err)
		}
	}
	return has, err
}

// openShard takes a group of the log into this node, before or while the loop runs.
func (n *Node) openShard(ctx context.Context, id groups.GroupID, begin groups.Install) error {
	s := &shard{id: id, node: n, queue: newQueue(), vaults: map[record.VaultID]*replica{}, names: map[string]*replica{}, cut: begin.Index}
	s.born = n.loop.host.Status(id).Term // the loop calls this, or does not run yet
	if err := n.loop.host.Entries(id, 0, math.MaxUint64, func(e groups.Entry) error {
		s.born = max(s.born, e.Term)
		return nil
	}); err != nil {
		return err
	}
	s.applied.Store(begin.Index)
	has, err := contentsOf(begin)
	if err != nil {
		return err
	}
	s.left = has.Left
	n.mu.Lock()
	n.shards[id] = s
	n.mu.Unlock()
	s.learnMirrors(has.Mirrors...)
	behind := false
	for _, c := range has.Vaults {
		r := &replica{shard: s, name: c.Name, id: c.Vault, moves: c.Moves, shadow: !n.hasMoved(c.Vault, c.Moves), least: c.Size, genesis: c.Genesis}
		if s.add(r); r.shadow {
			continue
		}
		v, err := s.open(ctx, r)
		if err != nil {
			n.opts.Logger.Error("a replica cannot be opened and will be rebuilt", "vault", c.Name, "err", err)
			r.broken = err
		}
		if err != nil || v.View().Size() < c.Size {
			behind = true
			continue
		}
		if r.held.Store(c.Held); c.Held {
			s.holdBack(r)
		}
		r.serve(v)
	}
	if behind { // it was catching up, or lost something
		s.queue.put(item{install: &begin})
	}
	return nil
}

// add makes a vault known to the shard.
func (s *shard) add(r *replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.left = slices.DeleteFunc(s.left, func(d departed) bool { return d.Vault == r.id })
	s.vaults[r.id], s.names[r.name] = r, r
}

// open opens the vault of a replica, which does not serve it yet.
func (s *shard) open(ctx context.Context, r *replica) (*vault.Vault, error) {
	if s.node.storesMirror(r.name) { // a first push that was never decided; reopen moves it aside
		return nil, fmt.Errorf("vault %q: %w: this node has a mirror of that name", r.name, base.ErrNoVault)
	}
	v, err := s.node.store.Vault(ctx, r.name)
	if err != nil {
		return nil, err
	}
	if v.ID() != r.id {
		return nil, fmt.Errorf("vault %q: %w: the vault with that name on this node is %v, but the shard has %v", r.name, base.ErrConflict, v.ID(), r.id)
	}
	r.open.Store(v)
	return v, nil
}

// share implements [base.Host.Share].
func (n *Node) share(g *record.Genesis, synced uint64) (base.Shared, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := cmp.Or(n.carried(g.Vault), n.lent[g.Vault])
	if r == nil {
		return nil, fmt.Errorf("vault %q: %w: it is not in any shard on this node", g.Name, base.ErrNoVault)
	}
	r.synced = synced
	return r, nil
}

// meet notes when this node has come for the first time in its life to where the others were.
// Before that it does not even know which vaults there are.
func (s *shard) meet() {
	read, err := s.node.readIndex(s.node.ctx, s.id)
	if err == nil && s.await(s.node.ctx, read) == nil {
		s.met.Store(true)
	}
}

// run applies what the loop hands over, in order.
func (s *shard) run() {
	s.node.work.Go(s.meet)
	for {
		for _, it := range s.queue.take() {
			if s.node.ctx.Err() != nil {
				return
			}
			s.handle(it)
		}
		select {
		case <-s.queue.more:
		case <-s.node.ctx.Done():
			return
		}
	}
}

func (s *shard) handle(it item) {
	switch {
	case it.install != nil:
		s.install(it.install)
	case it.role != nil:
		s.takeRole(it.role)
	case it.do != nil:
		it.do()
	}
	for _, e := range it.entries {
		if e.Index <= s.applied.Load() {
			continue // an install brought it
		}
		s.apply(e, it.own[e.Index])
		if s.node.ctx.Err() != nil { // the entry may not have been applied, so no reader may be told that it was
			return
		}
		s.applied.Store(e.Index)
		s.bytes += len(e.Data)
	}
	s.waiting = slices.DeleteFunc(s.waiting, func(w waiter) bool {
		if w.index <= s.applied.Load() {
			close(w.done)
			return true
		}
		return false
	})
	if s.applied.Load() >= s.cut+s.node.opts.CutEntries || s.bytes >= cutBytes {
		s.cutLog()
	}
}

// cutBytes is how many bytes of entries the log of a shard may hold, about, before it is cut.
const cutBytes = 16 << 20

// apply applies one entry. The vault of a group that was proposed here has it already.
func (s *shard) apply(e groups.Entry, own bool) {
	if len(e.Data) == 0 {
		if e.Term > s.firstTerm {
			s.firstTerm = e.Term
			s.sweep(e.Term)
		}
		return
	}
	if id, ok := wal.PackedFor(e.Data); ok {
		s.mu.RLock()
		r := s.vaults[id]
		s.mu.RUnlock()
		if r != nil && r.coming {
			if _, term, g, err := wal.Unpack(e.Data); err == nil && term == e.Term {
				r.newest.Store(g.First)
				r.skipped = cmp.Or(r.skipped, e.Index)
			}
		}
		if r == nil || r.vault.Load() == nil || own && e.Index > r.closed {
			return
		}
		s.insist("apply a group that is waiting for disk space or the signer", func() error {
			err := r.apply(r.vault.Load(), e)
			if waitsForArchive(err) || errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrNoSigner) && !errors.Is(err, base.ErrPoisoned) {
				return err
			}
			if r.isOutdated() {
				s.awaitUpgrade(r, err)
			}
			if err != nil && s.node.ctx.Err() == nil {
				r.broken = err
				s.renew(r, e.Index)
			}
			return nil
		})
		return
	}
	s.command(e)
}

// takeRole follows a change of leaders. It comes behind all entries of earlier terms.
func (s *shard) takeRole(role *groups.Role) {
	term := uint64(0)
	if role.Leading {
		term = role.Term
	}
	s.leads.Store(term)
	if old := s.reign.Load(); old == nil || old.leader != role.Leader {
		now := &reign{leader: role.Leader}
		now.ctx, now.end = context.WithCancel(s.node.ctx)
		s.reign.Store(now)
		if old != nil {
			old.end()
		}
	}
	for _, r := range s.replicas() {
		r.lead(term)
	}
}

// lead lets the vault decide, or not.
func (r *replica) lead(term uint64) {
	v := r.vault.Load()
	r.setTenure(v, term)
	if v == nil {
		return
	}
	if term != 0 {
		r.term.Store(term)
	}
	v.Lead(term != 0 && !r.held.Load() && !r.leaving)
}

// entries reads all that the log holds of the shard, decided or not.
func (s *shard) entries(fn func(groups.Entry) error) error {
	read := func(h *groups.Host) error { return h.Entries(s.id, 0, math.MaxUint64, fn) }
	if !s.node.loop.running.Load() {
		return read(s.node.loop.host) // the node is opening
	}
	return s.node.loop.ask(read)
}

// cutLog lets go of entries that no vault of this node needs.
func (s *shard) cutLog() {
	upTo := s.applied.Load()
	has := contents{Left: s.left, Mirrors: s.mirrorHeads()}
	for _, r := range s.replicas() {
		v := r.vault.Load()
		switch {
		case r.shadow, r.coming:
			if r.skipped != 0 { // maybe no node has applied it
				upTo = min(upTo, r.skipped-1)
			}
			has.Vaults = append(has.Vaults, content{r.name, r.id, r.least, r.moves, r.coming, r.genesis})
			continue
		case v == nil:
			return // it is made again first
		}
		// A power cut may leave no more than is settled, so no more is promised.
		size := v.View().Size()
		needs, settled := r.needs()
		upTo = min(upTo, needs-1)
		has.Vaults = append(has.Vaults, content{r.name, r.id, min(size, settled), r.moves, r.held.Load(), r.genesis})
	}
	if upTo <= s.cut {
		return
	}
	slices.SortFunc(has.Vaults, func(a, b content) int { return bytes.Compare(a.Vault[:], b.Vault[:]) })
	data, err := json.Marshal(has)
	if err == nil {
		err = s.node.loop.ask(func(h *groups.Host) error { return h.Cut(s.id, upTo, data) })
	}
	if err != nil && !errors.Is(err, base.ErrClosed) {
		s.node.opts.Logger.Error("cannot compact the log of a shard", "shard", s.id, "err", err)
		return
	}
	s.cut, s.bytes = upTo, 0
}
