package cosign

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/util/syncx"
	"graven/internal/wire/tlog"
)

// round is one checkpoint before all witnesses.
type round struct {
	view   *ledger.View // fixed
	began  time.Time    // fixed
	*tally              // shared with the rounds that refresh it
}

// tally is what a checkpoint has got. It outlives its round, and pins no view.
type tally struct {
	head proof.Checkpoint
	by   *rules.Witnesses
	sigs []proof.NoteSignature // verified; replaced, never changed
}

func (t *tally) missing() error { return t.by.Quorum.Met(t.head, t.sigs) }

// tallyOf is what stands under the checkpoint of a view with witnesses already.
func tallyOf(w *ledger.View) *tally {
	t := &tally{head: w.Head(), by: w.Witnesses()}
	if all, err := w.Endorsed(); err == nil { // else they are asked for again
		t.sigs = t.by.Quorum.Cosignatures(t.head, all.Checkpoint())
	}
	return t
}

const (
	remembered = 16                    // checkpoints of a vault that the status tells of
	showAgain  = 50 * time.Millisecond // when a vault that is busy gets signatures once more
)

// followed is a vault that is collected for.
type followed struct {
	c      *Collector
	vault  *vault.Vault
	wake   chan struct{} // buffered 1: there may be something to do
	gone   chan struct{} // closed when run has ended
	asking sync.WaitGroup

	mu      sync.Mutex       // guards what follows, tallies and peers; never held over a disk or a line
	by      *rules.Witnesses // whom peers are of
	peers   []*peer
	round   *round        // the newest; nil: there are no witnesses
	recent  []*tally      // oldest first
	best    *round        // the newest that has its quorum
	unshown bool          // best has signatures that the vault has not
	failure error         // why it did not take them
	shown   *ledger.View  // that of best with its signatures, as the vault has them
	wanted  uint64        // the greatest size that somebody has waited for
	changed chan struct{} // closed and made anew when shown or by changes

	standing bool // another node leads the vault; see standBy
}

func (f *followed) tell() {
	close(f.changed)
	f.changed = make(chan struct{})
}

// want returns a view of a size or more that has its quorum, or else when to ask again.
func (f *followed) want(size uint64) (*ledger.View, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.shown != nil && f.shown.Size() >= size {
		return f.shown, nil
	}
	f.wanted = max(f.wanted, size)
	syncx.Signal(f.wake)
	return nil, f.changed
}

// run collects until the collector or the vault is closed.
//
//safeguard:witness
func (f *followed) run() {
	defer close(f.gone)
	ctx, end := context.WithCancel(f.c.ctx)
	f.asking.Go(func() {
		defer end()
		for w, err := f.vault.View(), error(nil); err == nil && ctx.Err() == nil; w, err = f.vault.Await(ctx, w.Size()) {
			syncx.Signal(f.wake)
		}
	})
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		pause := f.step(ctx)
		if err := f.show(); errors.Is(err, base.ErrBusy) {
			pause = min(pause, showAgain)
		} else if err != nil {
			pause = min(pause, f.c.opts.Every)
		}
		timer.Reset(pause)
		select {
		case <-f.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
	f.asking.Wait()
	if errors.Is(f.show(), base.ErrBusy) && f.vault.Publish() == nil { // which waits for who publishes
		_ = f.show() // or the next start asks for them again
	}
}

// step begins the round and the requests that are due, and says how long nothing else is.
func (f *followed) step(ctx context.Context) time.Duration {
	w, now, leads := f.vault.View(), time.Now(), f.c.Contacts(f.vault)
	if w.Witnesses() != f.by { // which only this goroutine writes
		f.turnTo(w, now)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.round == nil {
		return f.c.opts.Refresh
	}
	if !leads {
		f.standBy()
		return f.c.opts.Every // a node that is elected and has a waiting client is woken sooner
	}
	if f.standing {
		f.standing, f.round = false, &round{w, time.Time{}, f.round.tally} // overdue, so that a round begins now
	}
	if !now.Before(f.nextRound(w)) {
		t := f.round.tally
		if t.head != w.Head() {
			t = &tally{head: w.Head(), by: f.by}
		}
		f.begin(&round{w, now, t})
	}
	pause := f.nextRound(w).Sub(now)
	for _, p := range f.peers {
		switch {
		case p.cancel != nil || p.signed.Equal(f.round.began) && p.size == f.round.head.Size:
		case p.ahead > f.round.head.Size: // it takes nothing smaller, so it waits for the next round
		case now.Before(p.notBefore):
			pause = min(pause, p.notBefore.Sub(now))
		default:
			f.ask(ctx, p, f.round)
		}
	}
	return pause
}

// turnTo leaves the old witnesses for those of a view. A mirror that is none any more gets no
// further record.
func (f *followed) turnTo(w *ledger.View, now time.Time) {
	var first *tally
	if w.Witnesses().Any() {
		first = tallyOf(w)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, p := range f.peers {
		if p.cancel != nil {
			p.cancel()
		}
	}
	f.by, f.peers, f.round, f.best, f.shown, f.unshown = w.Witnesses(), nil, nil, nil, nil, false
	f.tell()
	if first != nil {
		f.peers = peersOf(f.by, f.c.http)
		f.begin(&round{w, now, first})
		f.count(f.round, nil)
	}
}

// nextRound is when the next round is due, while w is the newest view.
func (f *followed) nextRound(w *ledger.View) time.Time {
	r, o := f.round, &f.c.opts
	switch {
	case w.Size() == r.head.Size:
		return r.began.Add(o.Refresh)
	case f.best == nil || f.best.tally != r.tally:
		if f.overtaken() {
			return r.began
		}
		return r.began.Add(o.Timeout)
	case f.wanted > r.head.Size:
		return r.began
	}
	return r.began.Add(o.Every)
}

// overtaken reports whether a peer needs a newer checkpoint than that of the round, and no other peer
// is still being asked.
func (f *followed) overtaken() bool {
	return slices.ContainsFunc(f.peers, func(p *peer) bool { return p.ahead > f.round.head.Size }) &&
		!slices.ContainsFunc(f.peers, func(p *peer) bool { return p.cancel != nil })
}

func (f *followed) begin(r *round) {
	if f.round = r; !slices.Contains(f.recent, r.tally) {
		f.recent = append(f.recent[max(0, len(f.recent)+1-remembered):], r.tally)
	}
}

// ask brings a round to a peer, and counts its answer when that comes.
func (f *followed) ask(ctx context.Context, p *peer, r *round) {
	ctx, cancel := context.WithCancel(ctx)
	p.cancel = cancel
	f.asking.Go(func() {
		defer syncx.Signal(f.wake)
		defer cancel()
		sigs, err := p.submit(ctx, r.view, f.c.opts.Timeout)
		err = f.catchUp(ctx, err)
		f.mu.Lock()
		defer f.mu.Unlock()
		if p.cancel = nil; ctx.Err() != nil {
			return
		}
		// A size that the vault has reached since the round began contradicts nothing. If the peer has
		// another root there, the next round's consistency proof fails.
		if ahead, ok := errors.AsType[*tlog.AheadError](err); ok && ahead.Size <= f.vault.View().Size() {
			p.ahead = ahead.Size
		} else {
			p.answered(r, sigs, err, f.c.opts.Logger.With("vault", f.vault.Name(), "url", p.line.URL))
		}
		if len(sigs) > 0 {
			f.count(r, sigs)
		}
	})
}

// count adds signatures to a round.
func (f *followed) count(r *round, sigs []proof.NoteSignature) {
	r.sigs = proof.JoinSignatures(r.sigs, sigs)
	if len(r.sigs) > 0 && r.missing() == nil && (f.best == nil || f.best.head.Size <= r.head.Size) {
		f.best, f.unshown = r, true
	}
}

// show gives new signatures of a quorum to the vault, and then to those who wait. After an error
// the next call does so again.
func (f *followed) show() error {
	f.mu.Lock()
	if !f.unshown {
		f.mu.Unlock()
		return nil
	}
	w, sigs := f.best.view, f.best.sigs
	f.unshown = false
	f.mu.Unlock()
	var filed error
	if f.c.opts.Cluster == nil { // a cluster publishes them together with those of its nodes
		filed = f.vault.Endorse(w.Head(), sigs) // a receipt is good also if the file lacks them
	}
	all, err := w.Endorsed(sigs...)
	f.mu.Lock()
	defer f.mu.Unlock()
	if err == nil {
		f.shown = all
		f.tell()
	}
	f.failure = errors.Join(filed, err)
	f.unshown = f.unshown || f.failure != nil
	return f.failure
}
