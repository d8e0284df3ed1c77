package vault

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// publisher syncs what was acknowledged, seals full blocks, and publishes the checkpoint over them.
type publisher struct {
	component
	dirty       chan struct{} // buffered 1: something is not published yet
	pressed     chan struct{} // buffered 1: a bulk load will soon have to wait for it
	settlerGone chan struct{} // closed when the settler has ended
	disposing   atomic.Int32  // calls of [Vault.Dispose] that are under way
	disposalEnd atomic.Uint64 // in a replica, the size after the newest disposal

	settling  sync.Mutex               // held while settling; it guards the fields up to sealsMu
	published atomic.Uint64            // size of the published checkpoint; it may be read without the lock
	sealing   map[block.OpenBlock]bool // blocks that were sealed since the open
	cached    uint64                   // number of the policy in meta/policy; 0 too if nobody has looked
	handed    uint64                   // number of the authority that meta tells of; 0 too if nobody has looked
	shown     uint64                   // in a mirror, size of the published checkpoint; published then says what is synced

	sealsMu  sync.Mutex          // guards what follows
	seals    []record.Block      // sealed, waiting for the next group to record them
	recorded []recordedSeal      // seals whose record is durable, waiting for a checkpoint over it
	unsealed map[string]unsealed // by class
}

// Settle does what follows behind the acknowledgements, in this order: sync
// log and blocks, write full tiles, seal full blocks, copy a new policy, publish a
// checkpoint, let the WAL forget. A crash between any two steps loses nothing: the WAL still
// holds whatever is not synced, and every step may be done again.
//
// It may run while groups are persisted; mu keeps two settles apart.
func (p *publisher) Settle() error {
	p.settling.Lock()
	defer p.settling.Unlock()
	if err := p.vault.Writable(); err != nil {
		return err
	}
	defer p.vault.borrow(p.headroomClaim())()
	view := p.ledger.View() // everything below covers at least this
	if err := p.vault.committer.SyncLog(); err != nil {
		return p.vault.poisoned("syncing the log", err)
	}
	if err := p.ledger.Blocks.Sync(); err != nil {
		return p.vault.poisoned("syncing the blocks", err)
	}
	if err := p.FlushTiles(); err != nil {
		return p.behind("writing tiles", err)
	}
	if err := p.SealFull(); err != nil {
		return p.behind("sealing a block", err)
	}
	if err := p.cachePolicy(view.Policy()); err != nil {
		return p.behind("copying the policy", err)
	}
	if p.vault.following { // see show
		p.published.Store(view.Head().Size)
	} else if err := p.Publish(view); err != nil {
		return p.behind("publishing a checkpoint", err)
	}
	readable := view.Head().Size
	if p.vault.following {
		readable = p.shown
	} else if len(view.Note()) == 0 {
		readable = 0 // the published checkpoint is older
	}
	if err := p.dropSealed(readable); err != nil {
		return p.behind("finishing a sealed block", err)
	}
	p.ledger.UpdateRescueFiles()
	if p.disposing.Load() == 0 {
		p.ledger.FinishDisposals(readable)
	}
	p.vault.committer.wal.Forget(view.Height() - 1)
	p.vault.compactor.settled.Store(view)
	if p.ledger.Options.Scripted || p.vault.following { // nobody else keeps
		err := errors.Join(p.vault.compactor.onlyDerived(p.vault.compactor.keep()), p.vault.compactor.onlyDerived(p.vault.compactor.merge(context.Background(), nil)))
		if errors.Is(err, fsx.ErrNoSpace) {
			err = p.behind("writing the index and state", err)
		}
		return err
	}
	p.vault.compactor.noteRun() // the keeper may be waiting for its turn
	p.vault.compactor.wake()
	return nil
}

// onlyDerived lets an error pass that says that derived files are damaged: they are
// condemned, and nothing else is held up by them.
func (c *compactor) onlyDerived(err error) error {
	if !base.IsDerivedDamage(err) {
		return err
	}
	c.ledger.Options.Logger.Error("index and state are not written to disk until the vault is reopened", "vault", c.ledger.Name, "err", err)
	return nil
}

// recordedSeal is a sealed block whose record is durable.
type recordedSeal struct {
	rec  record.Block
	size uint64 // of the log right after its group
}

// dropSealed lets blocks move to their sealed files, and discards the open
// ones, once the published checkpoint covers their records: a reader beside
// this process goes by that checkpoint, and must find the one or the other.
func (p *publisher) dropSealed(published uint64) error {
	for {
		p.sealsMu.Lock()
		if len(p.recorded) == 0 || p.recorded[0].size > published {
			p.sealsMu.Unlock()
			return nil
		}
		next := p.recorded[0]
		p.sealsMu.Unlock() // the committer must not wait for the disk
		if err := p.ledger.Blocks.Sealed(next.rec); err != nil {
			return err
		}
		p.sealsMu.Lock()
		p.recorded = p.recorded[1:] // only settle takes from its front
		p.sealsMu.Unlock()
	}
}

// FlushTiles writes full tiles. A file that stands in the place of one and is
// another is damage of derived data: it is made again.
func (p *publisher) FlushTiles() error {
	const tries = 8
	for range tries {
		err := p.ledger.Tiles.Flush()
		if !base.IsTileDamage(err) {
			return err
		}
		if err := p.ledger.MendTile(err); err != nil {
			return err
		}
	}
	return p.ledger.Tiles.Flush()
}

func (c *committer) SyncLog() error {
	c.filing.Lock()
	defer c.filing.Unlock()
	return c.ledger.Journal.SyncBeside(&c.filing)
}

// behind judges an error on the way behind the acknowledgements: a full disk, and a process
// that may open no more files, pass and are tried again at the next settle; anything else
// poisons.
func (p *publisher) behind(doing string, err error) error {
	for of, kind := range map[error]error{fsx.ErrNoSpace: base.ErrFull, fsx.ErrTooManyFiles: base.ErrBusy, base.ErrNoSigner: base.ErrBusy} {
		if errors.Is(err, of) {
			return fmt.Errorf("vault %q: %w: %s: %w; this will be retried", p.ledger.Name, kind, doing, err)
		}
	}
	return p.vault.poisoned(doing, err)
}

// Publish replaces the published checkpoint. All that it covers is synced.
func (p *publisher) Publish(view *ledger.View) error {
	if len(view.Note()) == 0 { // see behindSigner
		return nil
	}
	if view.Head().Size <= p.published.Load() {
		return p.announce(view.Authority(), nil)
	}
	all, err := view.Endorsed()
	if err != nil {
		return err
	}
	if err := p.announce(view.Authority(), all.Note()); err != nil {
		return err
	}
	p.published.Store(view.Head().Size)
	return nil
}

// unsealed is the oldest block of a class that cannot be sealed.
type unsealed struct {
	block.OpenBlock
	heals uint64 // second copies that had been written when it was tried
	err   error
}

// missedSeal returns the record of a block that the log says is sealed and the open did
// not find, if there is one.
func (p *publisher) missedSeal(open block.OpenBlock) (rec record.Block, ok bool) {
	for _, m := range p.ledger.Startup.Missed {
		if m.Class == open.Class && *m.Number == open.Number {
			return m, true
		}
	}
	return record.Block{}, false
}

// SealFull seals the open blocks that are full. Their records go into the next group,
// those of a class in the order of their numbers: behind a block that is damaged the
// class waits.
func (p *publisher) SealFull() error {
	waits := ""
	for _, open := range p.ledger.Blocks.FullBlocks() {
		if p.sealing[open] || open.Class == waits {
			continue
		}
		heals := p.ledger.Blocks.Heals()
		if last, ok := p.unsealedOf(open.Class); ok && last.OpenBlock == open && last.heals == heals {
			waits = open.Class
			continue
		}
		before, recorded := p.missedSeal(open)
		done := p.vault.compactor.share.Turn()
		rec, err := p.ledger.Blocks.Seal(open.Class, open.Number, open.Count)
		if isRot(err) { // maybe only of the ending, by a bit that flipped on its way to the disk: it is written anew
			rec, err = p.ledger.Blocks.Seal(open.Class, open.Number, open.Count)
		}
		done()
		if err == nil && recorded && rec.ID != before.ID {
			err = fmt.Errorf("%w: block %d of class %s gives %v, the log records %v", block.ErrDamaged, open.Number, open.Class, rec.ID, before.ID)
		}
		if isRot(err) {
			// Rot is not a failed write: the block stays open as it is, its
			// damaged artifact is refused when it is read, check names it.
			if !errors.Is(err, block.ErrPlaceholder) {
				p.ledger.Options.Logger.Error("a full block is damaged and cannot be sealed", "vault", p.ledger.Name, "class", open.Class, "number", open.Number, "err", err)
				p.vault.ReportDamage(damage.Source{By: "seal"}, base.WrapDamage(err))
			}
			p.sealsMu.Lock()
			p.unsealed[open.Class] = unsealed{open, heals, err}
			p.sealsMu.Unlock()
			waits = open.Class
			continue
		}
		if err != nil {
			return err // a full disk passes, and it is tried again
		}
		p.sealing[open] = true
		p.sealsMu.Lock()
		delete(p.unsealed, open.Class)
		if recorded { // now the file is there again
			p.recorded = append(p.recorded, recordedSeal{rec: rec})
		} else {
			p.seals = append(p.seals, rec)
		}
		p.sealsMu.Unlock()
	}
	return nil
}

// isRot reports whether an error says that a block is not what was written.
func isRot(err error) bool {
	return errors.Is(err, block.ErrDamaged) || errors.Is(err, block.ErrWrongVault) || errors.Is(err, block.ErrUnknownVersion)
}

func (p *publisher) unsealedOf(class string) (unsealed, bool) {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	u, ok := p.unsealed[class]
	return u, ok
}

// sealable refuses what needs all blocks to be sealed that have ended, and cannot be
// had because one of them is damaged.
func (p *publisher) sealable() error {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	var errs []error
	for _, class := range slices.Sorted(maps.Keys(p.unsealed)) {
		u := p.unsealed[class]
		errs = append(errs, fmt.Errorf("%w: block %d of class %s cannot be sealed: %w; write the same value again to repair it, or see %w", base.ErrDamaged, u.Number, class, u.err, notice.Run("graven repair")))
	}
	return errors.Join(errs...)
}

// wake tells the settler that something is not published yet.
func (p *publisher) wake() { poke(p.dirty) }

// hasWaiting reports whether sealed blocks wait for their records.
func (p *publisher) hasWaiting() bool {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	return len(p.seals) > 0
}

// takeWaiting returns the sealed blocks that wait for their records, and forgets them.
func (p *publisher) takeWaiting() []record.Block {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	seals := p.seals
	p.seals = nil
	return seals
}

// giveBack undoes takeWaiting for a group that was refused.
func (p *publisher) giveBack(seals []record.Block) {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	p.seals = append(slices.Clone(seals), p.seals...)
}

// sealsRecorded notes that the group which ends the log now has the records of these blocks.
func (p *publisher) sealsRecorded(seals []record.Block) {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	for _, rec := range seals {
		p.recorded = append(p.recorded, recordedSeal{rec, p.ledger.Journal.Next()})
	}
}

// takeSeals writes the records of the blocks that were sealed meanwhile, and of the
// index segments that were made.
func (c *committer) takeSeals(g *group) error {
	seals, segments := c.vault.publisher.takeWaiting(), c.ledger.TakeSegments()
	g.seals, g.segments = seals, segments
	for i := range seals {
		if err := c.add(g, &seals[i]); err != nil {
			return err
		}
	}
	for i := range segments {
		if err := c.add(g, &segments[i]); err != nil {
			return err
		}
	}
	return nil
}

// giveBackSeals returns the seals of a refused group, for the next one.
func (c *committer) giveBackSeals(g *group) {
	c.vault.publisher.giveBack(g.seals)
	c.ledger.GiveBackSegments(g.segments)
}

// relieve keeps WAL and memory bounded: when the way behind the acknowledgements
// has fallen far back, the next group waits for it.
func (c *committer) relieve() error {
	if _, bytes := c.wal.Pending(); bytes >= ledger.WALPressure*c.ledger.Options.WALBytes {
		if err := c.vault.publisher.Settle(); err != nil {
			return err
		}
	}
	runs := c.ledger.EndedRuns() >= ledger.RunPressure || c.vault.compactor.spillDue() && c.vault.compactor.share.RunsPress()
	state := c.ledger.View().State().Weight() >= c.vault.compactor.statePressure() && c.vault.compactor.stateHeavy() // if pages can be written at all
	if !runs && !state {
		return nil
	}
	if err := c.vault.publisher.Settle(); err != nil {
		return err
	}
	c.vault.compactor.catchUp(runs, state)
	return nil
}

// nearsRelief reports whether the WAL or the ended runs are half way to where relieve makes writers wait.
func (c *committer) nearsRelief() bool {
	_, bytes := c.wal.Pending()
	return 2*bytes >= ledger.WALPressure*c.ledger.Options.WALBytes || 2*c.ledger.EndedRuns() >= ledger.RunPressure
}

// settleLoop settles at most PublishEvery after a commit, until the vault closes.
func (p *publisher) settleLoop() {
	defer close(p.settlerGone)
	for {
		select {
		case <-p.dirty:
		case <-p.vault.stop:
			return
		}
		select {
		case <-p.ledger.Host.After(p.ledger.Options.PublishEvery):
		case <-p.pressed:
		case <-p.vault.stop:
			return
		}
		if err := p.Settle(); err != nil {
			p.ledger.Options.Logger.Error("settle", "vault", p.ledger.Name, "err", err)
			if errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrBusy) {
				poke(p.dirty) // try again
			}
		}
	}
}

// markOpen says on disk, before the first group after an open, that the WAL
// may hold what the log does not. Without it a vault that lost its WAL would
// look whole.
func (c *committer) markOpen() error {
	if c.markedOpen {
		return nil
	}
	if err := c.ledger.Dir.Replace(vaultdir.CleanFile, []byte(vaultdir.OpenMark)); err != nil {
		return err
	}
	c.markedOpen = true
	return nil
}

func sortedClasses(classes []string) []string {
	out := slices.Clone(classes)
	slices.Sort(out)
	return out
}

// publishLater is for a replica that was opened on a full disk. It calls Settle once every PublishEvery until that
// succeeds, and reports false if ctx ends first.
func (p *publisher) publishLater(ctx context.Context) bool {
	l := p.ledger
	l.Options.Logger.Warn("the replica serves reads, and will publish its checkpoint when the disk has space", "vault", l.Name)
	for l.Host.After != nil {
		select {
		case <-l.Host.After(l.Options.PublishEvery):
		case <-ctx.Done():
			return false
		}
		if p.Settle() == nil {
			return true
		}
	}
	return false
}
