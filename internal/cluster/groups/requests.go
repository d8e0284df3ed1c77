package groups

import (
	"encoding/binary"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
)

// leading returns a group that this node leads.
func (h *Host) leading(id GroupID) (*group, error) {
	g, err := h.find(id)
	if err != nil {
		return nil, err
	}
	if !g.leads() {
		return nil, fmt.Errorf("group %d: %w; the leader is %d in term %d", id, ErrNotLeader, g.role.Leader, g.role.Term)
	}
	return g, nil
}

// Propose asks the group to agree on data, and returns the index that it will have if it does.
// It will be in Output.Committed with that index and this term, or never. ErrNotLeader unless a
// Role said that this node is Leading in exactly that term, and it still is. ErrBusy: too much is
// waiting, or the leadership is being handed over. Data is copied; it must not be empty.
func (h *Host) Propose(id GroupID, term uint64, data []byte) (index uint64, err error) {
	g, err := h.leading(id)
	if err != nil {
		return 0, err
	}
	if g.role.Term != term {
		return 0, fmt.Errorf("group %d, term %d: %w; this is term %d", id, term, ErrNotLeader, g.role.Term)
	}
	if len(data) == 0 || len(data) > MaxData {
		return 0, fmt.Errorf("group %d: %w: an entry of %d bytes; expected 1 to %d", id, ErrInvalid, len(data), MaxData)
	}
	if err := g.propose("proposal", func() error { return g.raw.Propose(data) }); err != nil {
		return 0, err
	}
	return g.last, nil
}

// propose lets the leader append one entry, and counts it: Raft does not say which index it gets.
func (g *group) propose(what string, call func() error) error {
	err := g.try(what, func() error {
		if err := call(); err != nil {
			return fmt.Errorf("group %d: %s: %w: %w", g.id, what, ErrBusy, err)
		}
		g.last++
		return nil
	})
	g.host.mark(g)
	return err
}

// ChangeMembers adds, promotes, demotes and removes members. One change at a time: ErrBusy until
// the one before has taken effect. It is complete when Status shows it and Outgoing is empty.
func (h *Host) ChangeMembers(id GroupID, change Change) error {
	g, err := h.leading(id)
	if err != nil {
		return err
	}
	now := g.members()
	if len(now.Outgoing) > 0 || g.changed > g.handed {
		return fmt.Errorf("group %d: %w: a membership change is in progress", id, ErrBusy)
	}
	if err := now.allows(change); err != nil {
		return fmt.Errorf("group %d: change of members %+v to %+v: %w", id, now, change, err)
	}
	if err := g.propose("change of members", func() error { return g.raw.ProposeConfChange(change.steps()) }); err != nil {
		return err
	}
	g.changed = g.last
	return nil
}

// Transfer hands the leadership over to another voter, as soon as that has all entries. Until it
// has happened, or an election's time has passed, proposals are ErrBusy. So is a transfer to a node
// that Avoid has named.
func (h *Host) Transfer(id GroupID, to NodeID) error {
	g, err := h.leading(id)
	if err != nil {
		return err
	}
	if !slices.Contains(g.members().Voters, to) {
		return fmt.Errorf("group %d: transfer to node %d: %w: the voters are %v", id, to, ErrInvalid, g.members().Voters)
	}
	if slices.Contains(h.unfit, to) {
		return fmt.Errorf("group %d: transfer to node %d: %w: that node is not fit to lead", id, to, ErrBusy)
	}
	err = g.try("transfer", func() error { g.raw.TransferLeader(uint64(to)); return nil })
	h.mark(g)
	return err
}

// pendingRead is a ReadIndex without an answer.
type pendingRead struct {
	number uint64 // of all that this life asked
	ctx    uint64
	since  uint64 // tick
}

// ReadIndex asks up to where entries must be applied, so that a read on this node, leader or not,
// sees all that was committed when it was asked. The answer is in Output.Reads, with ctx: within
// an election's time, or it is Lost.
func (h *Host) ReadIndex(id GroupID, ctx uint64) error {
	g, err := h.find(id)
	if err != nil {
		return err
	}
	// An answer to an earlier question, or to one of an earlier life, may come late and would be
	// stale. So what travels is a number that is never used twice, not ctx.
	h.reads++
	g.reads = append(g.reads, pendingRead{h.reads, ctx, h.ticks})
	if g.role.Leader == 0 || g.role.Leader == h.opts.Node && !g.leads() {
		g.loseReads(len(g.reads)) // nobody can tell now
	} else {
		key := binary.BigEndian.AppendUint64(nil, h.life)
		key = binary.BigEndian.AppendUint64(key, h.reads)
		err = g.try("read", func() error { g.raw.ReadIndex(key); return nil })
	}
	h.mark(g)
	return err
}

// loseReads gives up the first n reads.
func (g *group) loseReads(n int) {
	for _, r := range g.reads[:n] {
		g.lost = append(g.lost, Read{Group: g.id, Ctx: r.ctx, Lost: true})
	}
	g.reads = slices.Delete(g.reads, 0, n)
}

// answerReads reports answers, and what is lost. A new leader or term loses all that is open.
func (g *group) answerReads(states []raft.ReadState, now Role, out *Output) {
	for _, s := range states {
		if len(s.RequestCtx) != 16 || binary.BigEndian.Uint64(s.RequestCtx) != g.host.life {
			continue
		}
		number := binary.BigEndian.Uint64(s.RequestCtx[8:])
		at := slices.IndexFunc(g.reads, func(r pendingRead) bool { return r.number == number })
		if at < 0 {
			continue // it was reported as lost
		}
		out.Reads = append(out.Reads, Read{Group: g.id, Ctx: g.reads[at].ctx, Index: s.Index})
		g.reads = slices.Delete(g.reads, at, at+1)
	}
	if now.Term != g.role.Term || now.Leader != g.role.Leader {
		g.loseReads(len(g.reads))
	}
	out.Reads = append(out.Reads, g.lost...)
	g.lost = nil
}
