package graven

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/index"
	"graven/record"
)

// keep does what follows behind settle, at its leisure: it writes pages of the state
// and makes the segments of runs that have ended. All of it is derived: whatever fails
// or is cut off is done again, at the latest by the next open. Only what is synced is
// covered.
//
// It may run beside everything else; keeping keeps two of them apart.
func (v *Vault) keep() error {
	v.keeping.Lock()
	defer v.keeping.Unlock()
	if done, err := v.ledger.discardCondemned(); done || err != nil {
		return err
	}
	if v.stateHeavy() {
		if err := v.writeState(); err != nil {
			return err
		}
	}
	return v.ledger.sealRuns(v.published.Load())
}

// stateHeavy reports whether the committer's state holds so much memory, or a restart
// would have so much to put, that pages are due. None are built on damaged ones.
func (v *Vault) stateHeavy() bool {
	now := v.View().state
	if v.ledger.stateCondemned() || !v.standsOnPages(now) {
		return false
	}
	return now.Weight() >= v.ledger.opts.stateBytes || now.Puts() >= v.ledger.opts.statePuts
}

// sealRuns makes the segments of all ended runs within a size, which is synced.
func (l *Ledger) sealRuns(size uint64) error {
	for {
		r := l.nextEnded(size)
		if r == nil {
			return nil
		}
		if err := l.sealRun(r); err != nil {
			return err
		}
	}
}

// nextEnded is the first ended run that lies within a size, nil if there is none.
func (l *Ledger) nextEnded(size uint64) *endedRun {
	l.runsMu.Lock()
	defer l.runsMu.Unlock()
	if len(l.runsEnded) == 0 || l.runsEnded[0].to > size {
		return nil
	}
	return l.runsEnded[0]
}

// endedRuns is how many runs wait for their segments.
func (l *Ledger) endedRuns() int {
	l.runsMu.Lock()
	defer l.runsMu.Unlock()
	return len(l.runsEnded)
}

// sealRun makes the segment of a run, and lets go of what it holds.
func (l *Ledger) sealRun(r *endedRun) error {
	rows, err := l.rowsOf(r)
	if err != nil {
		return l.damaged(fmt.Errorf("index segment of run %d: %w", r.number, err))
	}
	made, err := l.index.Seal(rows)
	if err != nil {
		return l.damaged(fmt.Errorf("index segment of run %d: %w", r.number, err))
	}
	l.recordSegments([]index.Made{made})
	l.blocks.Forget(r.end)
	l.journal.Forget(r.to)
	l.recent.forget(r.to)
	l.runsMu.Lock()
	l.runsEnded = l.runsEnded[1:]
	l.runsMu.Unlock()
	return nil
}

// recordSegments lets the next group record segments that no record tells of yet.
func (l *Ledger) recordSegments(made []index.Made) {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	for _, m := range made {
		if m.Number >= l.segmentsTo[m.Level] {
			l.segmentsTo[m.Level] = m.Number + 1
			l.segments = append(l.segments, record.Segment{Level: m.Level, Number: m.Number, Format: l.index.Version(), Root: m.Root})
		}
	}
}

// segmentRecorded notes that the log tells of a segment: it need not wait for a record of
// this process any more, nor one before it.
func (l *Ledger) segmentRecorded(b *record.Segment) {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	l.segmentsTo[b.Level] = max(l.segmentsTo[b.Level], b.Number+1)
	l.segments = slices.DeleteFunc(l.segments, func(s record.Segment) bool { return s.Level == b.Level && s.Number <= b.Number })
}

// takeSegments returns the segments that wait for a record, and forgets them.
func (l *Ledger) takeSegments() []record.Segment {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	segments := l.segments
	l.segments = nil
	return segments
}

// giveBackSegments undoes takeSegments for a group that was refused.
func (l *Ledger) giveBackSegments(segments []record.Segment) {
	l.segmentsMu.Lock()
	defer l.segmentsMu.Unlock()
	l.segments = append(slices.Clone(segments), l.segments...)
}

// writeState writes the pages of the newest settled state, and prepares the ground
// for the committer to go on from.
func (v *Vault) writeState() error {
	view := v.settled.Load() // what is newer may not be synced
	if view == nil || !v.standsOnPages(view.state) {
		return nil // its nodes are on pages already, and the committer will go over to those
	}
	return v.writeStateOf(view)
}

// writeStateOf writes the pages of a state, which is synced, and prepares the ground
// for the committer to go on from, unless that has or will have a newer one.
func (v *Vault) writeStateOf(view *View) error {
	newer := !v.standsOnPages(view.state)
	v.ledger.pages.Guard(v.crashFrom())
	m, moves, err := v.ledger.pages.Write(view.state, view.head.Size)
	if err != nil {
		return v.ledger.damaged(fmt.Errorf("state pages: %w", err))
	}
	if newer {
		return nil
	}
	g := &ground{state: m, moves: moves}
	g.rebase(v.View().state) // so that the committer finds most of it done
	v.paged.Store(&m)
	v.ground.Store(g)
	v.settled.Store(nil) // it holds the memory of the old ground
	return nil
}

// keepAtEnd keeps before a clean end: the next open is to find little to replay. A
// set of pages is not worth its syncs for a few puts.
func (v *Vault) keepAtEnd() error {
	v.keeping.Lock()
	defer v.keeping.Unlock()
	done, err := v.ledger.discardCondemned()
	if err == nil && !done {
		err = v.ledger.sealRuns(v.published.Load())
	}
	if err != nil || done || v.ledger.stateCondemned() {
		return errors.Join(err, v.ledger.abandonCondemned())
	}
	v.changeGround() // the committer is gone
	if v.ledger.tip.state.Puts() < v.ledger.opts.closePuts || v.ledger.tip.next != v.published.Load() {
		return nil
	}
	_, _, err = v.ledger.pages.Write(v.ledger.tip.state, v.ledger.tip.next)
	return err
}

// makeAll makes, at once, the segments that an open left to the keeper and the merger.
func (v *Vault) makeAll(ctx context.Context) error {
	if v.ledger.readOnly != "" {
		return nil
	}
	return errors.Join(v.onlyDerived(v.keep()), v.onlyDerived(v.merge(ctx)))
}

// keepLoop keeps what the open left, and then whenever settle has covered more or the
// state has become heavy, until the vault closes.
func (v *Vault) keepLoop(ctx context.Context) {
	defer v.keepers.Done()
	v.keepOnce(ctx)
	for {
		select {
		case <-v.covered:
		case <-ctx.Done():
			return
		}
		v.keepOnce(ctx)
		poke(v.sealed)
	}
}

// keepOnce keeps. After a failure, of a full disk perhaps, it waits before it returns, on a
// host that has a clock.
func (v *Vault) keepOnce(ctx context.Context) {
	var err error
	if v.stateHeavy() {
		err = v.settle() // so that it can be written as it is now
	}
	if err == nil {
		err = v.keep()
	}
	if err == nil || ctx.Err() != nil {
		return
	}
	v.ledger.opts.Logger.Error("index and state could not be written to disk; will retry", "vault", v.ledger.name, "err", err)
	if v.ledger.host.After == nil {
		return
	}
	select {
	case <-v.ledger.host.After(max(v.ledger.opts.PublishEvery, keepPause)):
	case <-ctx.Done():
	}
}

// keepPause is the least time between two tries of what failed.
const keepPause = time.Second

// mergeLoop merges segments and makes snapshots beside the keeper, which must not wait
// for either: a merge takes as long as it has rows, and a snapshot reads every new file.
// It begins with merges that an earlier process did not come to, and not with a snapshot:
// an open that nobody writes through adds nothing to the log.
func (v *Vault) mergeLoop(ctx context.Context) {
	defer v.keepers.Done()
	v.mergeOnce(ctx)
	for {
		select {
		case <-v.sealed:
		case <-ctx.Done():
			return
		}
		v.mergeOnce(ctx)
		if err := v.tendSnapshots(ctx); err != nil && ctx.Err() == nil {
			v.ledger.opts.Logger.Error("a snapshot could not be created; will retry when the next one is due", "vault", v.ledger.name, "err", err)
		}
	}
}

// mergeOnce merges what is due, and says if that failed.
func (v *Vault) mergeOnce(ctx context.Context) {
	if err := v.merge(ctx); err != nil && ctx.Err() == nil {
		v.ledger.opts.Logger.Error("index segments could not be merged; will retry", "vault", v.ledger.name, "err", err)
	}
}

// mergeAtEnd merges runs if one has ended since the open: who opens a vault for a few
// writes at a time never gives the merger the time that it needs, and would leave ever
// more segments. Wider segments are left to a process that lasts.
//
// Where a merge takes longer than an end may wait, runs gather until it may. A vault that
// stands still between two runs does not try again with each end.
func (v *Vault) mergeAtEnd() error {
	ends := v.ledger.index.Ends()
	if n := len(ends); n == 0 || ends[n-1].Runs == v.ledger.runs {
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
	if v.ledger.host.After != nil {
		enough := v.ledger.host.After(endWait * time.Duration(waiting))
		go func() {
			select {
			case <-enough:
				giveUp()
			case <-ctx.Done():
			}
		}()
	}
	_, err := v.ledger.index.MergeTo(ctx, 1)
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
func (v *Vault) merge(ctx context.Context) error {
	mended := map[string]bool{}
	for {
		made, err := v.ledger.index.Merge(ctx, v.crashFrom)
		v.ledger.recordSegments(made)
		var d *index.DamageError
		if !errors.As(err, &d) || mended[d.File] || !v.ledger.mendIndex(d) {
			return v.ledger.damaged(err)
		}
		mended[d.File] = true
	}
}

// crashFrom returns the first record that an open behind a crash may write into the log
// again. It begins before that, so segments and pages that end before it are kept.
func (v *Vault) crashFrom() uint64 {
	if v.wal == nil { // nobody else opens this
		return noLimit
	}
	if from := v.wal.Oldest(); from != noLimit {
		return from
	}
	return v.ledger.synced // no group was written since the open
}

// poke tells the goroutine that waits at a channel that there is something to do.
func poke(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
