package groups

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"
)

// frameVersion is that of frames between nodes; the layer below agrees on it.
const frameVersion = 1

// ErrFrame says that a frame of another node is not one: torn, forged, or of another version.
var ErrFrame = errors.New("invalid Raft frame")

// message is one message of a frame.
type message struct {
	group GroupID
	m     *pb.Message
}

func appendFrameHeader(dst []byte, to NodeID) []byte {
	return binary.AppendUvarint(append(dst, frameVersion), uint64(to))
}

func appendBytes(dst, data []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(data))), data...)
}

// appendMessage appends what the package's document draws.
func appendMessage(dst []byte, g GroupID, m *pb.Message) []byte {
	reject := uint64(0)
	if m.GetReject() {
		reject = 1
	}
	for _, n := range [...]uint64{uint64(g), uint64(m.GetType()), m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), reject, m.GetRejectHint()} {
		dst = binary.AppendUvarint(dst, n)
	}
	dst = appendBytes(dst, m.GetContext())
	dst = binary.AppendUvarint(dst, uint64(len(m.GetEntries())))
	for _, e := range m.GetEntries() {
		for _, n := range [...]uint64{e.GetTerm(), e.GetIndex(), uint64(itemOf(entry, g, e).kind)} {
			dst = binary.AppendUvarint(dst, n)
		}
		dst = appendBytes(dst, e.GetData())
	}
	if m.GetSnapshot() == nil {
		return append(dst, 0)
	}
	meta := m.GetSnapshot().GetMetadata()
	dst = binary.AppendUvarint(append(dst, 1), meta.GetIndex())
	dst = binary.AppendUvarint(dst, meta.GetTerm())
	members := membersOf(meta.GetConfState())
	for _, list := range members.lists() {
		dst = binary.AppendUvarint(dst, uint64(len(*list)))
		for _, n := range *list {
			dst = binary.AppendUvarint(dst, uint64(n))
		}
	}
	return appendBytes(dst, m.GetSnapshot().GetData())
}

// decoder reads a frame. After the first mistake it reads zeros.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: %s", ErrFrame, fmt.Sprintf(format, args...))
	}
	d.rest = nil
}

// number reads a number of at most limit.
func (d *decoder) number(limit uint64) uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 || size > 1 && d.rest[size-1] == 0 || n > limit {
		d.fail("%d bytes before the end: expected a number of at most %d in its shortest form", len(d.rest), limit)
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

const anyNumber = 1<<64 - 1

// count reads how many things follow, of which each takes at least so many bytes. So what is
// allocated for them is bounded by what has really come.
func (d *decoder) count(bytesEach int) int {
	return int(d.number(uint64(len(d.rest) / bytesEach)))
}

// bytes reads a copy, nil if there are none.
func (d *decoder) bytes() []byte {
	n := d.count(1)
	if n == 0 || n > len(d.rest) {
		if n > 0 {
			d.fail("%d bytes are missing", n-len(d.rest))
		}
		return nil
	}
	data := slices.Clone(d.rest[:n])
	d.rest = d.rest[n:]
	return data
}

// parseFrame reads a frame for a node. It accepts exactly what appendFrameHeader and
// appendMessage write and Raft sends; the messages keep nothing of the frame.
func parseFrame(frame []byte, from, to NodeID) ([]message, error) {
	if len(frame) == 0 || frame[0] != frameVersion {
		return nil, fmt.Errorf("%w: %d bytes that begin with %x; expected version %d", ErrFrame, len(frame), frame[:min(1, len(frame))], frameVersion)
	}
	d := &decoder{rest: frame[1:]}
	if n := NodeID(d.number(anyNumber)); d.err == nil && n != to {
		d.fail("the frame is for node %d, but this is node %d", n, to)
	}
	var list []message
	for len(d.rest) > 0 {
		g, m := d.message()
		m.From, m.To = new(uint64(from)), new(uint64(to))
		if d.err == nil {
			if err := check(m); err != nil {
				d.fail("message %d: group %d: %s: %v", len(list)+1, g, m.GetType(), err)
			}
		}
		list = append(list, message{g, m})
	}
	if d.err != nil {
		return nil, d.err
	}
	return list, nil
}

func (d *decoder) message() (GroupID, *pb.Message) {
	g := GroupID(d.number(anyNumber))
	m := &pb.Message{Type: pb.MessageType(d.number(255)).Enum()}
	for _, field := range [...]**uint64{&m.Term, &m.LogTerm, &m.Index, &m.Commit} {
		*field = new(d.number(anyNumber))
	}
	m.Reject = new(d.number(1) == 1)
	m.RejectHint = new(d.number(anyNumber))
	m.Context = d.bytes()
	for range d.count(4) {
		if d.err != nil {
			break
		}
		it := item{term: d.number(anyNumber), index: d.number(anyNumber), kind: kind(d.number(uint64(forMembers)))}
		it.data = d.bytes()
		m.Entries = append(m.Entries, it.entry())
	}
	if d.number(1) == 1 {
		meta := &pb.SnapshotMetadata{Index: new(d.number(anyNumber)), Term: new(d.number(anyNumber))}
		var members Members
		for _, list := range members.lists() {
			for range d.count(1) {
				*list = append(*list, NodeID(d.number(anyNumber)))
			}
		}
		if d.err == nil {
			if err := members.check(); err != nil {
				d.fail("group %d: %v", g, err)
			}
		}
		meta.ConfState = members.confState()
		m.Snapshot = &pb.Snapshot{Metadata: meta, Data: d.bytes()}
	}
	return g, m
}

// check says what is wrong with a message that no Raft sends. What it lets through may still
// contradict what the group holds: see group.try.
func check(m *pb.Message) error {
	entries, context := 0, 0
	switch m.GetType() {
	case pb.MsgApp:
		entries = len(m.GetEntries())
		index, term := m.GetIndex(), m.GetLogTerm()
		for _, e := range m.GetEntries() {
			if index++; e.GetIndex() != index || e.GetTerm() < term || e.GetTerm() > m.GetTerm() {
				return fmt.Errorf("got entry %d of term %d, expected entry %d of term %d to %d", e.GetIndex(), e.GetTerm(), index, term, m.GetTerm())
			}
			term = e.GetTerm()
		}
	case pb.MsgHeartbeat, pb.MsgHeartbeatResp:
		if context = len(m.GetContext()); context != 0 && context != 8 {
			return fmt.Errorf("a context of %d bytes", context)
		}
	case pb.MsgVote, pb.MsgPreVote:
		context = len(m.GetContext())
	case pb.MsgReadIndex, pb.MsgReadIndexResp:
		entries = 1
	case pb.MsgSnap:
		if s := m.GetSnapshot().GetMetadata(); s.GetIndex() == 0 || s.GetTerm() > m.GetTerm() || len(s.GetConfState().GetVoters()) == 0 {
			return fmt.Errorf("a Raft snapshot at entry %d of term %d with %d voters", s.GetIndex(), s.GetTerm(), len(s.GetConfState().GetVoters()))
		}
	case pb.MsgAppResp, pb.MsgVoteResp, pb.MsgPreVoteResp, pb.MsgTimeoutNow:
	default:
		return errors.New("this message type is not sent between nodes")
	}
	switch {
	case (m.GetTerm() == 0) != (m.GetType() == pb.MsgReadIndex):
		return fmt.Errorf("term %d", m.GetTerm())
	case len(m.GetEntries()) != entries || len(m.GetContext()) != context:
		return fmt.Errorf("%d entries and %d bytes of context", len(m.GetEntries()), len(m.GetContext()))
	case (m.GetSnapshot() != nil) != (m.GetType() == pb.MsgSnap):
		return errors.New("a Raft snapshot is missing, or is in a message of the wrong type")
	}
	return nil
}

// Step takes a frame that another node's Turn made, and keeps nothing of it. ErrFrame: nothing of
// it was looked at. ErrBroken: a message contradicts what this node holds, and that group stands
// still; the others got theirs. Messages for groups that are not here are ignored.
func (h *Host) Step(from NodeID, frame []byte) error {
	if h.dead != nil {
		return h.dead
	}
	if from == 0 || from == h.opts.Node {
		return fmt.Errorf("%w: from node %d to node %d", ErrFrame, from, h.opts.Node)
	}
	list, err := parseFrame(frame, from, h.opts.Node)
	if err != nil {
		return err
	}
	if err := h.takeMarks(from, list); err != nil {
		return err
	}
	var errs []error
	for _, msg := range list {
		g := h.groups[msg.group]
		if g == nil || g.broken != nil || h.opts.Hears != nil && !h.opts.Hears(from, msg.group) || !g.admits(msg.m) {
			continue
		}
		if err := g.step(msg.m); err != nil {
			errs = append(errs, err)
		}
		h.mark(g)
	}
	return errors.Join(errs...)
}
