package vault

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/pace"
	"graven/internal/util/cache"
	"graven/internal/util/fence"
)

// committer gives transactions their order and makes them durable. Its loop is the only goroutine that moves the
// ledger's tip, and it runs one persist at a time beside itself.
type committer struct {
	component
	wal base.Persist // fixed: nil if read-only

	queue    chan *Request
	chores   chan *chore
	unsigned chan struct{} // buffered 1: the group that is durable waits for its signature
	stopped  chan struct{} // closed when the commit loop has ended
	persists chan func()   // loop: to a goroutine whose stack has grown already; nil without a loop

	room       []byte                   // loop: memory for the lines of the next group
	pending    map[artifactKey]struct{} // loop: on their way into blocks
	held       *Request                 // loop: it is claimed, and waits until it can begin a group
	syncing    *group                   // loop: it was handed to persist, so the blocks may lack its artifacts
	pace       pace.Rounds              // loop
	clock      clock
	frames     cache.Buffer // persist: memory for the artifacts of a group
	markedOpen bool         // persist: meta/host/clean says open

	newKeys atomic.Bool // the last large transaction had only new keys; see finishAhead

	filing sync.Mutex // held by whoever writes to the log files

	persisting sync.Mutex    // held by whoever appends to wal or wipes it; it is taken before the publisher's settling
	wiped      atomic.Uint64 // wal holds no value that a record up to this one disposes of
}

// Commit makes a transaction durable and returns its receipt. It encodes and
// hashes in the caller's goroutine, waits for the group that takes the
// transaction in, and returns when that group is synced and signed.
//
// A replica that does not lead hands the transaction to the one that does, and returns when it
// is here too. With an idempotency id that also mends a change of leaders in the middle.
//
// If ctx ends while the transaction waits, nothing of it was or will be
// written and the error is ctx's ([base.ErrBusy] if it could not even be queued). If
// ctx ends later, the transaction goes on and the error is [base.ErrUnknown]; with
// an idempotency id, committing it again gives the answer, also where the policy
// would not allow it any more.
func (v *Vault) Commit(ctx context.Context, tx *Tx) (*Receipt, error) {
	if err := v.Writable(); err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := v.checkEvents(tx); err != nil {
		return nil, err
	}
	defer v.borrow(tx.headroomClaim())()
	if tx = tx.explained(); tx != nil && (tx.DataSubject != "" || tx.encrypts || v.View().Policy().Retains()) {
		return v.replica.guarded(ctx, tx, v.commitEncrypted)
	}
	return v.replica.guarded(ctx, tx, func(ctx context.Context, tx *Tx) (*Receipt, error) { return v.commit(ctx, tx, unfiled(tx)) })
}

// CommitAsync is Commit, but returns a function that waits for the outcome. It needs no goroutine,
// unless the vault is replicated or the transaction may need encryption.
func (v *Vault) CommitAsync(ctx context.Context, tx *Tx) (wait func() (*Receipt, error)) {
	if tx = tx.explained(); tx == nil || tx.DataSubject != "" || tx.encrypts || v.replica.shared != nil || v.View().Policy().Retains() {
		done := make(chan requestDone, 1)
		go func() { receipt, err := v.Commit(ctx, tx); done <- requestDone{receipt, err} }()
		return func() (*Receipt, error) { d := <-done; return d.Receipt, d.Err }
	}
	var r *Request
	err := cmp.Or(v.Writable(), ctx.Err())
	if err == nil {
		err = v.checkEvents(tx)
	}
	if err == nil {
		r, err = v.prepare(tx, unfiled(tx))
	}
	if err == nil {
		err = v.committer.enqueueTransaction(ctx, r, tx.Queued)
	}
	if err != nil {
		return func() (*Receipt, error) { return nil, err }
	}
	return func() (*Receipt, error) { return v.committer.await(ctx, r) }
}

// prepare does the part of a commit that needs no order.
func (v *Vault) prepare(tx *Tx, inherited inheritance) (*Request, error) {
	r, err := v.Encode(tx)
	if err == nil {
		r.inherited = inherited
		err = v.replica.admitRequest(r)
	}
	if err != nil {
		return nil, err
	}
	if err = v.Heal(r); err != nil && v.ended.Load() { // it read files that were closed under it
		err = fmt.Errorf("vault %q: %w", v.ledger.Name, base.ErrClosed)
	}
	return r, err
}

// commit is Commit for a transaction whose values are as they will be stored.
func (v *Vault) commit(ctx context.Context, tx *Tx, inherited inheritance) (*Receipt, error) {
	r, err := v.prepare(tx, inherited)
	if err != nil {
		return nil, err
	}
	if v.replica.shared != nil {
		r.fence = fence.Token(ctx)
	}
	unanswered := false
	if v.replica.leads() {
		receipt, err := v.committer.transact(ctx, r, tx.Queued)
		if v.replica.shared == nil || !errors.Is(err, base.ErrNotLeader) && (r.id == "" || !errors.Is(err, base.ErrUnknown) || ctx.Err() != nil) {
			return receipt, err
		}
		unanswered = errors.Is(err, base.ErrUnknown)
	}
	return v.replica.forward(ctx, r, unanswered)
}

func (c *committer) enqueueTransaction(ctx context.Context, r *Request, queued func()) error {
	if err := r.TakeContents(); err != nil {
		return err
	}
	c.vault.View().PrefetchForCaller(r.Ops)
	c.finishAhead(r)
	err := c.enqueue(ctx, r)
	if err == nil && queued != nil {
		queued()
	}
	return err
}

// submit queues a request and waits for its answer.
func (c *committer) submit(ctx context.Context, r *Request) (*Receipt, error) {
	if err := c.enqueue(ctx, r); err != nil {
		return nil, err
	}
	return c.await(ctx, r)
}

func (c *committer) enqueue(ctx context.Context, r *Request) error {
	select {
	case c.queue <- r: // the usual case, which is much cheaper on its own
		return nil
	default:
	}
	select {
	case c.queue <- r:
		return nil
	case <-c.stopped:
		r.Contents.release(false)
		return fmt.Errorf("vault %q: %w", c.ledger.Name, base.ErrClosed)
	case <-ctx.Done():
		r.Contents.release(false)
		return fmt.Errorf("%w: %d transactions are already waiting: %w", base.ErrBusy, cap(c.queue), ctx.Err())
	}
}

// await waits for the answer to a queued request.
func (c *committer) await(ctx context.Context, r *Request) (*Receipt, error) {
	if len(r.Done) > 0 {
		d := <-r.Done
		return d.Receipt, d.Err
	}
	select {
	case d := <-r.Done:
		return d.Receipt, d.Err
	case <-c.stopped:
		if r.claim() { // it still stood in the queue
			r.Contents.release(false)
			return nil, fmt.Errorf("vault %q: %w", c.ledger.Name, base.ErrClosed)
		}
	case <-ctx.Done():
		if r.claim() {
			r.Contents.release(false)
			return nil, ctx.Err() // the committer will pass over it
		}
	}
	select {
	case d := <-r.Done:
		return d.Receipt, d.Err
	default:
	}
	if ctx.Err() == nil {
		return nil, fmt.Errorf("vault %q: %w", c.ledger.Name, base.ErrClosed)
	}
	return nil, fmt.Errorf("%w: %w", base.ErrUnknown, ctx.Err())
}

// claim reports whether the caller of it is the first: the committer claims a
// request when it gives it a place, a caller that gives up claims it so that
// the committer never will.
func (r *Request) claim() bool { return r.claimed.CompareAndSwap(false, true) }

func (r *Request) answer(receipt *Receipt, err error) {
	// Of a poisoned vault nobody knows whether the group was durable: its values
	// stay, and the next open sweeps away what no record names.
	r.Contents.release(err == nil || errors.Is(err, base.ErrPoisoned) || errors.Is(err, base.ErrUnknown))
	if r.unpin != nil {
		r.unpin()
		r.unpin = nil
	}
	r.Done <- requestDone{receipt, err}
}

// commitLoop is the committer: the only goroutine that touches the tip. It
// fills a group while the group before it syncs; a lone transaction goes at
// once; nothing waits for a timer, but for those whom a cluster gathers.
func (com *committer) commitLoop() {
	defer close(com.stopped)
	com.persists = make(chan func())
	defer close(com.persists)
	go func(persists <-chan func()) {
		for persist := range persists {
			persist()
		}
	}(com.persists)
	var filling *group // being filled; nil if nothing waits
	var syncing *group // handed to persist; nil if none
	result := make(chan error, 1)
	stop := com.vault.stop
	for {
		if filling != nil && syncing == nil {
			com.complete(filling)
			syncing, filling = filling, nil
			if !com.Dispatch(syncing, result) {
				syncing = nil
			}
			if com.pace.Begin(com.ledger.Host.Now()); len(com.queue) > 0 {
				runtime.Gosched() // the write starts before the next group takes this processor
			}
			continue
		}
		if r := com.held; r != nil && filling == nil && syncing == nil {
			com.held, filling = nil, com.NewGroup()
			com.place(filling, r)
			continue
		}
		if stop == nil && filling == nil && syncing == nil {
			return
		}
		queue, chores, grounded := com.queue, com.chores, com.vault.compactor.grounded
		if stop == nil || com.held != nil || filling != nil && com.closed(filling) {
			queue = nil
		}
		if filling != nil || syncing != nil {
			chores, grounded = nil, nil
		}
		select {
		case <-grounded:
			com.vault.compactor.restOnGround()
		case c := <-chores:
			c.done <- c.do()
		case r := <-queue:
			if filling == nil {
				filling = com.NewGroup()
			}
			if com.Take(filling, r); syncing != nil && len(result) == 0 {
				com.drain(filling, com.pace.Share())
				com.hashAhead(filling)
			}
		case <-com.unsigned: // again and again, as long as nobody signs
			if filling != nil {
				com.revert(filling)
				filling.refuse(fmt.Errorf("vault %q: %w", com.ledger.Name, base.ErrNoSigner))
				filling = nil
			}
		case err := <-result:
			select {
			case <-com.unsigned: // it was signed meanwhile
			default:
			}
			com.pace.End(com.ledger.Host.Now(), syncing.callers()+filling.callers())
			com.Persisted(syncing, filling, err)
			if err != nil {
				filling = nil
			}
			syncing = nil
		case <-stop:
			stop = nil // finish what was taken, take nothing more
		}
	}
}

// closed reports whether a group has reached a cap.
func (c *committer) closed(g *group) bool {
	return g.broken != nil || c.held != nil || g.ops >= c.ledger.Options.BatchOps || g.bytes >= c.ledger.Options.BatchBytes
}

// drain takes what waits, up to the caps, and until the group has so many requests.
func (c *committer) drain(g *group, most int) {
	if len(c.queue) == 0 {
		return
	}
	began, had := c.ledger.Host.Now(), len(g.waiting)
	for !c.closed(g) && len(g.waiting) < most && len(c.queue) > 0 { // nobody else receives
		c.Take(g, <-c.queue)
	}
	c.pace.Added(len(g.waiting)-had, c.ledger.Host.Now().Sub(began))
}

// complete takes the last requests of a group that is about to be dispatched.
func (c *committer) complete(g *group) {
	share := c.pace.Share()
	if c.vault.replica.shared != nil {
		share = pace.All
	}
	if len(g.waiting) < share {
		runtime.Gosched() // whoever was answered just now may have more, and come along
		c.drain(g, share)
	}
	if c.vault.replica.shared == nil && !c.slowSigner() || c.closed(g) {
		return
	}
	c.pace.Gather(len(g.waiting), c.ledger.Host.Now, func(wait time.Duration) (int, bool) {
		select {
		case r := <-c.queue:
			c.Take(g, r)
			c.drain(g, pace.All)
		case <-c.ledger.Host.After(wait):
		case <-c.vault.stop:
			return len(g.waiting), false
		}
		return len(g.waiting), !c.closed(g)
	})
}

// hashAhead hashes the state of a group that waits for the disk, so that seal has little left to do. A large group
// takes longer to hash than the disk needs, and would hash its upper nodes twice.
func (c *committer) hashAhead(g *group) {
	if len(g.waiting)-g.hashed > c.pace.HashAhead() && g.ops < ledger.BulkChunk && g.broken == nil {
		g.edit.Root()
		g.hashed = len(g.waiting)
	}
}

// Take gives one request its place in the group, or its error.
func (c *committer) Take(g *group, r *Request) {
	if !r.claim() {
		return // its caller gave up before it had a place
	}
	c.place(g, r)
}

// place is Take for a request that the committer has claimed.
func (c *committer) place(g *group, r *Request) {
	if !c.vault.replica.leads() {
		r.answer(nil, fmt.Errorf("vault %q: %w", c.ledger.Name, base.ErrNotLeader))
		return
	}
	if err := c.sequenceIfItFits(g, r); errors.Is(err, errNotFirst) {
		c.held = r
	} else if err != nil {
		// What it was judged against may not be durable yet: it hears of it
		// with the group, or that the group itself was refused.
		g.waiting = append(g.waiting, waiter{r: r, err: err})
	}
}

// Dispatch seals a group and starts to persist it. It reports false if there
// was nothing to persist.
func (c *committer) Dispatch(g *group, result chan<- error) bool {
	c.atBorder(g)
	if g.records == 0 && g.broken == nil && !c.mustRecord(g) { // only refusals, and retries of what is durable by now
		if c.vault.replica.shared != nil {
			go func() { result <- c.vault.replica.confirm(g) }()
			return true
		}
		c.reply(g, c.vault.View())
		return false
	}
	err := g.broken
	if err == nil {
		err = c.takeSeals(g)
	}
	if err == nil {
		err = c.seal(g)
	}
	if err != nil {
		// The state cannot be read, or our own records do not encode: nothing was
		// written, nothing is lost.
		c.revert(g)
		g.refuse(err)
		return false
	}
	c.syncing = g
	if persist := func() { result <- c.persist(g) }; c.persists != nil {
		c.persists <- persist
	} else {
		go persist()
	}
	return true
}

// Persisted handles the end of a persist: on success the group is durable and
// answered already; if it was refused before its first byte, it and what was
// built on it are taken back.
func (c *committer) Persisted(g, next *group, err error) {
	c.syncing = nil
	if err == nil {
		c.forgetPending(g)
		if cap(g.lines) <= 128<<10 { // an idle vault keeps it too
			c.room = g.lines[:0]
		}
		return
	}
	if next != nil {
		c.revert(next)
		if errors.Is(err, base.ErrUnknown) {
			next.refuse(fmt.Errorf("vault %q: %w", c.ledger.Name, base.ErrNotLeader)) // this one never left
		} else {
			next.refuse(err)
		}
	}
	c.revert(g)
	g.refuse(err)
}

// revert takes a group back out of the tip, the index and the idempotency ids.
// Groups are reverted newest first.
func (c *committer) revert(g *group) {
	for _, key := range g.touched {
		c.ledger.Index.Cut(key, g.before.Next)
	}
	c.ledger.Recent.Cut(g.before.Next, g.txs)
	c.forgetPending(g)
	c.giveBackSeals(g)
	c.ledger.Tip = g.before
}

// forgetPending ends the time in which a group's artifacts are known only to
// the committer: they are in the blocks now, or were taken back.
func (c *committer) forgetPending(g *group) {
	large := len(c.pending) >= ledger.BulkChunk
	for class, arts := range g.artifacts {
		for _, a := range arts {
			delete(c.pending, artifactKey{class, a.ID})
		}
	}
	for _, b := range g.admits {
		delete(c.pending, artifactKey{"", b.ID})
	}
	if large && len(c.pending) == 0 { // a map does not shrink
		c.pending = map[artifactKey]struct{}{}
	}
}

// callers returns how many wait for a group, which may be nil.
func (g *group) callers() int {
	if g == nil {
		return 0
	}
	return len(g.waiting)
}

func (g *group) refuse(err error) {
	for _, w := range g.waiting {
		w.r.answer(nil, err)
	}
}

// Writable says why the vault cannot be written, or nil.
func (v *Vault) Writable() error {
	if v.removed.Load() && v.ended.Load() {
		return fmt.Errorf("vault %q: %w", v.ledger.Name, base.ErrRemoved)
	}
	if v.ended.Load() {
		return fmt.Errorf("vault %q: %w", v.ledger.Name, base.ErrClosed)
	}
	if v.ledger.ReadOnly.Text != "" {
		return fmt.Errorf("vault %q: %w: %w", v.ledger.Name, base.ErrReadOnly, v.ledger.ReadOnly)
	}
	if err := v.poison.Load(); err != nil {
		return *err
	}
	return nil
}

// poisoned makes the vault refuse every later write: after a failed write or
// sync nobody knows what the disk holds, and trying again would hide it.
func (v *Vault) poisoned(doing string, err error) error {
	wrapped := fmt.Errorf("vault %q: %w: %s: %w; open the store again to recover to the last durable commit", v.ledger.Name, base.ErrPoisoned, doing, err)
	if v.poison.CompareAndSwap(nil, &wrapped) {
		v.ledger.Options.Logger.Error("a write failed; the vault accepts no more writes until it is reopened", "vault", v.ledger.Name, "doing", doing, "err", err)
		v.replica.tellDamage(wrapped)
	}
	return *v.poison.Load()
}
