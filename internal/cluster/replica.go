package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// replica is this node's replica of a vault, and the part of the cluster's log that the vault
// sees (base.Shared).
type replica struct {
	shard  *shard
	name   string
	id     record.VaultID
	vault  atomic.Pointer[vault.Vault] // nil while it is not served; stored by the shard's goroutine
	open   atomic.Pointer[vault.Vault] // the same, or what there is of it; nil: nothing that can be read
	broken error                       // why it is not served; owned by the shard's goroutine
	// closed is the last entry that may have been proposed by this vault before it was closed and
	// opened again, or made again: it does not have them yet. Owned by the shard's goroutine.
	closed uint64
	held   atomic.Bool // too few nodes have all of it, so nobody may write

	moves   uint64      // how often the vault had moved when it came to this shard
	shadow  bool        // fixed: the vault has moved on, and the log has not come to that; see receive
	least   uint64      // fixed: records that it had when it came here
	coming  bool        // it is read from the one node that has it, see takeIn; owned by the shard's goroutine
	skipped uint64      // the first entry for it that was passed over while it was coming, or 0; the same owner
	leaving bool        // it goes to another shard, so nobody may write; owned by the shard's goroutine
	gone    atomic.Bool // it has left the shard
	genesis record.ID   // leaf hash of its first record, which a copy must have; zero: not known; owned by the shard's goroutine

	synced uint64      // records that were synced when the vault was opened
	found  []wal.Group // groups that Read returns
	frame  []byte      // appended and not proposed yet; owned by the vault's committer
	packed uint64      // the term that frame names; the same owner
	group  pendingGroup
	ahead  *groups.Members // those there were when the first value went ahead of the group; nil: none has; the same owner

	doomed atomic.Pointer[error] // it was found damaged, like this, and will be made again; nil: it was not
	term   atomic.Uint64         // in which the shard lets it lead
	newest atomic.Uint64         // first record of the newest group that was decided; 0: none since the vault was opened

	arriving arrivals

	tenure atomic.Pointer[tenure] // the latest; stored by the shard's goroutine

	renewing   atomic.Bool   // it is being reopened or rebuilt
	retryAfter time.Duration // the pause after the last rebuild that failed; owned by the shard's goroutine

	fresh atomic.Pointer[time.Time] // the vault shows what was acknowledged until then; nil: nobody has asked yet

	clockBacked atomic.Pointer[time.Time] // what this node's clock showed when it last passed CompareClock

	mu      sync.Mutex
	pending []pendingGroup // guarded by mu: in the vault, not settled there; heights ascend
	bytes   int64          // guarded by mu: of pending
}

// pendingGroup is one that needs its entry in the log, which is the one at index or behind it.
type pendingGroup struct {
	height, first, index uint64
	bytes                int64
	decided              bool // it came by the log: a committer that gives up its own does not take it back
}

// Filed implements [base.Shared].
func (r *replica) Filed(traced func(*wal.Group) (bool, error)) error {
	r.found = nil
	n := 0
	err := r.shard.entries(func(e groups.Entry) error {
		if v, ok := wal.PackedFor(e.Data); !ok || v != r.id {
			return nil
		}
		_, term, g, err := wal.Unpack(e.Data)
		if err != nil || term != e.Term || g.First+uint64(g.Records) <= r.synced {
			return err
		}
		r.found = append(r.found, g)
		there, err := traced(&g)
		if there {
			n = len(r.found)
		}
		return err
	})
	r.found = r.found[:n]
	return err
}

// Read implements [base.Shared].
func (r *replica) Read(fn func(wal.Group) error) (wal.Report, error) {
	report := wal.Report{Files: 1, Groups: len(r.found)}
	for i, g := range r.found {
		if i == 0 {
			report.First = g.Height
		}
		report.Last = g.Height
		if fn == nil {
			continue
		}
		if err := fn(g); err != nil {
			return report, err
		}
	}
	return report, nil
}

// Reset implements [base.Shared].
func (r *replica) Reset() error {
	r.found = nil
	return nil
}

// The log of the groups makes its own room, and is whole when it was opened.

func (*replica) Secure() error     { return nil }
func (*replica) Reserve(int) error { return nil }
func (*replica) Clear() error      { return nil }
func (*replica) Shrink() error     { return nil }
func (*replica) Close() error      { return nil }

// Append implements [base.Shared]: it prepares the entry.
func (r *replica) Append(g *wal.Group) (err error) {
	r.packed = r.term.Load()
	r.frame, err = g.Pack(r.frame[:0], r.id, r.packed)
	r.group = pendingGroup{height: g.Height, first: g.First, bytes: int64(len(r.frame))}
	return err
}

// Sync implements [base.Shared]: it returns when a majority has the group on its disks.
func (r *replica) Sync() error {
	// The log may be cut as soon as the entry is applied as far as the shard knows, which is
	// before the vault has filed the group. So the group holds its place from now on.
	r.group.index = r.shard.applied.Load() + 1
	r.hold(r.group)
	err := r.propose()
	if cap(r.frame) > 1<<20 {
		r.frame = nil
	}
	if err != nil {
		r.release(r.group)
		return err
	}
	r.newest.Store(r.group.first)
	return nil
}

func (r *replica) propose() error {
	n := r.shard.node
	defer func() { r.ahead = nil }()
	for {
		if r.ahead != nil { // values went ahead of it: those who decide now may be others, and lack them
			if now, err := r.shard.members(); err != nil || !slices.Equal(now.Voters, r.ahead.Voters) {
				return base.ErrNotLeader // it is tried again
			}
		}
		// Not in a later term: others may have decided something in between.
		_, err := n.loop.propose(r.shard.id, r.packed, r.frame)
		switch {
		case errors.Is(err, groups.ErrBusy): // the leadership is on its way to another node, or there is too much to do
			if err := n.pause(n.ctx, n.opts.Tick); err != nil {
				return errLost
			}
		case errors.Is(err, base.ErrClosed):
			return errLost // the vault must not take it for a broken disk
		default:
			return hallError(err)
		}
	}
}

// hold keeps the entry of a group in the log until the vault forgets the group.
func (r *replica) hold(g pendingGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.pending); n > 0 && r.pending[n-1].height == g.height {
		r.pending[n-1].decided = r.pending[n-1].decided || g.decided
		return // it is tried again, or was decided after all
	}
	r.pending = append(r.pending, g)
	r.bytes += g.bytes
}

// release takes back the last hold.
func (r *replica) release(g pendingGroup) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if n := len(r.pending); n == 0 || r.pending[n-1].height != g.height || r.pending[n-1].decided {
		return
	}
	r.pending = r.pending[:len(r.pending)-1]
	r.bytes -= g.bytes
}

// apply gives the vault a group that was decided.
func (r *replica) apply(v *vault.Vault, e groups.Entry) error {
	_, term, g, err := wal.Unpack(e.Data)
	if err != nil {
		return err
	}
	if term != e.Term {
		return nil // proposed by a leader that did not know of its end: it counts nowhere
	}
	if g.First >= v.View().Size() { // the vault does not have it yet
		r.hold(pendingGroup{g.Height, g.First, e.Index, int64(len(e.Data)), true})
		r.newest.Store(g.First)
	}
	return v.Apply(&g)
}

// Oldest implements [base.Shared].
func (r *replica) Oldest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 {
		return math.MaxUint64
	}
	return r.pending[0].first
}

// Forget implements [base.Shared].
func (r *replica) Forget(height uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = slices.DeleteFunc(r.pending, func(g pendingGroup) bool {
		if g.height <= height {
			r.bytes -= g.bytes
		}
		return g.height <= height
	})
}

// Pending implements [base.Shared].
func (r *replica) Pending() (int, int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.pending), r.bytes
}

// needs is the first entry of the log that the vault still needs, and how many of its records are
// settled; of both the greatest number, if nothing is pending.
func (r *replica) needs() (index, settled uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.pending) == 0 {
		return math.MaxUint64, math.MaxUint64
	}
	return r.pending[0].index, r.pending[0].first
}

// Confirm implements [base.Shared].
func (r *replica) Confirm() error {
	n, term := r.shard.node, r.term.Load()
	read, err := n.loop.readIndex(r.shard.id)
	leads := false
	if err == nil && !read.Lost {
		err = n.loop.ask(func(h *groups.Host) error {
			s := h.Status(r.shard.id)
			leads = s.Leading && s.Term == term
			return nil
		})
	}
	if err != nil || !leads {
		return fmt.Errorf("vault %q: %w", r.name, base.ErrNotLeader)
	}
	return nil
}

// Spread implements [base.Shared].
func (r *replica) Spread(b record.Block, open func() (fsx.File, error)) error {
	if r.ahead == nil {
		now, err := r.shard.members()
		if err != nil {
			return err
		}
		r.ahead = &now
	}
	err := r.shard.spread(r, b, open)
	if err != nil {
		r.ahead = nil
	}
	if errors.Is(err, base.ErrFull) { // as ErrBusy it would be sent again and again
		return fmt.Errorf("%w on too many nodes; nothing was written; free some space and try again", base.ErrFull)
	}
	return err
}

// Fetch implements [base.Shared]. Some peer has the block, or its group would not have been
// proposed, so it is asked for until it comes.
func (r *replica) Fetch(b record.Block) (fsx.File, error) {
	n := r.shard.node
	if v := r.vault.Load(); v != nil && r.arriving.await(n, b.ID) {
		if f, err := v.OpenBlock(b); err == nil { // otherwise the transfer has failed
			return f, nil
		}
	}
	for {
		f, err := r.shard.fetchBlock(n.ctx, r, b)
		if err == nil {
			return f, nil
		}
		if r.removedMeanwhile() {
			return nil, base.ErrRemoved
		}
		n.opts.Logger.Warn("no peer has a required chunk block; will retry", "vault", r.name, "block", b.ID, "err", err)
		if err := n.pause(n.ctx, time.Second); err != nil {
			return nil, fmt.Errorf("chunk block %v: %w", b.ID, err)
		}
	}
}

// Heal implements [base.Shared].
func (r *replica) Heal(id record.ID) ([]byte, error) {
	peers, err := r.shard.peers()
	for _, p := range peers {
		got, askErr := (&elder{node: r.shard.node, peer: p, vault: r.id}).Artifacts(r.shard.node.ctx, []record.ID{id})
		if askErr == nil && len(got) == 1 {
			r.shard.node.opts.Logger.Warn("a damaged artifact was repaired from a peer", "vault", r.name, "artifact", id, "peer", p)
			return got[0], nil
		}
		if errors.Is(askErr, base.ErrDamaged) {
			askErr = fmt.Errorf("node %d: %v", p, askErr) //nolint:errorlint // the ledger would not report its own damage then
		}
		err = errors.Join(err, askErr)
	}
	return nil, fmt.Errorf("no peer has an intact copy of artifact %v: %w", id, err)
}

// Damaged implements [base.Shared]: the replica is made again, when its shard comes to it.
func (r *replica) Damaged(what error) {
	if what = r.due(what); what == nil || !r.doomed.CompareAndSwap(nil, &what) {
		return
	}
	v := r.vault.Load()
	r.shard.queue.put(item{do: func() {
		if now := r.vault.Load(); now == nil || v != nil && now != v {
			r.doomed.Store(nil)
			return // it was made again meanwhile
		}
		r.shard.mend(r)
	}})
}

// Forward implements [base.Shared].
func (r *replica) Forward(ctx context.Context, tx []byte, blocks []record.Block, open func(record.Block) (fsx.File, error)) (seq uint64, err error) {
	n := r.shard.node
	left := fmt.Errorf("vault %q has moved to another group: %w; try again", r.name, base.ErrClosed)
	// A node with a fault could not apply the record, and so could not give a receipt for it.
	refusal := n.watchdog.refusal()
	if refusal != nil {
		return 0, refusal
	}
	err = n.atLeader(ctx, r.shard.id, func() (err error) {
		if r.gone.Load() {
			return left
		}
		if refusal = n.watchdog.refusal(); refusal != nil {
			return nil
		}
		v := r.vault.Load()
		if v == nil {
			return errNotHere // it is being made again
		}
		seq, err = v.CommitForwarded(ctx, tx)
		return err
	}, func(peer groups.NodeID) error {
		if r.gone.Load() {
			return left
		}
		if refusal = n.watchdog.refusal(); refusal != nil {
			return nil
		}
		limited, cancel := r.shard.during(ctx, peer)
		defer cancel()
		var term uint64
		if err := n.loop.askWithin(ctx, func(h *groups.Host) error {
			term = h.Status(r.shard.id).Term
			return nil
		}); len(blocks) > 0 && err != nil {
			return err
		}
		for _, b := range blocks {
			// The leader spreads it under his own term. Until then it may take one more election.
			err := r.bring(limited, peer, b, term+1, func() (fsx.File, error) { return open(b) })
			switch {
			case errors.Is(err, base.ErrFull) && n.watchdog.stepsAside(ctx, peer):
				return fmt.Errorf("node %d: %w: its disk is full", peer, base.ErrNotLeader)
			case errors.As(err, new(*url.Error)) && ctx.Err() == nil: // a block alone writes nothing
				return repeatable(err)
			case err != nil:
				return err
			}
		}
		e := elder{peer: peer, vault: r.id}
		body, _, err := n.request(limited, peer, http.MethodPost, e.path("commit"), nil, bytes.NewReader(tx))
		var said *peerError
		var conflict *base.ConflictError
		switch {
		case err == nil:
			defer body.Close()
			seq, err = readForwardAnswer(ctx, body)
		case errors.As(err, &said), errors.As(err, &conflict):
			return err
		case errors.Is(err, mesh.ErrUnsent):
			return fmt.Errorf("%w: %w", base.ErrBusy, err)
		}
		if err != nil { // it may have come, and the answer got lost
			_ = n.pause(ctx, n.opts.Tick) // who has an id asks again at once
			return fmt.Errorf("%w: %w", base.ErrUnknown, err)
		}
		return nil
	})
	if refusal != nil {
		return 0, refusal
	}
	if breaches(err) { // the caller encrypts or plans again, and must see what the leader saw
		_ = n.upToDate(ctx, r.shard.id, r.shard.await) // otherwise it is refused again
	}
	return seq, err
}

// pause waits, unless ctx or the node ends.
func (n *Node) pause(ctx context.Context, d time.Duration) error {
	select {
	case <-n.host.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-n.ctx.Done():
		return errClosed
	}
}

func (s *shard) members() (m groups.Members, err error) {
	err = s.node.loop.ask(func(h *groups.Host) error {
		m = h.Status(s.id).Members
		return nil
	})
	return m, err
}
