package cluster

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// Add lets a new node into the cluster, and returns it with its ID and all nodes, which it must
// be told to join. It has a say once it has caught up. A node that lost its disk comes back like
// this, after the old one was removed.
//
// Add, SetAddress and Remove fail with [base.ErrDenied] where changes must be signed; see
// [Node.ChangeMembership].
func (n *Node) Add(ctx context.Context, m Member) (self Member, all []Member, err error) {
	p, err := n.unsignedPlan(ctx)
	if err == nil {
		err = n.canAdd(ctx, &p, m)
	}
	if err == nil {
		m.ID, err = NewID(n.host.Rand)
	}
	if err == nil {
		err = n.tell(ctx, directoryCommand{Node: &m})
	}
	if err != nil {
		return m, nil, err
	}
	p, _, _ = n.directory.snapshot()
	if known, ok := findMember(p.Nodes, m.ID); ok {
		return known, p.Nodes, nil
	}
	if err = checkUnused(p.Nodes, m); err == nil {
		err = fmt.Errorf("node %q: %w: the membership was changed at the same time; see %w, and run the command again", m.Name, base.ErrConflict, notice.Run("graven cluster members"))
	}
	return m, nil, p.refusal(err)
}

// unsignedPlan returns the current directory, if it takes changes without a signature.
func (n *Node) unsignedPlan(ctx context.Context) (plan, error) {
	if n.guard.Enforced() {
		return plan{}, errUnsigned
	}
	p, err := n.freshPlan(ctx)
	return p, p.refusal(err)
}

// refusal returns why the plan ignored an unsigned change.
func (p *plan) refusal(otherwise error) error {
	if p.Signed != nil {
		return errUnsigned
	}
	return otherwise
}

// NewID draws the ID of a node.
func NewID(rand io.Reader) (groups.NodeID, error) {
	var b [8]byte
	if _, err := io.ReadFull(rand, b[:]); err != nil {
		return 0, err
	}
	return groups.NodeID(binary.BigEndian.Uint64(b[:])>>1 | 1), nil
}

// SetAddress says where peers reach a node, this one or another, from now on, and where clients do;
// without an api that stays as it is. It returns when this node knows it. Peers keep using the old
// address until the node answers at the new one.
func (n *Node) SetAddress(ctx context.Context, name, address, api string) error {
	p, err := n.unsignedPlan(ctx)
	if err != nil {
		return err
	}
	m, err := n.member(name)
	if err != nil {
		return err
	}
	m.Address, m.API = address, cmp.Or(api, m.API)
	former, err := n.canMove(ctx, &p, m)
	if err != nil {
		return err
	}
	if err := n.tell(ctx, directoryCommand{Node: &m, Former: former}); err != nil {
		return err
	}
	if now, err := n.member(name); err != nil || now.Address == m.Address && now.API == m.API {
		return err
	}
	p, _, _ = n.directory.snapshot()
	return p.refusal(fmt.Errorf("node %q: %w: another node is at %s", name, base.ErrConflict, m.Address))
}

// Remove takes a node out of the cluster for good. What is on its disk stays there. It returns
// when no group counts on it any more: before that its end could cost them the majority.
func (n *Node) Remove(ctx context.Context, name string) error {
	if n.guard.Enforced() {
		return errUnsigned
	}
	// Without a leader the checks below still say which nodes are missing.
	behind := n.upToDate(ctx, directoryGroup, n.directory.await)
	m, err := n.member(name)
	if err != nil {
		return cmp.Or(behind, err) // this node may not have heard of it
	}
	p, _, _ := n.directory.snapshot()
	if err := n.canRemove(ctx, &p, m); err != nil {
		return err
	}
	if err := n.tell(ctx, directoryCommand{Leave: &m.ID}); err != nil {
		return err
	}
	if p, _, _ = n.directory.snapshot(); hasMember(p.Nodes, m.ID) {
		return errUnsigned
	}
	return n.awaitRemoval(ctx, m)
}

// awaitRemoval returns when no group counts on a removed node any more.
func (n *Node) awaitRemoval(ctx context.Context, m Member) error {
	for {
		err := n.counted(ctx, m)
		if !errors.Is(err, base.ErrBusy) {
			return err
		}
		if n.pause(ctx, n.opts.Tick) != nil {
			return fmt.Errorf("node %q is still being removed: %w; keep all nodes running until %w no longer lists it", m.Name, err, notice.Run("graven cluster status"))
		}
	}
}

// counted says which groups still count on a node that leaves; nil: none. A majority of the directory and of the
// node's region must say so. A node that has the removal in its log, but does not know it to be committed, still
// needs the old majority to be elected.
func (n *Node) counted(ctx context.Context, m Member) error {
	if err := n.counts(m.ID); err != nil {
		return err
	}
	p, _, _ := n.directory.snapshot()
	contacts := make([]contact, len(p.Nodes))
	n.askEach(ctx, p.Nodes, func(ctx context.Context, i int, o Member) (err error) {
		if o.ID != n.opts.Self.ID {
			err = n.getJSON(ctx, o.ID, fmt.Sprintf("/nodes/%d/counts", m.ID), nil, new(bool))
		}
		contacts[i] = contact{Member: o, silent: err != nil}
		return nil
	})
	if off, _, short := n.withoutMajority(contacts, m, false); short {
		return fmt.Errorf("nodes %s have not confirmed it: %w", strings.Join(off, ", "), base.ErrBusy)
	}
	return nil
}

func (n *Node) serveCounts(w http.ResponseWriter, r *http.Request) error {
	id, err := strconv.ParseUint(r.PathValue("node"), 10, 64)
	if err != nil {
		return fmt.Errorf("node %q: %w", r.PathValue("node"), base.ErrInvalid)
	}
	if err := n.counts(groups.NodeID(id)); err != nil {
		return err
	}
	return json.NewEncoder(w).Encode(true)
}

// counts says which groups of this node still count on another one, or are not here yet; nil: none.
func (n *Node) counts(id groups.NodeID) error {
	p, _, _ := n.directory.snapshot()
	own := n.region(&p)
	var list []groups.GroupID
	err := n.loop.ask(func(h *groups.Host) error {
		known := []groups.GroupID{directoryGroup}
		for _, s := range p.Shards {
			if s.Region == own {
				known = append(known, s.Group)
			}
		}
		for _, g := range known {
			if s := h.Status(g); !s.Known || slices.Contains(s.Members.All(), id) {
				list = append(list, g)
			}
		}
		return nil
	})
	if err == nil && len(list) > 0 {
		err = fmt.Errorf("groups %v still depend on the node: %w", list, base.ErrBusy)
	}
	return err
}

func (n *Node) member(name string) (Member, error) {
	p, _, _ := n.directory.snapshot()
	for _, m := range p.Nodes {
		if m.Name == name {
			return m, nil
		}
	}
	return Member{}, fmt.Errorf("node %q: %w in the cluster; %w lists the nodes", name, base.ErrNotFound, notice.Run("graven cluster members"))
}

// HandOver gives all groups that this node leads to others: do it before the node stops, and
// nobody waits for an election. The node asks for no groups for an hour, or until it restarts.
func (n *Node) HandOver(ctx context.Context) error {
	n.spreader.handedOff.Store(new(n.host.Now()))
	for {
		leads := 0
		err := n.loop.ask(func(h *groups.Host) error {
			led := map[groups.NodeID]int{} // so that not one node gets all
			for _, g := range h.Groups() {
				led[h.Status(g).Leader]++
			}
			for _, g := range h.Groups() {
				s := h.Status(g)
				if s.Leader != n.opts.Self.ID {
					continue
				}
				heirs := slices.DeleteFunc(s.Peers, func(p groups.Peer) bool { return p.Learner || !p.Active || p.Unfit })
				if len(heirs) == 0 {
					continue
				}
				best := slices.MinFunc(heirs, func(a, b groups.Peer) int {
					return cmp.Or(cmp.Compare(min(b.Match, s.Commit), min(a.Match, s.Commit)), cmp.Compare(led[a.Node], led[b.Node]))
				})
				leads++
				led[best.Node]++
				_ = h.Transfer(g, best.Node) // it may be under way already
			}
			return nil
		})
		if err != nil || leads == 0 {
			return err
		}
		if err := n.pause(ctx, n.opts.Tick); err != nil {
			return err
		}
	}
}
