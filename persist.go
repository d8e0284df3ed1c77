package graven

import (
	"errors"
	"fmt"
	"time"

	"graven/internal/fsx"
	"graven/internal/wal"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// Persist makes groups durable: it is the commit point. Alone it is the
// vault's write-ahead log (package wal); where several machines hold a vault,
// their common log takes its place.
//
// Append is never called before the Sync of the group before it returned. A
// failed Append or Sync is final: the implementation refuses everything after. Only a
// common log may say [ErrNotLeader] (the group is not durable and will not be) or
// [ErrUnknown] (it may become so, and then comes by [Vault.Apply]), and goes on.
type Persist interface {
	// Reserve makes room for a group with a body of n bytes, or fails with
	// fsx.ErrNoSpace and changes nothing.
	Reserve(n int) error
	// Append writes a group, of which it keeps no bytes; Sync makes it durable.
	Append(g *wal.Group) error
	Sync() error
	// Secure makes durable what a process that was killed left behind.
	Secure() error
	// Read gives back every whole group in order of height, and says how the log ends.
	Read(fn func(wal.Group) error) (wal.Report, error)
	// Reset says that all that was read is synced elsewhere: it may be overwritten.
	Reset() error
	// Clear removes what Reset let stand: Read does not return it any more.
	Clear() error
	// Oldest is the first record that was appended since Reset and that Read may give
	// back after a crash; the greatest number if there is none.
	Oldest() uint64
	// Forget says so of all groups up to a height.
	Forget(height uint64)
	// Pending is how many groups, and bytes of them, are not forgotten.
	Pending() (groups int, bytes int64)
	// Shrink gives back room; nothing but Close may follow. Everything must be synced
	// elsewhere, and that must be known on disk.
	Shrink() error
	Close() error
}

// Receipt is what a write returns.
type Receipt struct {
	Seq        uint64      // the transaction's record
	Size       uint64      // of the tree, right after the commit that made it durable
	Root       merkle.Hash // of the tree at Size
	Time       time.Time   // of the record
	Commit     []byte      // the commit line, record Size-1
	Checkpoint []byte      // signed note over Size and Root
	Replayed   bool        // the answer to a retry: the first receipt again

	view *View
}

// Proof is the C2SP tlog-proof of the transaction's record against the
// receipt's own checkpoint.
func (r *Receipt) Proof() ([]byte, error) { return r.view.ProveRecord(r.Seq) }

// persist makes a sealed group durable and visible, and answers its callers.
// It runs beside the committer, one group at a time. An error says that no
// byte of the group was written, or that the vault is poisoned.
func (c *committer) persist(g *group) error {
	if err := c.vault.writable(); err != nil {
		return err
	}
	if err := c.vault.keyring.reachSigner(); err != nil {
		return err
	}
	w := &wal.Group{
		Height: g.before.height, Joined: g.joined, First: g.before.next,
		LogFile: c.ledger.journal.Tail().File, LogOffset: c.ledger.journal.Tail().Offset,
		Records: g.records, Lines: g.lines,
	}
	size := len(g.lines)
	for _, class := range sortedClasses(g.classes) {
		number, offset, _ := c.ledger.blocks.Tail(class)
		frames := c.ledger.blocks.Encode(class, g.artifacts[class])
		w.Sections = append(w.Sections, wal.Section{Class: class, Number: number, Offset: offset, Count: len(g.artifacts[class]), Bytes: frames})
		size += len(frames)
	}
	if err := c.reserve(w, g.admits, size); err != nil {
		return err
	}
	if err := c.harden(w, g); err != nil {
		return err
	}
	// The group is durable: a crash from here on replays it from the WAL.
	if err := c.file(w, g.admits, g.seals); err != nil {
		return c.vault.poisoned("writing log and blocks", err)
	}
	if g.ended != nil {
		c.ledger.finishRun(g.ended, c.ledger.blocks.Mark())
	}
	c.ledger.tiles.Append(g.leaves)
	view, err := c.signed(g)
	if err != nil {
		return c.vault.poisoned("signing a checkpoint", err)
	}
	c.ledger.view.Store(view)
	c.vault.grown.ring()
	c.vault.compactor.leaveOldGround(view)
	c.reply(g, view)
	if c.vault.replica.shared == nil { // otherwise the cluster says when: see Settle
		c.vault.publisher.wake()
	}
	// A bulk load ends runs faster than the timer settles them. The keeper starts early then, so
	// that it works while the load continues, instead of relieve making the load wait.
	if view.state.Weight() >= c.ledger.opts.stateBytes || g.ops >= bulkChunk && view.state.Puts() >= c.ledger.opts.statePuts {
		c.vault.compactor.wake()
	}
	return nil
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
		if errors.Is(err, ErrNotLeader) || errors.Is(err, ErrUnknown) {
			return fmt.Errorf("vault %q: %w", c.ledger.name, err) // nothing is on its way to log and blocks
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
			return fmt.Errorf("vault %q: %w: no disk space for %d bytes in %s; nothing was written; free some space and try again: %w", c.ledger.name, ErrFull, size, where, err)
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
	if err := c.ledger.journal.Reserve(len(w.Lines)); err != nil {
		return refuse("the log", err)
	}
	for _, s := range w.Sections {
		if err := c.ledger.blocks.Reserve(s.Class, len(s.Bytes)); err != nil {
			return refuse("the blocks", err)
		}
	}
	for _, b := range admits {
		if err := c.ledger.dir.MakeFolder("blocks/sealed/" + b.ID.Hex()[:2]); err != nil {
			return refuse("blocks/sealed", err)
		}
	}
	// Last, so that nothing above uses it up: with copy-on-write the reservations are not enough.
	if err := c.ledger.dir.HoldSpare(int64(w.BodyLen())); err != nil {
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
	if err := c.ledger.journal.Append(w.Lines, w.Records); err != nil {
		return err
	}
	for _, s := range w.Sections {
		if err := c.ledger.blocks.Append(s.Class, s.Number, s.Offset, s.Bytes); err != nil {
			return err
		}
	}
	return c.endGroup(w.Sections, admits, seals)
}

// endGroup does what stands at the border of two groups: rotation, full
// blocks, admitted and sealed ones. The live path and recovery share it.
func (c *committer) endGroup(sections []wal.Section, admits, seals []record.Block) error {
	c.ledger.journal.EndGroup()
	for _, rec := range admits {
		if err := c.ledger.blocks.Admit(rec); err != nil {
			return err
		}
	}
	c.vault.publisher.sealsRecorded(seals)
	for _, s := range sections {
		if c.ledger.blocks.Full(s.Class, c.ledger.genesis.BlockBytes) {
			c.ledger.blocks.Advance(s.Class)
		}
	}
	return nil
}

// newView makes the view of a durable commit, with its signed checkpoint.
func (c *committer) newView(t tip, commit []byte) (*View, error) {
	head := proof.Checkpoint{Origin: c.ledger.genesis.Origin, Size: t.next, Root: t.tree.Root()}
	var note []byte
	if !c.vault.following { // a mirror signs nothing, and nobody but its sync sees this view
		if err := c.vault.keyring.patiently(func() (err error) {
			note, err = t.authority.hands.signer.SignCheckpoint(head)
			return err
		}); err != nil {
			return nil, err
		}
	}
	return c.ledger.viewAt(&t, commit, signedCheckpoint{head: head, note: note}), nil
}

// reply answers the callers of a durable group.
func (c *committer) reply(g *group, view *View) {
	for _, w := range g.waiting {
		if w.err != nil {
			w.r.answer(nil, w.err)
			continue
		}
		receipt := &Receipt{
			Seq: w.seq, Size: view.head.Size, Root: view.head.Root, Time: w.time,
			Commit: view.commit, Checkpoint: view.note, Replayed: w.replayed, view: view,
		}
		var err error
		if w.replayed && w.seq < g.before.next {
			receipt, err = view.firstReceipt(w.seq)
		}
		w.r.answer(receipt, err)
	}
}
