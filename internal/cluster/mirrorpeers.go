package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
)

// What the nodes of a region ask each other about mirrors. Each request is a POST of a mirrorRequest:
//
//	/mirrors/intact      an error unless the peer's copy covers the head, without known damage
//	/mirrors/delta       a delta from the position to the head, or further
//	/mirrors/hold        from the leader: answers when the peer has copied the head from it
//	/mirrors/offer       to the leader: answers when it has copied the head from the sender, and that is decided
//	/mirrors/remove      to the leader: answers when it has applied the entry Leave
type mirrorRequest struct {
	Head     mirrorHead `json:"head"`
	Position string     `json:"position,omitempty"`
	Leave    *departed  `json:"leave,omitempty"`
}

// maxMirrorRequest has space for a position, or for a tombstone with its proofs.
const maxMirrorRequest = 2*delta.MaxPosition + 16<<20

// copyWithin bounds one request that waits for a copy. The next one resumes where it ended.
const copyWithin = 10 * time.Minute

func (n *Node) requestMirror(ctx context.Context, peer groups.NodeID, what string, q mirrorRequest) (io.ReadCloser, error) {
	text, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	body, _, err := n.request(ctx, peer, http.MethodPost, "/mirrors/"+what, nil, bytes.NewReader(text))
	return body, err
}

// askMirror is requestMirror without an answer.
func (n *Node) askMirror(ctx context.Context, peer groups.NodeID, what string, q mirrorRequest) error {
	body, err := n.requestMirror(ctx, peer, what, q)
	if err != nil {
		return err
	}
	return body.Close()
}

func (n *Node) serveMirror(peer groups.NodeID, w http.ResponseWriter, r *http.Request) error {
	what := r.PathValue("what")
	var q mirrorRequest
	if err := json.NewDecoder(io.LimitReader(r.Body, maxMirrorRequest)).Decode(&q); err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	if err := base.CheckName(q.Head.Name); err != nil {
		return err
	}
	if q.Head.Size == 0 {
		return fmt.Errorf("%w: the request names no checkpoint of mirror %q", base.ErrInvalid, q.Head.Name)
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(n.ctx, cancel)()
	m := n.copyOf(q.Head.Name)
	switch what {
	case "intact":
		if own, err := m.open(); err != nil || !covers(own, q.Head) || len(own.Damage().List()) > 0 {
			return fmt.Errorf("vault %q: %w", m.name, errNotHere)
		}
		return nil
	case "delta":
		return m.send(ctx, w, q)
	case "hold":
		return m.hold(ctx, peer, q.Head)
	case "offer":
		return m.adopt(ctx, peer, q.Head)
	case "remove":
		return m.declareRemoval(ctx, q.Leave)
	}
	http.NotFound(w, r)
	return nil
}

// send writes a delta for a peer. It stops at the decided checkpoint if that is enough, because the peer could not show
// a later one.
func (m *mirrorCopy) send(ctx context.Context, w io.Writer, q mirrorRequest) error {
	at, err := delta.ParsePosition(q.Position)
	if err != nil {
		return err
	}
	from, err := m.open()
	if err != nil || !covers(from, q.Head) {
		return fmt.Errorf("vault %q: %w", m.name, errNotHere)
	}
	if v, err := m.vault(); err == nil && v.View().Size() >= max(q.Head.Size, at.Size) {
		from = v
	}
	to := &startedWriter{to: w}
	if err := delta.Write(ctx, from, to, at); !to.started {
		return err
	}
	return nil // after an error the delta ends early, or is the evidence of a contradiction
}

// peerCopy is a peer's copy as a [delta.Source].
type peerCopy struct {
	node *Node
	peer groups.NodeID
	head mirrorHead
}

// skipRate is how many bytes a second a peer reads at least while it skips what has already arrived here.
const skipRate = 10 << 20

func (p peerCopy) WriteDelta(ctx context.Context, w io.Writer, at delta.Position) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(silentFor+time.Duration(at.Kept/skipRate)*time.Second, cancel)
	body, err := p.node.requestMirror(ctx, p.peer, "delta", mirrorRequest{Head: p.head, Position: at.String()})
	if silence.Stop(); err != nil {
		return err
	}
	defer body.Close()
	_, err = io.Copy(w, &watchedBody{body: body, timer: silence, cancel: cancel})
	return err
}

// pull syncs the copy from a peer that covers a checkpoint. The caller holds the lock.
func (m *mirrorCopy) pull(ctx context.Context, peer groups.NodeID, head mirrorHead) error {
	_, err := delta.Sync(ctx, peerCopy{m.node, peer, head}, delta.NewMirror(m.node.store, m.name, delta.Options{VKey: head.VKey}))
	if !m.has(head) && err == nil {
		err = fmt.Errorf("%w: node %d did not send the checkpoint of size %d", base.ErrBusy, peer, head.Size)
	}
	return err
}

// hold copies a checkpoint from the leader, which is about to propose it.
func (m *mirrorCopy) hold(ctx context.Context, leader groups.NodeID, head mirrorHead) error {
	unlock, err := m.lock(ctx)
	if err != nil {
		return err
	}
	defer unlock()
	if own := m.opened(); covers(own, head) && own.View().Size() > head.Size {
		return nil
	}
	// Also at the same size: the checkpoint may have new cosignatures.
	if err = m.pull(ctx, leader, head); err == nil || m.has(head) {
		return nil
	} else if !contradicts(err) {
		return err
	}
	// The present leader has all that was decided, so the rest of this copy was never acknowledged. A former one may not.
	s, stale := m.node.pushShard(ctx, m.name)
	if stale != nil {
		return stale
	}
	if now := s.reign.Load(); now == nil || now.leader != leader || s.mirror(m.name).Size > head.Size {
		return fmt.Errorf("node %d: %w", leader, base.ErrNotLeader)
	}
	if _, err := m.retire(err); err != nil {
		return err
	}
	return m.pull(ctx, leader, head)
}

// offer has a checkpoint decided that this copy covers. [base.ErrConflict]: the leader's copy contradicts it.
// [base.ErrVaultExists]: the name belongs to another vault.
func (m *mirrorCopy) offer(ctx context.Context, head mirrorHead) error {
	n := m.node
	if _, placed := n.directory.place(m.name); !placed {
		if err := n.tell(ctx, directoryCommand{Place: &placement{Name: m.name, Region: n.regionNow()}}); err != nil {
			return err
		}
	}
	p, placed := n.directory.place(m.name)
	if !placed {
		return fmt.Errorf("vault %q: %w: the cluster directory does not list it yet", m.name, base.ErrBusy)
	} else if p.Region != n.regionNow() {
		return fmt.Errorf("vault %q: %w, in region %q", m.name, base.ErrVaultExists, p.Region)
	}
	s := n.shard(p.Shard)
	if s == nil {
		return n.withoutShard(p)
	}
	var answer error
	once := func(err error) error { // the caller repeats the rest, for as long as it has a reason
		if answer = err; errors.Is(err, base.ErrNotLeader) {
			return err
		}
		return nil
	}
	err := n.atLeader(ctx, s.id, func() error { return once(m.adopt(ctx, n.ID(), head)) }, func(peer groups.NodeID) error {
		ctx, cancel := s.during(ctx, peer)
		defer cancel()
		if err := n.askMirror(ctx, peer, "offer", mirrorRequest{Head: head}); err != nil {
			return once(repeatable(err))
		}
		return once(nil)
	})
	return cmp.Or(err, answer)
}

// adopt answers an offer, as the leader.
func (m *mirrorCopy) adopt(ctx context.Context, from groups.NodeID, head mirrorHead) error {
	n := m.node
	s, term, err := m.lead(ctx)
	if err != nil {
		return err
	}
	if p, placed := n.directory.place(m.name); !placed || p.Shard != s.id {
		return fmt.Errorf("vault %q: %w: the cluster directory does not list it yet", m.name, base.ErrBusy)
	}
	if !m.has(head) {
		unlock, err := m.lock(ctx)
		if err != nil {
			return err
		}
		if err = base.ErrFork; from != n.ID() { // else the decided history has replaced it
			err = m.pull(ctx, from, head)
		}
		if unlock(); contradicts(err) && !m.has(head) {
			return fmt.Errorf("mirror %q: %w: the leader's copy does not lead to this checkpoint of size %d: %v", m.name, base.ErrConflict, head.Size, err) //nolint:errorlint // one kind crosses the mesh
		} else if !m.has(head) {
			return err
		}
	}
	return m.decide(ctx, s, term, head)
}

// decide copies a checkpoint to a majority, and then lets the shard agree on it.
func (m *mirrorCopy) decide(ctx context.Context, s *shard, term uint64, head mirrorHead) error {
	n := m.node
	for {
		before := s.mirror(m.name)
		if own := m.opened(); s.carries(m.name) {
			return errNoMirror(m.name)
		} else if !covers(own, before) || !covers(own, head) {
			return fmt.Errorf("vault %q: %w", m.name, errNotHere)
		} else if before.Size > head.Size {
			return nil
		}
		members, err := s.members()
		if err != nil {
			return err
		}
		if err := n.majorityOf(n.ctx, members, func(ctx context.Context, peer groups.NodeID) error { // slower peers go on afterwards
			ctx, end := s.during(ctx, n.ID())
			defer end()
			ctx, cancel := context.WithTimeout(ctx, copyWithin)
			defer cancel()
			return n.askMirror(ctx, peer, "hold", mirrorRequest{Head: head})
		}); errors.Is(err, base.ErrFull) {
			return fmt.Errorf("mirror %q: %w on too many nodes; free some space and sync again", m.name, base.ErrFull)
		} else if err != nil {
			return fmt.Errorf("mirror %q: %w: %v", m.name, base.ErrBusy, err) //nolint:errorlint // a peer's error is not the edge's
		}
		if before.Size == head.Size {
			return nil
		}
		if now, err := s.members(); err != nil || !sameVoters(now, members) {
			return errors.Join(err, fmt.Errorf("mirror %q: %w: the members have changed", m.name, base.ErrBusy))
		}
		if err := s.declare(ctx, term, command{Mirror: &mirrorStep{head, before.Size}}); err != nil || s.mirror(m.name) == head {
			return err
		}
	}
}
