package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/wal"
)

// install brings the shard to where its log begins: this node was away for so long that the
// entries before are gone. Whatever ends it, the next start finds the same beginning and goes on.
//
// Each vault comes from whoever has it: after a bad day every node may lack another one.
func (s *shard) install(in *groups.Install) {
	has, err := contentsOf(*in)
	if err != nil {
		s.node.opts.Logger.Error("cannot decode the state of a shard", "shard", s.id, "err", err)
		return
	}
	s.node.countMoves(has)
	s.learnMirrors(has.Mirrors...)
	for _, r := range s.replicas() { // some have left meanwhile
		if slices.ContainsFunc(has.Vaults, func(c content) bool { return c.Vault == r.id && c.Moves == r.moves }) {
			continue
		}
		if !r.shadow {
			r.gone.Store(true)
			s.insist("close a vault that has left its shard", func() error { return s.release(r) })
		}
		s.forget(r)
	}
	s.mu.Lock()
	s.left = has.Left
	s.mu.Unlock()
	s.forgetRemovedMirrors()
	for _, c := range has.Vaults {
		s.mu.RLock()
		r := s.vaults[c.Vault]
		s.mu.RUnlock()
		if r == nil {
			r = s.receive(c.Name, c.Vault, c.Moves, c.Size)
		}
		r.genesis = cmp.Or(r.genesis, c.Genesis)
		if v := r.vault.Load(); r.shadow || v != nil && v.View().Size() >= c.Size {
			continue
		}
		if c.Held && c.Moves == 0 {
			s.takeIn(r, func(r *replica) error {
				_, err := s.fetch(r, c.Size)
				return err
			})
			continue
		}
		r.held.Store(c.Held)
		s.insist("fetch a vault from a peer", func() error {
			_, err := s.fetch(r, c.Size)
			if err != nil && s.mend(r) { // its own damage may be what keeps it from catching up
				_, err = s.fetch(r, c.Size)
			}
			return err
		})
		if c.Held {
			s.holdBack(r)
		}
	}
	s.applied.Store(max(s.applied.Load(), in.Index))
	s.cut = max(s.cut, in.Index)
}

// errHelpless: a damaged replica is back, for want of a better one.
var errHelpless = errors.New("no peer has the data that the replica lacks")

// The bounds of the pause after a rebuild that found no intact copy.
const (
	firstRetry = 10 * time.Second
	lastRetry  = time.Hour
)

// damage returns what was found damaged, if the replica is to be rebuilt for it.
func (r *replica) damage() *error {
	if what := r.doomed.Load(); what != &errHelpless {
		return what
	}
	return nil
}

// mend rebuilds a replica that was found damaged, and reports whether it did.
func (s *shard) mend(r *replica) bool {
	what := r.damage()
	if what == nil {
		return false
	}
	r.broken = *what
	began := time.Now()
	if s.renew(r, s.applied.Load()) {
		r.doomed.CompareAndSwap(what, nil)
		r.retryAfter = 0
		return true
	}
	// The peers may only have been behind, or away. Each attempt takes the replica out of service, so
	// attempts become rarer, and after the longest pause the damage must be found again.
	pause := min(max(firstRetry, 2*r.retryAfter, 10*time.Since(began)), lastRetry)
	r.retryAfter = pause
	r.doomed.Store(&errHelpless)
	s.node.work.Go(func() {
		if s.node.pause(s.node.ctx, pause) == nil && r.doomed.CompareAndSwap(&errHelpless, nil) && pause < lastRetry {
			r.Damaged(*what)
		}
	})
	return false
}

// renew makes a replica again that is damaged, or differs from the others: from a peer that has at
// least as much of it. index is the last entry that it should have. One that is only damaged is
// better than none: if every peer that can be asked lacks something too, it is put back, and renew
// returns false.
func (s *shard) renew(r *replica, index uint64) (renewed bool) {
	if r.gone.Load() && s.dropRemoved(r) {
		return true
	}
	why := r.broken
	s.node.opts.Logger.Error("a replica is out of service and will be rebuilt from a peer", "vault", r.name, "err", why)
	r.renewing.Store(true)
	defer r.renewing.Store(false)
	s.stepDown()
	if errors.Is(why, base.ErrPoisoned) && s.openAgain(r, index) {
		return true
	}
	size := r.newest.Load() + 1
	if v := r.vault.Load(); v != nil {
		size = max(size, v.View().Size())
	}
	aside := ""
	s.insist("rebuild a replica", func() error {
		if aside == "" || r.damage() != nil { // the new replica can be damaged too before it has caught up
			folder, err := s.retire(r)
			if err != nil {
				return err
			}
			aside = folder
			r.doomed.Store(nil)
		}
		lacking, err := s.fetch(r, size)
		if lacking && !errors.Is(why, base.ErrDiverged) {
			return s.putBack(r, aside)
		}
		renewed = err == nil
		return err
	})
	return renewed
}

// fetch brings a replica to at least so many records, from any peer that has them. lacking says
// that peers could be asked, and that none of those has all of it.
func (s *shard) fetch(r *replica, size uint64) (lacking bool, err error) {
	peers, err := s.peers()
	if err != nil {
		return false, err
	}
	if r.open.Load() == nil {
		// The peers may be waiting for this replica, which they can read only while it is open.
		_, _ = s.open(s.node.ctx, r) // catchUp handles the error
	}
	cut := false // on the way: the next try goes on from there
	var errs []error
	for _, replay := range []bool{false, true} {
		answered, diverged := false, 0
		for _, p := range peers {
			e := &elder{node: s.node, peer: p, vault: r.id}
			has, err := e.sizeOf(s.node.ctx)
			var said *peerError
			lacking = lacking || err == nil || errors.As(err, &said)
			if err == nil && has < size {
				err = fmt.Errorf("node %d has %d records of vault %q, expected at least %d", p, has, r.name, size)
			} else if err == nil {
				if err = s.catchUp(r, p, replay); err == nil {
					return false, nil
				}
				answered = true
				cut = cut || !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrDiverged) && !errors.Is(err, base.ErrConflict)
			}
			errs = append(errs, err)
			if errors.Is(err, base.ErrDiverged) && !errors.Is(err, block.ErrDamaged) {
				diverged++
			}
			// One peer's word is not enough to give up a replica, unless the keys that it needs no longer exist.
			if errors.Is(err, errKeysGone) || diverged == max(len(peers), 2) {
				if _, err := s.retire(r); err != nil {
					return false, err
				}
				if err = s.catchUp(r, p, false); err == nil {
					return false, nil
				}
				cut, errs = true, append(errs, err)
			}
		}
		// Replay takes each artifact from whoever has it intact, so it can succeed where every copy has failed.
		if _, err := s.node.store.VaultID(r.name); cut || !answered || !errors.Is(err, base.ErrNoVault) {
			break
		}
	}
	if s.dropRemoved(r) {
		return false, nil
	}
	return lacking && !cut, fmt.Errorf("cannot fetch the vault from any peer: %w", errors.Join(append(errs, base.ErrBusy)...))
}

// openAgain closes a vault that a write has failed on, and opens it, which finds out what the disk
// holds. What is missing of the entries up to index the log still has. It returns false if the vault
// must be made again.
func (s *shard) openAgain(r *replica, index uint64) (works bool) {
	s.insist("reopen a vault", func() error {
		err := s.release(r)
		var v *vault.Vault
		if err == nil {
			v, err = s.open(s.node.ctx, r)
		}
		if err == nil {
			err = s.replayLog(r, v, index)
		}
		if errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrDiverged) {
			return nil
		}
		if err == nil {
			r.serve(v)
			works = true
		}
		return err
	})
	return works
}

// replayLog gives a vault that is out of service its groups from the log, up to an entry.
func (s *shard) replayLog(r *replica, v *vault.Vault, index uint64) error {
	var missing []groups.Entry
	err := s.entries(func(e groups.Entry) error {
		if id, ok := wal.PackedFor(e.Data); ok && id == r.id && e.Index <= index {
			missing = append(missing, e)
		}
		return nil
	})
	for _, e := range missing {
		if err == nil {
			err = r.apply(v, e)
		}
	}
	return err
}

// release closes the vault of a replica.
func (s *shard) release(r *replica) error {
	open := cmp.Or(r.vault.Swap(nil), r.open.Swap(nil))
	err := s.node.store.Release(r.name)
	if open != nil {
		keyringOf(open).Close()
	}
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.pending, r.bytes = nil, 0
	r.mu.Unlock()
	// All that it proposed is decided now, or lost.
	return s.node.loop.ask(func(h *groups.Host) error {
		r.closed = h.Status(s.id).Applied
		return nil
	})
}

// retire moves the vault of a replica away, so that it can be made again.
func (s *shard) retire(r *replica) (aside string, err error) {
	if err := s.release(r); err != nil {
		return "", err
	}
	if aside, err = s.node.store.Retire(r.name); err == nil {
		s.node.opts.Logger.Warn("the damaged replica was moved to another folder; delete that folder when you no longer need to inspect it", "vault", r.name, "folder", aside)
	}
	return aside, err
}

// putBack lets a damaged replica serve what is whole of it.
func (s *shard) putBack(r *replica, aside string) error {
	if err := s.node.store.Reinstate(r.name, aside); err != nil {
		return err
	}
	v, err := s.open(s.node.ctx, r)
	if err != nil {
		return err
	}
	s.node.opts.Logger.Error("no peer has all the data that a damaged replica lacks, so the replica was put back; if this repeats, repair it from a backup", "vault", r.name, "err", r.broken)
	r.serve(v)
	return nil
}

// reopen opens the vault of a replica that may be there. One that is too damaged for that, or is
// another vault by its first record, is moved away, and is not there the next time.
func (s *shard) reopen(r *replica) (*vault.Vault, error) {
	v, err := s.open(s.node.ctx, r)
	if errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrUnsupported) && s.hasOtherGenesis(r) {
		_, asideErr := s.retire(r)
		err = errors.Join(err, asideErr)
	} else if errors.Is(err, base.ErrNoVault) {
		if asideErr := s.setAside(r); asideErr != nil {
			err = asideErr
		}
	}
	return v, err
}

// insist tries until it works, or the node ends.
func (s *shard) insist(doing string, try func() error) {
	for s.node.ctx.Err() == nil {
		err := try()
		if err == nil {
			return
		}
		s.node.opts.Logger.Warn(doing+": failed, will retry", "shard", s.id, "err", err)
		_ = s.node.pause(s.node.ctx, time.Second) // the loop looks whether the node has ended
	}
}

// catchUp brings one replica to where a peer has it. Clients have to wait for that; a peer that lacks
// more can have what is there. For replay see obtain.
func (s *shard) catchUp(r *replica, from groups.NodeID, replay bool) error {
	e := &elder{node: s.node, peer: from, vault: r.id}
	v := r.vault.Load()
	if v == nil {
		var err error
		if v, err = s.reopen(r); errors.Is(err, base.ErrNoVault) {
			if err = s.obtain(r, e, replay); err == nil {
				v, err = s.open(s.node.ctx, r)
			}
		}
		if err != nil {
			return err
		}
	}
	if r.held.Load() && r.moves == 0 {
		// It is being taken in, and may be written once a majority has its records. So its keys come first.
		if _, err := e.pullKeys(s.node.ctx, v); err != nil {
			return fmt.Errorf("copying the keyring of vault %q: %w", r.name, err)
		}
	}
	if err := v.CatchUp(s.node.ctx, e); err != nil {
		r.broken = err
		if errors.Is(err, base.ErrPoisoned) { // it must be opened again before the next try
			err = errors.Join(err, s.release(r))
		}
		return err
	}
	r.serve(v)
	return nil
}

// serve takes a vault into service that has everything that the shard has applied.
func (r *replica) serve(v *vault.Vault) {
	r.shard.node.salvage(v) // what remains is tried again by the exchange
	r.genesis = record.ID(v.Ledger().Docs.Founder.Leaf)
	r.vault.Store(v)
	r.broken = nil
	r.lead(r.shard.leads.Load())
}

// peers lists the other members, the leader first.
func (s *shard) peers() (list []groups.NodeID, err error) {
	var status groups.Status
	err = s.node.loop.ask(func(h *groups.Host) error {
		status = h.Status(s.id)
		return nil
	})
	self := s.node.opts.Self.ID
	if status.Leader != 0 && status.Leader != self {
		list = append(list, status.Leader)
	}
	for _, p := range status.Members.All() {
		if p != self && p != status.Leader {
			list = append(list, p)
		}
	}
	return list, err
}

// stepDown hands the shard to another node, if this one leads it: a leader must have all vaults.
func (s *shard) stepDown() {
	if s.leads.Load() == 0 {
		return
	}
	peers, err := s.peers()
	for _, p := range peers {
		if err = s.node.loop.ask(func(h *groups.Host) error { return h.Transfer(s.id, p) }); err == nil {
			return
		}
	}
	s.node.opts.Logger.Warn("cannot transfer leadership of the shard to any peer", "shard", s.id, "err", err)
}
