package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/internal/journal"
	"graven/internal/wal"
	"graven/record"
)

// A vault that several machines hold has a replica on each. One of them leads: its
// committer decides what the next group is, as that of a single vault does, and hands it to
// Persist, which returns when a majority has it on its disks. The others are given the
// same groups by [Vault.Apply], in the same order, and must come to the same bytes.
//
//	leader    queue ─▶ committer ─▶ persist ─▶ Persist: the cluster's log ─▶ log and blocks ─▶ receipt
//	others                          the cluster's log ─▶ Apply ─▶ persist ─▶ log and blocks
//
// Whether a group that was on its way when a leader lost its place is durable, nobody knows
// then. The committer takes it back, and if it was decided after all it comes by Apply like
// any other.
//
// Invariant: a replica leads only while everything that was decided before is applied, and
// Apply is not called while it leads.

// replication is the vault's part in a cluster. It is idle in a vault that decides alone.
type replication struct {
	component
	shared  *sharedLog  // fixed: the log of the cluster that decides its groups; nil: it decides alone
	leading atomic.Bool // this replica may write; stored by Lead
}

// chore is work for the committer, which does it between two groups.
type chore struct {
	do   func() error
	done chan error // buffered 1
}

// asCommitter does what only the committer may.
func (com *committer) asCommitter(do func() error) error {
	if com.ledger.opts.scripted {
		return do() // the caller's goroutine is the committer
	}
	c := &chore{do: do, done: make(chan error, 1)}
	select {
	case com.chores <- c:
	case <-com.stopped:
		return fmt.Errorf("vault %q: %w", com.ledger.name, ErrClosed)
	}
	return <-c.done
}

// Lead says whether this replica decides the next groups. Until it is called, and after
// Lead(false), writes are refused with [ErrNotLeader]. It does not wait: a group that is
// under way ends when its Persist does. Vaults of a store without [Host.Share] always lead.
func (v *Vault) Lead(leads bool) { v.replica.leading.Store(leads) }

// Rest returns when no group is under way. Behind Lead(false) none begins any more.
func (v *Vault) Rest() error { return v.committer.asCommitter(func() error { return nil }) }

// leads reports whether writes are taken.
func (r *replication) leads() bool { return r.shared == nil || r.leading.Load() }

// Settle lets a replica soon sync its files, publish a checkpoint there, and forget the groups that
// the cluster's log holds for it. It does not wait. A vault that is alone does all that a second
// after a commit; a replica does it when it is told, or when too much is held for it.
func (v *Vault) Settle() { v.publisher.wake() }

// Shared is the log of a cluster, as one replica of a vault sees it.
type Shared interface {
	Persist
	// Filed is called once, before Read. The cluster's log may hold groups that were never
	// decided, and some that were and that this replica never came to. Those that it came to
	// have left a trace in its files: Read returns the groups up to the last for which traced is
	// true, and no others. What is behind them comes by [Vault.Apply].
	Filed(traced func(*wal.Group) (bool, error)) error
	// Confirm returns nil if this replica was the one that decides until now: a majority says so.
	// Otherwise the error is [ErrNotLeader].
	Confirm() error
	// Spread brings a chunk block to a majority of the replicas, durably, before the group
	// that admits it is appended. The errors are those of Append.
	Spread(b record.Block, open func() (fsx.File, error)) error
	// Fetch opens a chunk block that a decided group admits and this replica lacks.
	Fetch(b record.Block) (fsx.File, error)
	// Heal returns an artifact of which this replica has no good copy, from another one.
	Heal(id record.ID) ([]byte, error)
	// Damaged is told of damage that this replica cannot mend: it should be made again. It must
	// not wait.
	Damaged(what error)
	// Forward gives a transaction to [Vault.CommitForwarded] of the replica that leads, and
	// returns its record. Before that it brings the blocks there. While nobody leads it waits.
	// [ErrUnknown]: the answer got lost.
	Forward(ctx context.Context, tx []byte, blocks []record.Block, open func(record.Block) (fsx.File, error)) (seq uint64, err error)
}

// confirm answers requests that write nothing. Who refuses one on what it holds must still lead:
// another one may have decided something else, and not have told it yet.
func (r *replication) confirm(g *group) error {
	if err := r.shared.Confirm(); err != nil {
		return err
	}
	r.vault.committer.reply(g, r.ledger.View())
	return nil
}

// spread lets the chunk blocks of a group go ahead of it: once it is decided, no replica
// may be without them.
func (r *replication) spread(blocks []record.Block) error {
	if r.shared == nil || !r.leads() { // a replica that catches up has nobody to tell
		return nil
	}
	for _, b := range blocks {
		if err := r.shared.Spread(b, func() (fsx.File, error) { return r.ledger.blocks.OpenFile(b) }); err != nil {
			return fmt.Errorf("vault %q: sending chunk block %v to the other replicas: %w", r.ledger.name, b.ID, err)
		}
	}
	return nil
}

// Release closes a vault, so that it can be opened again: after a failed write nothing else helps.
func (s *Store) Release(name string) error {
	end, err := s.claim(name)
	if err != nil {
		return err
	}
	defer end()
	s.letGo(name)
	return nil
}

// letGo closes a vault whose end nobody relies on. It may have to wait for a group that others decide.
func (s *Store) letGo(name string) {
	if err := s.closeVault(name); err != nil {
		s.opts.Logger.Warn("a vault did not close cleanly", "vault", name, "err", err)
	}
}

// Reinstate puts back what [Store.Retire] moved away, in place of a replica that could not be made
// again. That goes aside itself.
func (s *Store) Reinstate(name, aside string) error {
	if _, err := s.Retire(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	end, err := s.claim(name)
	if err != nil {
		return err
	}
	defer end()
	return s.dir.MoveFolder(aside, vaultsName+"/"+name)
}

// traced reports whether anything of a group stands in log or blocks. Both take only what
// is decided, so a trace is as good as knowing that it was.
func (r *replication) traced(g *wal.Group) (bool, error) {
	f, err := r.ledger.dir.Open(logName(g.LogFile))
	if err == nil {
		var at int64
		at, err = firstNonzero(f, g.LogOffset)
		err = errors.Join(err, f.Close())
		if at >= 0 && at < g.LogOffset+int64(len(g.Lines)) {
			return true, err
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for _, s := range g.Sections {
		if there, err := r.ledger.blocks.Touched(s.Class, s.Number, s.Offset); there || err != nil {
			return there, err
		}
	}
	return false, nil
}

// tellDamage tells the cluster of damaged truth, once the vault is open.
func (r *replication) tellDamage(err error) {
	if r.shared != nil && r.ledger.view.Load() != nil && !r.vault.ended.Load() {
		r.shared.Damaged(err)
	}
}

// OpenBlock opens the file of a sealed block, or of a chunk block that waits for its group,
// for another replica. Close it after use.
func (v *Vault) OpenBlock(b record.Block) (fsx.File, error) {
	f, err := v.ledger.blocks.OpenFile(b)
	return f, wrapDamage(err) // that one is not here says nothing about this replica
}

// Receive takes a chunk block that the leader brings ahead of its group, verifies it, and
// keeps it, synced, until the group comes or drop is called.
func (v *Vault) Receive(b record.Block, from fsx.File) (drop func(), err error) {
	if err := v.writable(); err != nil {
		return nil, err
	}
	up, err := v.ledger.blocks.Receive(b, from)
	if errors.Is(err, fsx.ErrNoSpace) {
		err = fmt.Errorf("vault %q: %w: %w", v.ledger.name, ErrFull, err)
	}
	return func() { v.ledger.blocks.DropUpload(up) }, wrapDamage(err)
}

// SweepWaiting removes chunk blocks that an earlier process left waiting. Call it when no
// group can come any more that counts on them: behind the first decision of a newer term.
func (v *Vault) SweepWaiting() error { return v.ledger.blocks.SweepUploads(nil) }

// Apply makes a group that was decided elsewhere, and is durable there and here, part of
// this replica. A group that it has already is passed over. The bytes of g must stay as they
// are until Apply returns.
//
// [ErrDiverged]: the group does not follow what this replica holds, or gives other bytes
// here: nothing of it was written, and the replica must be made again from another one.
func (v *Vault) Apply(g *wal.Group) error {
	return v.committer.asCommitter(func() error { return v.replica.apply(g) })
}

// apply is the committer's part of Apply.
func (r *replication) apply(g *wal.Group) error {
	if err := r.vault.writable(); err != nil {
		return err
	}
	t := &r.ledger.tip
	if g.Height < t.height {
		return r.has(g) // from before a restart
	}
	if g.Height > t.height || g.First != t.next {
		return fmt.Errorf("vault %q: %w: this replica is at height %d, record %d, but the next group has height %d and starts at record %d", r.ledger.name, ErrDiverged, t.height, t.next, g.Height, g.First)
	}
	in, err := r.unpack(g)
	if err != nil {
		return fmt.Errorf("vault %q: %w: %w", r.ledger.name, ErrDiverged, err)
	}
	from, err := originOf(r.vault, g)
	if err != nil {
		return fmt.Errorf("vault %q: %w: %w", r.ledger.name, ErrDiverged, err)
	}
	f := &follower{v: r.vault, from: from}
	_, err = f.apply(context.Background(), in)
	return r.diverged(err)
}

// has holds a group that the replica should have against what it has: its commit line, which
// stands for all before it.
func (r *replication) has(g *wal.Group) error {
	seq := g.First + uint64(g.Records) - 1
	line, err := r.ledger.journal.Line(seq)
	if err != nil {
		return r.ledger.damaged(err)
	}
	if rest, ends := bytes.CutSuffix(g.Lines, []byte{'\n'}); !ends || !bytes.HasSuffix(rest, line) {
		return fmt.Errorf("vault %q: %w: record %d on this replica differs from the one in the group of height %d", r.ledger.name, ErrDiverged, seq, g.Height)
	}
	return nil
}

// diverged says of damage that was met in a group from elsewhere what it is here.
func (r *replication) diverged(err error) error {
	if errors.Is(err, ErrDamaged) && r.vault.poison.Load() == nil {
		return fmt.Errorf("%w: %w", ErrDiverged, err)
	}
	return err
}

// unpack holds the lines of a group against those before them.
func (r *replication) unpack(g *wal.Group) (*received, error) {
	in := &received{first: g.First, lines: g.Lines, decided: g}
	s := resumeScanner(r.ledger.genesis, r.ledger.tip.logPosition)
	s.leaf = in.sawLeaf
	at := journal.Pos{File: g.LogFile, Offset: g.LogOffset}
	for lines, seq := g.Lines, g.First; len(lines) > 0; seq++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := s.line(seq, line, at); err != nil {
			return nil, err
		}
		at.Offset += int64(len(line)) + 1
		in.ends = append(in.ends, len(g.Lines)-len(rest))
		lines = rest
	}
	if s.size != s.next || len(in.ends) != g.Records {
		return nil, fmt.Errorf("%w: the group of height %d has %d lines and ends with record %d, its commit line is record %d", ErrDamaged, g.Height, len(in.ends), s.next-1, s.size-1)
	}
	in.blocks, in.state, in.after = s.blocks, s.state, s.position()
	return in, nil
}

// sameAs demands that a group became here what it is where it was decided.
func sameAs(decided, here *wal.Group) error {
	if decided.LogFile != here.LogFile || decided.LogOffset != here.LogOffset {
		return fmt.Errorf("%w: the group of height %d is at offset %d of %s on the leader, but would be at offset %d of %s on this replica",
			ErrDiverged, here.Height, decided.LogOffset, logName(decided.LogFile), here.LogOffset, logName(here.LogFile))
	}
	same := func(a, b wal.Section) bool {
		return a.Class == b.Class && a.Number == b.Number && a.Offset == b.Offset && a.Count == b.Count && bytes.Equal(a.Bytes, b.Bytes)
	}
	if !slices.EqualFunc(decided.Sections, here.Sections, same) {
		return fmt.Errorf("%w: the group of height %d adds different artifacts to the blocks on this replica than on the leader", ErrDiverged, here.Height)
	}
	return nil
}

// decidedOrigin is where a group of a cluster comes from: itself, and for chunk blocks
// what was brought here ahead of it.
type decidedOrigin struct {
	v         *Vault
	group     *wal.Group
	artifacts map[record.ID][]byte
}

func originOf(v *Vault, g *wal.Group) (*decidedOrigin, error) {
	o := &decidedOrigin{v: v, group: g, artifacts: map[record.ID][]byte{}}
	for _, s := range g.Sections {
		arts, err := block.SectionArtifacts(s.Bytes, s.Offset)
		if err != nil {
			return nil, fmt.Errorf("artifacts of class %s: %w", s.Class, err)
		}
		for _, a := range arts {
			if got := record.IDOf(a.Bytes); got != a.ID {
				return nil, fmt.Errorf("%w: an artifact of class %s is named %v, but its bytes hash to %v", ErrDamaged, s.Class, a.ID, got)
			}
			o.artifacts[a.ID] = a.Bytes
		}
	}
	return o, nil
}

func (o *decidedOrigin) artifact(id record.ID) ([]byte, error) {
	if b, ok := o.artifacts[id]; ok {
		return b, nil
	}
	return nil, fmt.Errorf("%w: the group of height %d is the first to refer to artifact %v, but does not contain it", ErrDamaged, o.group.Height, id)
}

func (o *decidedOrigin) chunkBlock(rec record.Block) (fsx.File, error) {
	return o.v.replica.shared.Fetch(rec)
}

func (o *decidedOrigin) place(seq uint64) (journal.Pos, error) {
	return journal.Pos{File: o.group.LogFile, Offset: o.group.LogOffset}, nil
}

// blockEnded is known from where the leader goes on: in the next block, or with a record that
// says with how many artifacts it sealed this one.
func (o *decidedOrigin) blockEnded(class string, number, count uint64) bool {
	for _, s := range o.group.Sections {
		if s.Class == class && s.Number > number {
			return true
		}
	}
	for lines := o.group.Lines; len(lines) > 0; {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		lines = rest
		if !bytes.Contains(line, []byte(`"kind":"block"`)) {
			continue
		}
		rec, err := record.Parse(line)
		if err != nil {
			continue // unpack has read it already
		}
		if b, ok := rec.Body.(*record.Block); ok && b.Number != nil && b.Class == class && *b.Number == number && b.Count == count {
			return true
		}
	}
	return false
}
