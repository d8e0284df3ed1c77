package groups

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
)

// sampleItems are lines of every kind.
func sampleItems() []*item {
	return []*item{
		{word: start, group: 7, index: 1, term: 1, members: Members{Voters: []NodeID{1, 2, 3}}, data: []byte("begin")},
		{word: whole, group: 7},
		{word: start, group: 8},
		{word: state, group: 7, term: 4, vote: 2},
		{word: entry, group: 7, index: 2, term: 4},
		{word: entry, group: 7, index: 3, term: 4, data: []byte("x\ny")},
		{word: entry, group: 7, index: 4, term: 4, kind: forMembers, data: []byte{8, 1}},
		{word: commit, group: 7, index: 3},
		{word: cut, group: 7, index: 3, term: 4, members: Members{Voters: []NodeID{1, 2}, Outgoing: []NodeID{1, 2, 3}, Learners: []NodeID{9}, Next: []NodeID{3}}},
		{word: again, group: 7, index: 4, term: 4, kind: forMembers, data: []byte{8, 1}},
		{word: gone, group: 1<<64 - 1},
	}
}

const sampleLines = `start 7 1 1 1,2,3 - - - 5
whole 7
start 8 0 0 - - - - 0
state 7 4 2
entry 7 2 4 data 0
entry 7 3 4 data 3
entry 7 4 4 members 2
commit 7 3
cut 7 3 4 1,2 1,2,3 9 3 0
again 7 4 4 members 2
gone 18446744073709551615
`

func encodeItems(items []*item) (lines, payload []byte) {
	for _, it := range items {
		lines = it.append(lines)
		payload = append(payload, it.data...)
	}
	return lines, payload
}

func TestLines(t *testing.T) {
	items := sampleItems()
	lines, payload := encodeItems(items)
	if string(lines) != sampleLines {
		t.Errorf("got\n%swanted\n%s", lines, sampleLines)
	}
	back, err := parseItems(lines, payload, 0)
	if err != nil || !reflect.DeepEqual(back, items) {
		t.Errorf("%+v, %v", back, err)
	}
	for _, bad := range []string{
		"", "commit 7", "commit 7 3 ", "commit 7 03", "commit 7 +3", "commit  7 3", "commits 7 3", "commit 7 18446744073709551616",
		"state 7 4", "entry 7 2 4 date 0", "entry 7 2 4 data 00", "start 7 1 1 1,,2 - - - 0", "start 7 1 1 01 - - - 0", "start 7 1 1 - - - 0",
		"entry 7 2 4 data 1",
	} {
		if got, err := parseItems([]byte(bad+"\n"), nil, 0); !errors.Is(err, errLine) {
			t.Errorf("%q gives %v, %v", bad, got, err)
		}
	}
	if _, err := parseItems([]byte("gone 7"), nil, 0); !errors.Is(err, errLine) {
		t.Error("a line without its end:", err)
	}
	if _, err := parseItems([]byte("gone 7\n"), []byte("x"), 0); !errors.Is(err, errLine) {
		t.Error("bytes of no line:", err)
	}
}

// FuzzLines says that what can be read is written again with the same bytes, and that a store
// takes whatever it says without a panic.
func FuzzLines(f *testing.F) {
	lines, payload := encodeItems(sampleItems())
	f.Add(lines, payload)
	for line := range strings.Lines(sampleLines) {
		f.Add([]byte(line), []byte(nil))
	}
	f.Fuzz(func(t *testing.T, lines, payload []byte) {
		items, err := parseItems(lines, payload, 5)
		if err != nil {
			return
		}
		if l, p := encodeItems(items); !bytes.Equal(l, lines) || !bytes.Equal(p, payload) {
			t.Errorf("%q and %q become %q and %q", lines, payload, l, p)
		}
		s := &store{}
		for _, it := range items {
			if s.apply(it) == nil && (s.commit < s.begin.index || s.commit > s.last()) {
				t.Fatalf("after %q: %+v", it.append(nil), s)
			}
		}
	})
}

// sampleFrame is a frame from node 1 to node 2 with messages of every kind.
func sampleFrame() []byte {
	entries := []*pb.Entry{(&item{index: 11, term: 4, data: []byte("x")}).entry(), (&item{index: 12, term: 5, kind: forMembers}).entry()}
	read := []*pb.Entry{{Data: []byte("0123456789abcdef")}}
	begin := &pb.Snapshot{Data: []byte("d"), Metadata: &pb.SnapshotMetadata{
		Index: new(uint64(9)), Term: new(uint64(3)), ConfState: Members{Voters: []NodeID{1, 3}, Learners: []NodeID{2}}.confState(),
	}}
	frame := appendFrameHeader(nil, 2)
	for _, m := range []*pb.Message{
		{Type: pb.MsgApp.Enum(), Term: new(uint64(5)), LogTerm: new(uint64(4)), Index: new(uint64(10)), Commit: new(uint64(10)), Entries: entries},
		{Type: pb.MsgAppResp.Enum(), Term: new(uint64(5)), Index: new(uint64(10)), Reject: new(true), RejectHint: new(uint64(9)), LogTerm: new(uint64(3))},
		{Type: pb.MsgHeartbeat.Enum(), Term: new(uint64(5)), Context: make([]byte, 8)},
		{Type: pb.MsgVote.Enum(), Term: new(uint64(5)), Context: []byte("CampaignTransfer")},
		{Type: pb.MsgReadIndex.Enum(), Entries: read},
		{Type: pb.MsgSnap.Enum(), Term: new(uint64(5)), Snapshot: begin},
	} {
		frame = appendMessage(frame, 300, m)
	}
	return frame
}

// reencode writes what was read from a frame to node 2.
func reencode(list []message) []byte {
	frame := appendFrameHeader(nil, 2)
	for _, msg := range list {
		frame = appendMessage(frame, msg.group, msg.m)
	}
	return frame
}

func TestFrames(t *testing.T) {
	frame := sampleFrame()
	list, err := parseFrame(frame, 1, 2)
	if err != nil || len(list) != 6 || !bytes.Equal(reencode(list), frame) {
		t.Fatalf("%d messages, %v", len(list), err)
	}
	if list[5].m.GetFrom() != 1 || list[5].m.GetTo() != 2 || list[0].m.GetEntries()[1].GetType() != pb.EntryConfChangeV2 {
		t.Errorf("%v", list[5].m)
	}
	if _, err := parseFrame(frame, 1, 3); !errors.Is(err, ErrFrame) {
		t.Error("a frame for another node:", err)
	}
	whole := 0
	for n := range frame {
		if _, err := parseFrame(frame[:n], 1, 2); err == nil {
			whole++ // it ends where a message does
		} else if !errors.Is(err, ErrFrame) {
			t.Error(n, err)
		}
	}
	if whole != 6 {
		t.Errorf("%d beginnings of a frame with 6 messages were taken for frames", whole)
	}
}

// TestHostileFrames sends what no Raft sends.
func TestHostileFrames(t *testing.T) {
	c := newTrio(t, 2)
	c.found(300, "")
	one, entry := new(uint64(1)), (&item{index: 9, term: 1, data: []byte("x")}).entry()
	for name, m := range map[string]*pb.Message{
		"proposal":              {Type: pb.MsgProp.Enum(), Term: one, Entries: []*pb.Entry{entry}},
		"local":                 {Type: pb.MsgHup.Enum(), Term: one},
		"storage":               {Type: pb.MsgStorageAppendResp.Enum(), Term: one},
		"no term":               {Type: pb.MsgHeartbeat.Enum()},
		"read with a term":      {Type: pb.MsgReadIndex.Enum(), Term: one, Entries: []*pb.Entry{entry}},
		"read without a key":    {Type: pb.MsgReadIndex.Enum()},
		"gap":                   {Type: pb.MsgApp.Enum(), Term: one, Index: one, Entries: []*pb.Entry{entry}},
		"short context":         {Type: pb.MsgHeartbeatResp.Enum(), Term: one, Context: []byte("x")},
		"beginning of nothing":  {Type: pb.MsgSnap.Enum(), Term: one, Snapshot: &pb.Snapshot{}},
		"no beginning":          {Type: pb.MsgSnap.Enum(), Term: one},
		"beginning with a vote": {Type: pb.MsgVote.Enum(), Term: one, Snapshot: &pb.Snapshot{}},
	} {
		if err := c.hosts[1].Step(1, appendMessage(appendFrameHeader(nil, 2), 300, m)); !errors.Is(err, ErrFrame) {
			t.Errorf("%s: %v", name, err)
		}
	}
	// This one is well formed, and says that this node had acknowledged what it does not have.
	m := &pb.Message{Type: pb.MsgHeartbeat.Enum(), Term: new(c.hosts[1].Status(300).Term), Commit: new(uint64(99))}
	want(t, c.hosts[1].Step(1, appendMessage(appendFrameHeader(nil, 2), 300, m)), ErrBroken)
	want(t, c.hosts[1].Status(300).Broken, ErrBroken)
	want(t, c.hosts[1].Campaign(300), ErrBroken)
	want(t, c.hosts[1].Found(301, []NodeID{2}, nil), nil)
	want(t, c.hosts[1].Campaign(301), nil)
	c.tick(1)
	if s := c.hosts[1].Status(301); !s.Leading {
		t.Errorf("the other group: %+v", s)
	}
}

// FuzzFrames says that what can be read is written again with the same bytes, and that a host
// takes whatever it is sent without a panic.
func FuzzFrames(f *testing.F) {
	f.Add(sampleFrame())
	f.Add([]byte{frameVersion, 2})
	f.Fuzz(func(t *testing.T, frame []byte) {
		list, err := parseFrame(frame, 1, 2)
		if err != nil {
			return
		}
		if !bytes.Equal(reencode(list), frame) {
			t.Errorf("%x becomes %x", frame, reencode(list))
		}
		c := newTrio(t, 2)
		c.found(300, "")
		_ = c.hosts[1].Step(1, frame) // the group may stand still behind it
		if _, err := c.hosts[1].Turn(func(NodeID, []byte) {}); err != nil {
			t.Error(err)
		}
		want(t, c.hosts[1].Close(), nil)
		open(t, options(2, c.disks[1])) // what it wrote makes sense
	})
}
