package vault

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/budget"
	"graven/internal/engine/ledger"
	"graven/internal/engine/snapshot"
	"graven/internal/format/state"
	"graven/internal/storage/index"
)

// compactor writes what is derived from the log to disk: state pages, index segments and their merges.
type compactor struct {
	component
	covered chan struct{}  // buffered 1: more was published since the keeper looked
	sealed  chan struct{}  // buffered 1: there may be segments to merge
	keepers sync.WaitGroup // keeper and merger

	keeping sync.Mutex                  // held while keeping
	settled atomic.Pointer[ledger.View] // the newest that settle has published; stored by settle
	bulkEnd atomic.Uint64               // size of the log after the newest large group
	bulkOps atomic.Uint64               // ops of all large groups since the open
	ground  atomic.Pointer[ground]      // from the keeper to the committer
	paged   atomic.Pointer[state.Map]   // the newest pages that became a ground; nil: the one of the open holds
	pagedAt atomic.Pointer[time.Time]   // of the last commit in those pages
	interim atomic.Pointer[interimSet]  // nil: none was written since the open

	share     *budget.Share // fixed: nil without a memory budget
	loadEnded atomic.Uint64 // bulkEnd when a load was last seen to pause
	unspilled atomic.Int64  // the weight of the run when a spill last failed
	crowded   chan struct{} // buffered 1: other vaults need memory that this one holds
	grounded  chan struct{} // buffered 1: there is a new ground for a committer that is idle
}

// keep does what follows behind settle, at its leisure: it writes pages of the state
// and makes the segments of runs that have ended. All of it is derived: whatever fails
// or is cut off is done again, at the latest by the next open. Only what is synced is
// covered.
//
// It may run beside everything else; keeping keeps two of them apart.
func (c *compactor) keep() error {
	c.keeping.Lock()
	defer c.keeping.Unlock()
	if done, err := c.ledger.DiscardCondemned(); done || err != nil {
		return err
	}
	if c.stateHeavy() {
		if err := c.writeState(); err != nil {
			return err
		}
	}
	return errors.Join(c.writeInterim(), c.sealAndSpill())
}

// wake tells the keeper that there may be more to write.
func (c *compactor) wake() { poke(c.covered) }

// catchUp writes segments or state pages at once, for a committer that waits for it.
func (c *compactor) catchUp(runs, state bool) {
	c.keeping.Lock() // a keeper that is on its way ends first
	defer c.keeping.Unlock()
	var err error
	if runs {
		err = c.sealAndSpill()
	}
	if state && c.stateHeavy() {
		err = errors.Join(err, c.writeState())
	}
	if err != nil {
		// Derived data: it costs memory, and nothing else.
		c.ledger.Options.Logger.Error("index and state could not be written to disk", "vault", c.ledger.Name, "err", err)
	}
}

// stateHeavy reports whether the committer's state holds so much memory, or a restart
// would have so much to put, that pages are due. None are built on damaged ones.
func (c *compactor) stateHeavy() bool {
	now := c.ledger.View().State()
	if c.ledger.StateCondemned() || !c.standsOnPages(now) {
		return false
	}
	return c.sets().Due(now.Weight(), now.Puts())
}

// writeState writes the pages of the newest settled state, and prepares the ground
// for the committer to go on from.
func (c *compactor) writeState() error {
	view := c.settled.Load() // what is newer may not be synced
	if view == nil || !c.standsOnPages(view.State()) {
		return nil // its nodes are on pages already, and the committer will go over to those
	}
	return c.writeStateOf(view)
}

// writeStateOf writes the pages of a state, which is synced, and prepares the ground
// for the committer to go on from, unless that has or will have a newer one.
func (c *compactor) writeStateOf(view *ledger.View) error {
	newer := !c.standsOnPages(view.State())
	c.ledger.Pages.Guard(c.vault.committer.crashFrom())
	m, moves, err := c.ledger.Pages.Write(view.State(), view.Head().Size)
	if err != nil {
		return c.ledger.Damaged(fmt.Errorf("state pages: %w", err))
	}
	if newer {
		return nil
	}
	g := &ground{state: m, moves: moves}
	g.rebase(c.ledger.View().State()) // so that the committer finds most of it done
	c.paged.Store(&m)
	c.pagedAt.Store(new(view.CommitTime()))
	c.ground.Store(g)
	c.settled.Store(nil) // it holds the memory of the old ground
	poke(c.grounded)
	return nil
}

// keepAtEnd keeps before a clean end: the next open is to find little to replay. A
// set of pages is not worth its syncs for a few puts.
func (c *compactor) keepAtEnd() error {
	c.keeping.Lock()
	defer c.keeping.Unlock()
	done, err := c.ledger.DiscardCondemned()
	if err == nil && !done {
		err = c.ledger.SealRuns(c.vault.Published())
	}
	if err != nil || done || c.ledger.StateCondemned() {
		return errors.Join(err, c.ledger.AbandonCondemned())
	}
	c.changeGround() // the committer is gone
	if !c.ledger.PagesAreBehind() || c.ledger.Tip.Next != c.vault.Published() {
		return nil
	}
	_, _, err = c.ledger.Pages.Write(c.ledger.Tip.State, c.ledger.Tip.Next)
	return err
}

// saveForStartup waits for a turn, since a store closes its vaults at the same time.
func (c *compactor) saveForStartup() error {
	defer c.share.Turn()()
	return c.ledger.SaveForStartup()
}

// makeAll makes, at once, the segments that an open left to the keeper and the merger.
func (c *compactor) makeAll(ctx context.Context) error {
	if c.ledger.ReadOnly.Text != "" {
		return nil
	}
	return errors.Join(c.onlyDerived(c.keep()), c.onlyDerived(c.merge(ctx, nil)))
}

// keepLoop keeps what the open left, and then whenever settle has covered more or the
// state has become heavy, until the vault closes.
func (c *compactor) keepLoop(ctx context.Context) {
	defer c.keepers.Done()
	c.keepOnce(ctx)
	var pause pauseWatch
	for {
		pause.renew(c)
		select {
		case <-c.covered:
		case <-c.crowded: // nobody has written, so no snapshot may follow
			c.keepOnce(ctx)
			continue
		case <-pause.timer:
			pause.expire(c)
		case <-ctx.Done():
			return
		}
		c.keepOnce(ctx)
		poke(c.sealed)
	}
}

// keepOnce keeps. After a failure, of a full disk perhaps, it waits before it returns, on a
// host that has a clock.
func (c *compactor) keepOnce(ctx context.Context) {
	var err error
	if c.stateHeavy() || c.interimDue(c.ledger.View().State()) {
		err = c.vault.publisher.Settle() // so that it can be written as it is now
	}
	if err == nil {
		err = c.keep()
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	c.ledger.Options.Logger.Error("index and state could not be written to disk; will retry", "vault", c.ledger.Name, "err", err)
	if c.ledger.Host.After == nil {
		return
	}
	select {
	case <-c.ledger.Host.After(max(c.ledger.Options.PublishEvery, keepPause)):
	case <-ctx.Done():
	}
}

// keepPause is the least time between two tries of what failed.
const keepPause = time.Second

// mergeLoop merges segments and makes snapshots beside the keeper, which must not wait
// for either: a merge takes as long as it has rows, and a snapshot reads every new file.
// It begins with merges that an earlier process did not come to, and not with a snapshot:
// an open that nobody writes through adds nothing to the log.
func (c *compactor) mergeLoop(ctx context.Context) {
	defer c.keepers.Done()
	c.mergeOnce(ctx, nil)
	c.vault.snapshots.fetchManifests(ctx)
	delay := c.newValueDelay()
	for delay.await(c.sealed, ctx.Done()) {
		c.mergeOnce(ctx, delay)
		if err := c.vault.snapshots.tendSnapshots(ctx); err != nil && ctx.Err() == nil {
			c.ledger.Options.Logger.Error("a snapshot could not be created; will retry when the next one is due", "vault", c.ledger.Name, "err", err)
		}
	}
}

// mergeOnce merges what is due, and says if that failed.
func (c *compactor) mergeOnce(ctx context.Context, delay *valueDelay) {
	if err := errors.Join(snapshot.RememberIDs(ctx, c.ledger), c.merge(ctx, delay)); err != nil && ctx.Err() == nil {
		c.ledger.Options.Logger.Error("index segments could not be merged; will retry", "vault", c.ledger.Name, "err", err)
	}
}

// mergeAtEnd merges runs if one has ended since the open: who opens a vault for a few
// writes at a time never gives the merger the time that it needs, and would leave ever
// more segments. Wider segments are left to a process that lasts.
//
// Where a merge takes longer than an end may wait, runs gather until it may. A vault that
// stands still between two runs does not try again with each end.
func (c *compactor) mergeAtEnd() error {
	ends := c.ledger.Index.Ends()
	if n := len(ends); n == 0 || ends[n-1].Runs == c.ledger.Startup.Runs {
		return nil
	}
	waiting, before := 0, uint64(0) // runs that are in no wider segment yet
	for _, e := range ends {
		if e.Runs == before+1 {
			waiting++
		}
		before = e.Runs
	}
	ctx, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	if c.ledger.Host.After != nil {
		enough := c.ledger.Host.After(endWait * time.Duration(waiting))
		go func() {
			select {
			case <-enough:
				giveUp()
			case <-ctx.Done():
			}
		}()
	}
	_, err := c.ledger.Index.MergeTo(ctx, 1)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// endWait is how long an end may wait for merges, for each run that waits for one: two
// seconds when there are 16. To merge them takes 1.4 seconds of a processor if each has
// 65,536 keys and values.
const endWait = 125 * time.Millisecond

// merge merges what is due. Each damaged file that it meets is made again, once.
func (c *compactor) merge(ctx context.Context, delay *valueDelay) error {
	mended, step := map[string]bool{}, ledger.ValueStep
	step.Yield = delay.waits
	for {
		made, err := c.ledger.Index.Merge(ctx, c.vault.committer.crashFrom)
		c.ledger.RecordSegments(made)
		c.ledger.TendCatalogue(ctx)
		if !delay.waits() {
			if more := c.ledger.TendValueIndex(ctx, step); !more {
				delay.caughtUp()
			} else if err == nil {
				continue
			}
		}
		var d *index.DamageError
		if !errors.As(err, &d) || mended[d.File] || !c.ledger.MendIndex(d) {
			return c.ledger.Damaged(err)
		}
		mended[d.File] = true
	}
}

// crashFrom returns the first record that an open behind a crash may write into the log
// again. It begins before that, so segments and pages that end before it are kept.
func (c *committer) crashFrom() uint64 {
	if c.wal == nil { // nobody else opens this
		return base.NoLimit
	}
	if from := c.wal.Oldest(); from != base.NoLimit {
		return from
	}
	return c.ledger.Startup.Synced // no group was written since the open
}

// poke tells the goroutine that waits at a channel that there is something to do.
func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
