package vault

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// persist makes a sealed group durable and visible, and answers its callers.
// It runs beside the committer, one group at a time. An error says that no
// byte of the group was written, or that the vault is poisoned.
func (c *committer) persist(g *group) (err error) {
	c.persisting.Lock()
	defer c.persisting.Unlock()
	defer c.vault.borrow(g.headroomClaim())()
	if g.decided == nil && c.vault.replica.leads() {
		if err := c.vault.replica.fit(nil); err != nil {
			return err
		}
		defer func() {
			if errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrNoSigner) && !errors.Is(err, base.ErrPoisoned) {
				err = c.vault.replica.fit(err)
			}
		}()
	}
	if err := c.vault.Writable(); err != nil {
		return err
	}
	if err := c.vault.keyring.reachSigner(); err != nil {
		return err
	}
	if err := c.admitGroup(g); err != nil {
		return err
	}
	w := &wal.Group{
		Height: g.before.Height, Joined: g.joined, First: g.before.Next,
		LogFile: c.ledger.Journal.Tail().File, LogOffset: c.ledger.Journal.Tail().Offset,
		Records: g.records, Lines: g.lines,
	}
	buffer := c.frames.Take()
	frames := *buffer
	for _, class := range sortedClasses(g.classes) {
		number, offset, _ := c.ledger.Blocks.Tail(class)
		from := len(frames)
		frames = block.AppendSection(frames, block.Header{Vault: c.ledger.Genesis.Vault, Class: class, Number: number}, offset, g.artifacts[class])
		w.Sections = append(w.Sections, wal.Section{Class: class, Number: number, Offset: offset, Count: len(g.artifacts[class]), Bytes: frames[from:]})
	}
	*buffer = frames
	if err := c.reserve(w, g.admits, len(g.lines)+len(frames)); err != nil {
		return err
	}
	if err := c.harden(w, g); err != nil {
		return err
	}
	// The group is durable: a crash from here on replays it from the WAL.
	if err := c.file(w, g.admits, g.seals); err != nil {
		return c.vault.poisoned("writing log and blocks", err)
	}
	for _, s := range w.Sections {
		c.ledger.Blocks.TagAppended(s.Class, s.Number, s.Bytes, g.artifacts[s.Class])
	}
	if g.ended != nil {
		c.ledger.FinishRun(g.ended, c.ledger.Blocks.Mark())
	}
	c.ledger.Tiles.Append(g.leaves)
	view, err := c.signed(g)
	if err != nil {
		return c.vault.poisoned("signing a checkpoint", err)
	}
	if g.ops >= ledger.BulkChunk {
		c.vault.compactor.bulkEnd.Store(g.after.Next)
		c.vault.compactor.bulkOps.Add(uint64(g.ops))
	}
	c.ledger.Current.Store(view)
	c.finishShreds(g)
	c.discardShreddedDrafts(g)
	c.refuseDisposed(g)
	c.vault.grown.ring()
	c.vault.compactor.leaveOldGround(view)
	c.vault.compactor.noteChanges()
	c.reply(g, view)
	if c.vault.replica.shared == nil || g.after.Policy.Retains() && ledger.Disposes(g.touched) { // otherwise the cluster says when: see Settle
		c.vault.publisher.wake()
	}
	if g.ops >= ledger.BulkChunk && c.vault.replica.shared == nil && c.nearsRelief() {
		poke(c.vault.publisher.pressed) // it then syncs while the load continues
	}
	// A bulk load ends runs faster than the timer settles them. The keeper starts early then, so
	// that it works while the load continues, instead of relieve making the load wait.
	m, limits := view.State(), c.vault.compactor.sets()
	if m.Weight() >= limits.Bytes || g.ops >= ledger.BulkChunk && (m.Puts() >= limits.Puts || c.vault.compactor.interimDue(m)) {
		c.vault.compactor.wake()
	}
	return nil
}

// fit asks the cluster whether this node may start a write, or, given why one was refused, whether another node will
// take it. The error is [base.ErrNotLeader] if this node steps aside.
func (r *replication) fit(refusal error) error {
	if node := r.node(); node != nil {
		return node.Fit(refusal)
	}
	return refusal
}

// guarded runs a commit, which a node ends if its disk keeps it waiting.
func (r *replication) guarded(ctx context.Context, tx *Tx, commit func(context.Context, *Tx) (*Receipt, error)) (receipt *Receipt, err error) {
	node := r.node()
	if node == nil {
		return commit(ctx, tx)
	}
	err = node.Guard(ctx, func(ctx context.Context) error { receipt, err = commit(ctx, tx); return err })
	return receipt, err
}

// watchedNode is a [base.Shared] whose node steps aside when it cannot write.
type watchedNode interface {
	Fit(refusal error) error
	Guard(ctx context.Context, commit func(context.Context) error) error
}

func (r *replication) node() (node watchedNode) {
	if r.shared != nil {
		node, _ = r.shared.Shared.(watchedNode)
	}
	return node
}

// harden is the commit point: when it returns nil, the group is durable. One that a cluster
// decided is so before it comes here.
func (c *committer) harden(w *wal.Group, g *group) error {
	if g.decided != nil {
		return sameAs(g.decided, w)
	}
	if err := c.vault.replica.spread(g.admits); err != nil {
		return err
	}
	// A crash before the sync returns leaves a torn frame, which recovery drops
	// (or a whole one, which it keeps): the group was never acknowledged.
	if err := c.wal.Append(w); err != nil {
		return c.vault.poisoned("appending to the write-ahead log", err)
	}
	if err := c.wal.Sync(); err != nil {
		if errors.Is(err, base.ErrNotLeader) || errors.Is(err, base.ErrUnknown) {
			return fmt.Errorf("vault %q: %w", c.ledger.Name, err) // nothing is on its way to log and blocks
		}
		return c.vault.poisoned("syncing the write-ahead log", err)
	}
	return nil
}

// reserve finds room for a group in WAL, log and blocks before its first byte
// is written, so that a full disk refuses it whole.
func (c *committer) reserve(w *wal.Group, admits []record.Block, size int) error {
	if err := c.relieve(); err != nil {
		return err
	}
	c.filing.Lock()
	defer c.filing.Unlock()
	refuse := func(where string, err error) error {
		if errors.Is(err, fsx.ErrNoSpace) {
			return fmt.Errorf("vault %q: %w: no disk space for %d bytes in %s; nothing was written; free some space and try again: %w", c.ledger.Name, base.ErrFull, size, where, err)
		}
		return c.vault.poisoned("reserving disk space in "+where, err)
	}
	if !c.markedOpen {
		// All of it is published by now. It would lead a crash back to before its
		// records, and behind a clean end no state pages are kept that are so old.
		if err := c.wal.Clear(); err != nil {
			return refuse("the write-ahead log", err)
		}
	}
	if err := c.wal.Reserve(w.BodyLen()); err != nil {
		return refuse("the write-ahead log", err)
	}
	if err := c.ledger.Journal.Reserve(len(w.Lines)); err != nil {
		return refuse("the log", err)
	}
	for _, s := range w.Sections {
		if err := c.ledger.Blocks.Reserve(s.Class, len(s.Bytes)); err != nil {
			return refuse("the blocks", err)
		}
	}
	for _, b := range admits {
		if err := c.ledger.Dir.MakeFolder("blocks/sealed/" + b.ID.Hex()[:2]); err != nil {
			return refuse("blocks/sealed", err)
		}
	}
	// Last, so that nothing above uses it up: with copy-on-write the reservations are not enough.
	if err := c.ledger.Dir.HoldSpare(int64(w.BodyLen())); err != nil {
		return refuse("the write-ahead log", err)
	}
	// Only now that the WAL has a file: an open vault without one has lost it.
	if err := c.markOpen(); err != nil {
		return refuse("meta", err)
	}
	return nil
}

// file puts a durable group into the log and the blocks, without syncing.
// Recovery has its own entry to the same rooms, which rewrites.
func (c *committer) file(w *wal.Group, admits, seals []record.Block) error {
	c.filing.Lock()
	defer c.filing.Unlock()
	if err := c.ledger.Journal.Append(w.Lines, w.Records); err != nil {
		return err
	}
	for _, s := range w.Sections {
		if err := c.ledger.Blocks.Append(s.Class, s.Number, s.Offset, s.Bytes); err != nil {
			return err
		}
	}
	return c.endGroup(w.Sections, admits, seals)
}

// endGroup does what stands at the border of two groups: rotation, full
// blocks, admitted and sealed ones. The live path and recovery share it.
func (c *committer) endGroup(sections []wal.Section, admits, seals []record.Block) error {
	c.ledger.Journal.EndGroup()
	for _, rec := range admits {
		if err := c.ledger.Blocks.Admit(rec); err != nil {
			return err
		}
	}
	c.vault.publisher.sealsRecorded(seals)
	for _, s := range sections {
		if c.ledger.Blocks.Full(s.Class, c.ledger.Genesis.BlockBytes) {
			c.ledger.Blocks.Advance(s.Class)
		}
	}
	return nil
}

// newView makes the view of a durable commit, with its signed checkpoint.
func (c *committer) newView(t ledger.Tip, commit []byte) (*ledger.View, error) {
	head := proof.Checkpoint{Origin: c.ledger.OriginUnder(t.Authority), Size: t.Next, Root: t.Tree.Root()}
	var note []byte
	if !c.vault.following && !c.vault.recovery.leavingOrigin() { // a mirror signs nothing, and nobody but its sync sees this view
		if err := c.vault.keyring.patiently(func() (err error) {
			note, err = t.Authority.Hands.Signer.SignCheckpoint(head)
			return err
		}); err != nil && !c.vault.replica.behindSigner(err) {
			return nil, err
		}
	}
	return c.ledger.ViewAt(&t, commit, ledger.SignedCheckpoint{Head: head, Note: note}), nil
}

// reply answers the callers of a durable group.
func (c *committer) reply(g *group, view *ledger.View) {
	for _, w := range g.waiting {
		if w.err != nil {
			w.r.answer(nil, w.err)
			continue
		}
		receipt := &Receipt{
			Seq: w.seq, Size: view.Head().Size, Root: view.Head().Root, Time: w.time,
			Commit: view.CommitText(), Checkpoint: view.Note(), Replayed: w.replayed, view: view,
		}
		var err error
		if w.replayed && w.seq < g.before.Next {
			receipt, err = firstReceipt(view, w.seq)
		}
		w.r.answer(receipt, err)
	}
}
