package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"sync"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A value that is too long for its group goes ahead of it, as a chunk block. It waits on each
// replica until the group is decided. If that never happens, nobody says so: but a leader
// proposes in its own term alone, so behind the first entry of a newer term no group can come
// that counts on an earlier block, and it may go.

// brought are the blocks that were brought here in this life of the process.
type brought struct {
	mu     sync.Mutex
	blocks []broughtBlock
}

type broughtBlock struct {
	term     uint64
	drop     func()
	admitted func() bool // a group has taken it, so there is nothing left to drop
}

// take receives a block that the leader of a term brings.
func (b *brought) take(v *vault.Vault, rec record.Block, term uint64, from fsx.File) error {
	drop, err := v.Receive(rec, from)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.blocks = slices.DeleteFunc(b.blocks, func(x broughtBlock) bool { return x.admitted() })
	b.blocks = append(b.blocks, broughtBlock{term, drop, func() bool { return v.Ledger().Blocks.Admitted(rec.ID) }})
	return nil
}

// sweep lets go of what was brought in earlier terms, also in an earlier life. What a group has
// admitted stays.
func (s *shard) sweep(term uint64) {
	b := &s.brought
	b.mu.Lock()
	var keep []broughtBlock
	for _, x := range b.blocks {
		if x.term < term {
			x.drop()
		} else {
			keep = append(keep, x)
		}
	}
	b.blocks = keep
	b.mu.Unlock()
	if term <= s.born {
		return // groups of that term may come that count on what an earlier life was brought
	}
	for _, r := range s.replicas() {
		if v := r.vault.Load(); v != nil {
			if err := v.SweepWaiting(); err != nil && s.node.ctx.Err() == nil {
				s.node.opts.Logger.Warn("cannot remove blocks that are no longer needed", "vault", r.name, "err", err)
			}
		}
	}
}

// spread brings a chunk block to the other members, and returns when a majority has it.
func (s *shard) spread(r *replica, b record.Block, open func() (fsx.File, error)) error {
	term := r.term.Load()
	return s.node.majority(s.node.ctx, s.id, func(ctx context.Context, peer groups.NodeID) error {
		return r.bring(ctx, peer, b, term, open)
	})
}

// bring brings a chunk block to one peer, in the name of the leader of a term.
func (r *replica) bring(ctx context.Context, peer groups.NodeID, b record.Block, term uint64, open func() (fsx.File, error)) error {
	f, err := open()
	if err != nil {
		return err
	}
	defer f.Close()
	n, e := r.shard.node, elder{peer: peer, vault: r.id}
	q := url.Values{"class": {b.Class}, "size": {strconv.FormatUint(b.Size, 10)}, "count": {strconv.FormatUint(b.Count, 10)}, "term": {strconv.FormatUint(term, 10)}}
	body, _, err := n.request(ctx, peer, http.MethodPut, e.path("blocks/"+b.ID.Hex()), q, io.NewSectionReader(f, 0, int64(b.Size)))
	if err != nil {
		return err
	}
	return body.Close()
}

// fetchBlock opens a chunk block that a peer has.
func (s *shard) fetchBlock(ctx context.Context, r *replica, b record.Block) (fsx.File, error) {
	peers, err := s.peers()
	for _, p := range peers {
		f, askErr := (&elder{node: s.node, peer: p, vault: r.id}).Block(ctx, b)
		if askErr == nil {
			return f, nil
		}
		err = errors.Join(err, askErr)
	}
	return nil, err
}

// majority does something with every other voter, at once, and returns as soon as enough of
// them have it that they and this node are a majority. The rest goes on until ctx ends.
func (n *Node) majority(ctx context.Context, g groups.GroupID, do func(ctx context.Context, peer groups.NodeID) error) error {
	var members groups.Members
	if err := n.loop.ask(func(h *groups.Host) error {
		members = h.Status(g).Members
		return nil
	}); err != nil {
		return err
	}
	return n.majorityOf(ctx, members, do)
}

// majorityOf is majority of members that may be others than those of now.
func (n *Node) majorityOf(ctx context.Context, members groups.Members, do func(ctx context.Context, peer groups.NodeID) error) error {
	type result struct {
		from groups.NodeID
		err  error
	}
	all := members.All()
	results := make(chan result, len(all)) // nobody waits to say something that nobody hears
	has := map[groups.NodeID]bool{n.opts.Self.ID: true}
	enough := func() bool { // learners do not count, and while members change both sides must have it
		for _, voters := range [][]groups.NodeID{members.Voters, members.Outgoing} {
			count := 0
			for _, p := range voters {
				if has[p] {
					count++
				}
			}
			if len(voters) > 0 && count <= len(voters)/2 {
				return false
			}
		}
		return true
	}
	others := 0
	for _, p := range all {
		if p != n.opts.Self.ID {
			others++
			n.work.Go(func() { results <- result{p, do(ctx, p)} })
		}
	}
	var errs []error
	for ; others > 0 && !enough(); others-- {
		if r := <-results; r.err != nil {
			errs = append(errs, r.err)
		} else {
			has[r.from] = true
		}
	}
	if !enough() {
		return fmt.Errorf("%w: too few nodes have the data: %w", base.ErrBusy, errors.Join(errs...))
	}
	return nil
}
