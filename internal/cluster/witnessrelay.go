package cluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
)

// relay lets all clients of a node that wait for one vault's witnesses share one request to the leader.
type relay struct {
	mu        sync.Mutex    // guards what follows
	vault     *vault.Vault  // the replica that witnessed is a view of
	witnessed *ledger.View  // the newest with a quorum
	wanted    uint64        // the greatest size that a client has waited for
	asking    chan struct{} // closed when the request under way ends; nil: there is none
	recalled  *vault.Vault  // the last replica for which recall succeeded; not guarded by mu
	notarized *notarized    // at the leader: the notary's next result; nil: nobody waits for it
}

// notarized is the result of a round of the notary.
type notarized struct {
	over chan struct{} // closed when note is set
	note []byte
}

func (r *relay) nextNotarized() *notarized {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notarized == nil {
		r.notarized = &notarized{over: make(chan struct{})}
	}
	return r.notarized
}

func (r *relay) setNotarized(note []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.notarized != nil {
		r.notarized.note = note
		close(r.notarized.over)
		r.notarized = nil
	}
}

// WitnessStatus implements [cosign.Cluster].
func (c *cosigning) WitnessStatus(ctx context.Context, name string) (st cosign.Status, err error) {
	if c.node.isMirror(name) { // its source contacts the witnesses
		v, err := c.node.Vault(ctx, name)
		if err != nil {
			return st, err
		}
		return cosign.StatusOf(v), nil
	}
	err = c.node.askLeader(ctx, name, func(_ context.Context, r *replica, v *vault.Vault) (err error) {
		st, err = c.leadStatus(r, v)
		return err
	}, func(ctx context.Context, e *elder) error {
		return c.node.getJSON(ctx, e.peer, e.path("witnesses"), nil, &st)
	})
	return st, err
}

// AwaitWitnessed implements [cosign.Cluster]. A node with a fault gives up early, so that the client asks another one.
func (c *cosigning) AwaitWitnessed(ctx context.Context, vault string, size uint64) (w *ledger.View, err error) {
	err = c.node.watchdog.guard(ctx, func(ctx context.Context) error {
		w, err = c.awaitWitnessed(ctx, vault, size)
		return err
	})
	return w, err
}

// AwaitCosigned implements [cosign.Cluster].
func (c *cosigning) AwaitCosigned(ctx context.Context, vault string, size uint64) (w *ledger.View, err error) {
	if c.node.isMirror(vault) { // its checkpoint has the cosignatures that its source collected
		return nil, errMirror(vault)
	}
	err = c.node.watchdog.guard(ctx, func(ctx context.Context) error {
		w, err = c.awaitCosigned(ctx, vault, size)
		return err
	})
	return w, err
}

func (c *cosigning) awaitWitnessed(ctx context.Context, vault string, size uint64) (*ledger.View, error) {
	for {
		v, w, err := c.node.replicaWith(ctx, vault, size)
		if err != nil || !wantsQuorum(w) {
			return w, err
		}
		r := c.of(v.ID())
		r.mu.Lock()
		r.wanted = max(r.wanted, size)
		witnessed, wanted, asking := r.witnessed, r.wanted, r.asking
		if r.vault == v && witnessed.Size() >= size && witnessed.Witnesses() == w.Witnesses() {
			r.mu.Unlock()
			return witnessed, nil
		}
		if asking == nil {
			r.asking = make(chan struct{})
		}
		r.mu.Unlock()
		if asking != nil {
			select {
			case <-asking:
				continue
			case <-ctx.Done():
				return nil, fmt.Errorf("still waiting for the witnesses; see %w: %w", notice.Run("graven witnesses"), ctx.Err())
			}
		}
		v, witnessed, err = c.fetchCosigned(ctx, vault, cosignRequest{size: wanted})
		r.mu.Lock()
		if err == nil {
			r.vault, r.witnessed = v, witnessed
		}
		close(r.asking)
		r.asking = nil
		r.mu.Unlock()
		return witnessed, err
	}
}

func (c *cosigning) awaitCosigned(ctx context.Context, vault string, size uint64) (*ledger.View, error) {
	v, w, err := c.node.replicaWith(ctx, vault, size)
	if err != nil {
		return nil, err
	}
	if e := v.Ledger().Endorsed.Load(); e != nil && e.Head == w.Head() {
		p, signed := c.panel(), 0
		for _, sig := range e.Sigs {
			if _, isNode := p.by(sig); isNode {
				signed++
			}
		}
		if signed >= p.most && (!wantsQuorum(w) || w.Witnesses().Quorum.Met(e.Head, e.Sigs) == nil) {
			return w.Endorsed(e.Sigs...)
		}
	}
	_, w, err = c.fetchCosigned(ctx, vault, cosignRequest{size: size, nodes: true})
	return w, err
}

// replicaWith waits until this node's replica of a vault has a size. It outlasts the replacement of the replica.
func (n *Node) replicaWith(ctx context.Context, vault string, size uint64) (*vault.Vault, *ledger.View, error) {
	for {
		v, err := n.Vault(ctx, vault)
		if err == nil {
			var w *ledger.View
			if w, err = v.Await(ctx, max(size, 1)-1); err == nil {
				return v, w, nil
			}
		} else if !tryAgain(err) {
			return nil, nil, err
		}
		if ended := n.pause(ctx, n.opts.Tick); ended != nil {
			return nil, nil, fmt.Errorf("this node's replica does not have %d records yet: %w", size, ended)
		}
	}
}

// fetchCosigned gets a cosigned checkpoint from the leader, and returns this node's view of it. With q.nodes that view
// has the state at the checkpoint; otherwise it may only serve proofs of records.
func (c *cosigning) fetchCosigned(ctx context.Context, vault string, q cosignRequest) (*vault.Vault, *ledger.View, error) {
	for {
		v, _, err := c.node.replicaWith(ctx, vault, q.size)
		if err != nil {
			return nil, nil, err
		}
		w, err := c.fetchOnce(ctx, v, q)
		if w != nil || err != nil {
			return v, w, err
		}
		q.size = max(q.size, v.View().Size())
		if err := c.node.pause(ctx, c.node.opts.Tick/10); err != nil {
			return nil, nil, fmt.Errorf("the leader has no checkpoint with a quorum of witnesses yet: %w", err)
		}
	}
}

// fetchOnce is one attempt of fetchCosigned. If it returns neither a view nor an error, a newer checkpoint is needed.
func (c *cosigning) fetchOnce(ctx context.Context, v *vault.Vault, q cosignRequest) (*ledger.View, error) {
	first := v.View()
	views := func() map[uint64]*ledger.View { return map[uint64]*ledger.View{first.Size(): first} }
	if q.nodes {
		q.size, views = first.Size(), watchViews(ctx, v, first)
		defer views()
	}
	note, err := c.askCosigned(ctx, v.Name(), q)
	if err != nil {
		return nil, err
	}
	head, err := headOf(note)
	if err != nil {
		return nil, fmt.Errorf("the leader's checkpoint: %w", err)
	}
	if head.Size < q.size {
		return nil, nil
	}
	current, now, err := c.node.replicaWith(ctx, v.Name(), head.Size)
	if err != nil || current != v {
		return nil, err
	}
	sigs, quorum := witnessSignatures(now, head, note)
	if !quorum {
		return nil, nil // the witnesses have changed
	}
	w := views()[head.Size]
	switch {
	case now.Size() == head.Size:
		w = now
	case w != nil:
	case q.nodes || head.Size <= now.Authority().Seq: // the key in force did not sign at that size
		return nil, nil
	default:
		if w, err = signedAt(now, head.Size); err != nil {
			return nil, err
		}
	}
	if w.Head() != head {
		return nil, fmt.Errorf("vault %q: %w: at size %d this replica has root %v, but the leader sent %v", v.Name(), base.ErrDiverged, head.Size, w.Head().Root, head.Root)
	}
	if q.nodes {
		sigs = proof.JoinSignatures(c.nodeSignatures(head, note), sigs)
	}
	return w.Endorsed(sigs...)
}

// askCosigned sends a request to whichever node leads the vault.
func (c *cosigning) askCosigned(ctx context.Context, name string, q cosignRequest) (note []byte, err error) {
	limited := func(ctx context.Context) cosignRequest {
		q.within = 20 * c.node.opts.Tick
		if end, ok := ctx.Deadline(); ok { // leave time for an answer that names the missing witnesses
			q.within = min(q.within, max(time.Until(end)*3/4, c.node.opts.Tick/2))
		}
		return q
	}
	err = c.node.askLeader(ctx, name, func(ctx context.Context, r *replica, v *vault.Vault) (err error) {
		note, err = c.leadCosigning(ctx, r, v, limited(ctx))
		return err
	}, func(ctx context.Context, e *elder) error {
		var text string
		err := c.node.getJSON(ctx, e.peer, e.path("cosignatures"), limited(ctx).query(), &text)
		note = []byte(text)
		return err
	})
	return note, err
}

// nodeSignatures returns the valid cosignatures of this region's nodes in a note.
func (c *cosigning) nodeSignatures(head proof.Checkpoint, note []byte) (sigs []proof.NoteSignature) {
	p := c.panel()
	parsed, _ := proof.ParseNote(note) // a malformed note has no signatures
	for _, sig := range parsed.Sigs {
		if s, isNode := p.by(sig); isNode && s.key.CheckCosignature(head, sig) == nil {
			sigs = proof.JoinSignatures(sigs, []proof.NoteSignature{sig})
		}
	}
	return sigs
}

// signedAt returns a view for proofs of records under an earlier checkpoint.
func signedAt(w *ledger.View, size uint64) (*ledger.View, error) {
	line, err := w.Record(size - 1)
	if err != nil {
		return nil, err
	}
	f, err := record.ParseFrame(line)
	if err != nil || f.Kind != record.KindCommit {
		return nil, fmt.Errorf("%w: the leader sent a checkpoint of size %d, where this replica has no commit", base.ErrDiverged, size)
	}
	then, err := w.SignedAt(f, line)
	return then, err
}

// maxWatched bounds the views that one waiting client keeps in memory.
const maxWatched = 4096

// watchViews keeps the views that a vault publishes from first on, because the state of a commit cannot be had later.
// It may miss one that is replaced at once. stop ends that, and returns the views by size; it may be called again.
func watchViews(ctx context.Context, v *vault.Vault, first *ledger.View) (stop func() map[uint64]*ledger.View) {
	ctx, cancel := context.WithCancel(ctx)
	views := map[uint64]*ledger.View{}
	var watching sync.WaitGroup
	watching.Go(func() {
		for w, err := first, error(nil); err == nil && len(views) < maxWatched; w, err = v.Await(ctx, w.Size()) {
			if views[w.Size()] = w; ctx.Err() != nil {
				return
			}
		}
	})
	return func() map[uint64]*ledger.View {
		cancel()
		watching.Wait()
		return views
	}
}

// recallCosignatures gets the published cosignatures for each replica with witnesses that was opened or rebuilt since
// the last call. The leader's notary does not send the checkpoint of an idle vault twice.
func (c *cosigning) recallCosignatures() {
	if c.collector.Load() == nil || c.recalling.Swap(true) {
		return
	}
	c.node.work.Go(func() {
		defer c.recalling.Store(false)
		for _, id := range c.node.shardIDs() {
			if s := c.node.shard(id); s != nil {
				for _, r := range s.replicas() {
					if v := r.vault.Load(); v != nil && wantsQuorum(v.View()) {
						c.recall(v)
					}
				}
			}
		}
	})
}

func (c *cosigning) recall(v *vault.Vault) {
	r := c.of(v.ID())
	if r.recalled == v { // only the one goroutine of recallCosignatures uses the field
		return
	}
	ctx, cancel := context.WithTimeout(c.node.ctx, notaryTicks*c.node.opts.Tick)
	defer cancel()
	note, err := c.askCosigned(ctx, v.Name(), cosignRequest{size: v.View().Size(), nodes: true})
	if err == nil && c.cosign([]cosignText{{v.ID(), string(note)}}, false)[0].Shown {
		r.recalled = v
	}
}
