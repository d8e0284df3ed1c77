package groups

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// A log that was cut short, or put back to an older copy, looks intact. Marks reveal it.
//
// A mark says how many lines a node's log had synced in one run of its process. A node sends its
// mark with its frames, so each acknowledgement and vote arrives with the mark that covers it. A
// peer keeps the highest mark, and echoes it in every frame that it sends. The node checks the echo
// before it looks at the frame's messages: it never votes or follows on the word of a peer that
// knows of its loss. A mark carries a MAC, so a peer cannot invent one to stop the node.
//
// Marks travel as heartbeat responses of two reserved groups.
const (
	markGroup GroupID = 1<<64 - 1 // the sender's mark
	echoGroup GroupID = 1<<64 - 2 // the receiver's mark, as the sender remembers it
)

// maxRuns is how many runs of the process a node remembers.
const maxRuns = 64

// ErrLostLog says that the log lacks something that this node once had synced. The node may have
// forgotten votes and acknowledged entries, and must never take part again.
var ErrLostLog = errors.New("this node has lost part of its Raft log")

// Mark says that a node's log had Lines synced lines during a run.
type Mark struct {
	Run   uint64 `json:"run"`
	Lines uint64 `json:"lines"`
	Tag   uint64 `json:"tag"` // a MAC of both, under a key that only that node has
}

// Run is one run of the process.
type Run struct {
	ID   uint64 `json:"id"`   // random, and never 0
	From uint64 `json:"from"` // lines of the log when it started
}

// Marks is what a node keeps outside its log to notice that the log has lost something. Any earlier
// value is safe to resume from, but notices less.
type Marks struct {
	Key    []byte          `json:"key"`
	Runs   []Run           `json:"runs"` // oldest first; the last is the current one
	Lines  uint64          `json:"lines"`
	Groups []GroupID       `json:"groups"`
	Peers  map[NodeID]Mark `json:"peers,omitempty"`
	// Rekeyed says that the node ran before it had this key. Peers may hold marks that it cannot verify,
	// so it trusts the first echo of each peer that is not in Peers yet.
	Rekeyed bool `json:"rekeyed,omitempty"`
}

// marker is a host's use of marks. The zero value ignores them.
type marker struct {
	Marks
	announce bool            // the current run is durable, so its marks may be sent
	checked  map[NodeID]bool // peers whose echo, or lack of one, was seen in this run
	own      Mark            // the last one made
	lost     error
}

// synced returns how many durable lines the log has ever had. Frames would not do as a count: the next
// one takes the place of a frame that was not synced.
func (h *Host) synced() uint64 { return h.journal.line - uint64(len(h.journal.loose)) }

// ResumeMarks starts a new run from the marks that were saved last, or from the zero value. It
// returns ErrLostLog if the log has less than they say. used says that the node may have run
// before. Save the result of Marks durably, then call AnnounceMarks.
func (h *Host) ResumeMarks(saved Marks, used bool) error {
	if now := h.synced(); now < saved.Lines {
		return fmt.Errorf("%w: it ends with line %d, and had %d lines before", ErrLostLog, now, saved.Lines)
	}
	for _, g := range saved.Groups {
		if h.groups[g] == nil {
			return fmt.Errorf("%w: group %d is missing from it", ErrLostLog, g)
		}
	}
	m := marker{Marks: saved, checked: map[NodeID]bool{}}
	if len(m.Key) == 0 {
		m.Key, m.Rekeyed = make([]byte, 32), used
		if _, err := io.ReadFull(h.opts.Rand, m.Key); err != nil {
			return err
		}
	}
	m.Runs = append(slices.Clone(m.Runs[max(0, len(m.Runs)-maxRuns+1):]), Run{ID: h.life | 1, From: h.synced()})
	m.Peers = map[NodeID]Mark{}
	maps.Copy(m.Peers, saved.Peers)
	h.checks.marker = m
	return nil
}

// AnnounceMarks lets frames carry this node's mark from now on.
func (h *Host) AnnounceMarks() { h.checks.marker.announce = true }

// Marks returns a copy of the marks as they are now. The error wraps ErrLostLog if a peer has shown
// that the log lost something.
func (h *Host) Marks() (Marks, error) {
	m := &h.checks.marker
	if h.dead == nil { // after a failed write, the count may include lines that are not durable
		m.Lines, m.Groups = h.synced(), nil
		for _, g := range h.order {
			if g.store.needed > 0 {
				m.Groups = append(m.Groups, g.id)
			}
		}
	}
	now := m.Marks
	now.Peers = maps.Clone(m.Peers)
	return now, m.lost
}

// Abandon ends this node's part for good, because the layer above has found that the log lost something.
func (h *Host) Abandon(why string) error {
	m := &h.checks.marker
	m.lost = cmp.Or(m.lost, fmt.Errorf("%w: %s", ErrLostLog, why))
	h.dead = cmp.Or(h.dead, fmt.Errorf("%w: %w", ErrDead, m.lost))
	return h.dead
}

func (m *marker) tag(run, lines uint64) uint64 {
	mac := hmac.New(sha256.New, m.Key)
	mac.Write(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, run), lines))
	return binary.BigEndian.Uint64(mac.Sum(nil))
}

// marked returns a send function that appends marks to each frame.
func (h *Host) marked(send func(to NodeID, frame []byte)) func(to NodeID, frame []byte) {
	m := &h.checks.marker
	if m.Key == nil {
		return send
	}
	return func(to NodeID, frame []byte) {
		if echo, ok := m.Peers[to]; ok {
			frame = appendMark(frame, echoGroup, echo)
		}
		// A new mark replaces the one that the peer has, so that one is checked first.
		if m.announce && m.checked[to] {
			if run, lines := m.Runs[len(m.Runs)-1].ID, h.synced(); m.own.Run != run || m.own.Lines != lines {
				m.own = Mark{run, lines, m.tag(run, lines)}
			}
			frame = appendMark(frame, markGroup, m.own)
		}
		send(to, frame)
	}
}

// Greet sends marks to peers. Followers send each other nothing else, and one of them may be the only
// node that knows of a loss.
func (h *Host) Greet(peers []NodeID, send func(to NodeID, frame []byte)) {
	for _, to := range peers {
		if h.dead == nil && to != h.opts.Node {
			h.marked(send)(to, appendFrameHeader(nil, to))
		}
	}
}

func appendMark(frame []byte, g GroupID, mark Mark) []byte {
	return appendMessage(frame, g, &pb.Message{
		Type: pb.MsgHeartbeatResp.Enum(), Term: &mark.Run, Index: &mark.Lines, Context: binary.BigEndian.AppendUint64(nil, mark.Tag),
	})
}

// takeMarks notes the marks in a peer's frame. After an error the host is dead.
func (h *Host) takeMarks(from NodeID, list []message) error {
	m := &h.checks.marker
	if m.Key == nil {
		return nil
	}
	trusted := m.Rekeyed && !m.checked[from] && m.Peers[from] == Mark{}
	for _, msg := range list {
		if msg.group < echoGroup || msg.m.GetType() != pb.MsgHeartbeatResp || len(msg.m.GetContext()) != 8 {
			continue
		}
		mark := Mark{msg.m.GetTerm(), msg.m.GetIndex(), binary.BigEndian.Uint64(msg.m.GetContext())}
		switch {
		case msg.group == markGroup && mark.Lines >= m.Peers[from].Lines:
			m.Peers[from] = mark
		case msg.group == echoGroup && m.lacks(mark, h.synced()) && (trusted || mark.Tag == m.tag(mark.Run, mark.Lines)):
			return h.Abandon(fmt.Sprintf("node %d saw it with %d lines, and this copy of the log does not have them all", from, mark.Lines))
		}
	}
	m.checked[from] = true
	return nil
}

// lacks reports whether a mark of this node covers lines that the log does not have. The count
// alone cannot tell: an older copy grows again, with other lines.
func (m *marker) lacks(mark Mark, lines uint64) bool {
	for _, run := range slices.Backward(m.Runs) {
		if run.ID == mark.Run {
			break
		}
		lines = run.From // where the run before this one ended
	}
	return mark.Lines > lines
}
