package groups

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
	"graven/internal/testkit/tally"
)

// TestAgree goes through the life of a group: founded, written, read on every node, led by another
// one, cut, restarted, removed.
func TestAgree(t *testing.T) {
	c := newTrio(t, 3)
	c.found(7, "nothing")
	for i := range 5 {
		if index := c.propose(7, fmt.Sprint("x", i)); index != uint64(3+i) {
			t.Errorf("proposal %d has index %d", i, index)
		}
	}
	c.pump()
	for i, h := range c.hosts {
		if got, want := text(c.out[i], 7), "2: 3:x0 4:x1 5:x2 6:x3 7:x4 "; got != want {
			t.Errorf("host %d was handed %q, wanted %q", i+1, got, want)
		}
		if err := h.ReadIndex(7, uint64(40+i)); err != nil {
			t.Error(err)
		}
	}
	c.pump()
	for i := range c.hosts {
		if r := c.out[i].Reads; len(r) != 1 || r[0] != (Read{Group: 7, Ctx: uint64(40 + i), Index: 7}) {
			t.Errorf("host %d: reads %+v", i+1, r)
		}
	}

	// Only the leader proposes, and only in its term.
	term := c.hosts[0].Status(7).Term
	_, err := c.hosts[1].Propose(7, term, []byte("y"))
	want(t, err, ErrNotLeader)
	_, err = c.hosts[0].Propose(7, term-1, []byte("y"))
	want(t, err, ErrNotLeader)
	_, err = c.hosts[0].Propose(7, term, nil)
	want(t, err, ErrInvalid)
	_, err = c.hosts[0].Propose(8, term, []byte("y"))
	want(t, err, ErrUnknown)
	want(t, c.hosts[0].Found(7, nil, nil), ErrExists)
	want(t, c.hosts[0].Found(9, []NodeID{2, 3}, nil), ErrInvalid)
	want(t, c.hosts[0].Found(9, []NodeID{1, 1}, nil), ErrInvalid)
	want(t, c.hosts[0].Cut(7, 8, nil), ErrInvalid)
	want(t, c.hosts[0].Transfer(7, 9), ErrInvalid)
	want(t, c.hosts[1].Transfer(7, 1), ErrNotLeader)

	want(t, c.hosts[0].Transfer(7, 2), nil)
	_, err = c.hosts[0].Propose(7, term, []byte("y"))
	want(t, err, ErrBusy)
	c.pump()
	s := c.hosts[1].Status(7)
	if !s.Leading || s.Term != term+1 || len(s.Peers) != 2 || s.Peers[1] != (Peer{Node: 3, Match: 8, Active: true}) {
		t.Errorf("after the transfer: %+v", s)
	}

	// A cut takes what is in front of it; a restart hands out the rest again.
	want(t, c.hosts[2].Cut(7, 5, []byte("up to five")), nil)
	c.pump()
	want(t, c.hosts[2].Close(), nil)
	c.hosts[2] = open(t, options(3, c.disks[2]))
	s = c.hosts[2].Status(7)
	if s.First != 6 || s.Last != 8 || s.Commit != 8 || s.Applied != 5 || string(s.Begin.Data) != "up to five" {
		t.Errorf("after a restart: %+v", s)
	}
	var known []uint64
	want(t, c.hosts[2].Entries(7, 0, 100, func(e Entry) error { known = append(known, e.Index); return nil }), nil)
	if !slices.Equal(known, []uint64{6, 7, 8}) {
		t.Errorf("the log knows %v", known)
	}
	c.out[2] = Output{}
	c.pump()
	if got, want := text(c.out[2], 7), "6:x3 7:x4 8: "; got != want {
		t.Errorf("after a restart it was handed %q, wanted %q", got, want)
	}

	want(t, c.hosts[2].Remove(7), nil)
	want(t, c.hosts[2].Remove(7), ErrUnknown)
	c.pump()
	want(t, c.hosts[2].Close(), nil)
	if h := open(t, options(3, c.disks[2])); len(h.Groups()) != 0 {
		t.Errorf("groups %v after all were removed", h.Groups())
	}
}

// TestMembers lets nodes join a group whose log does not reach back any more, and leave it.
func TestMembers(t *testing.T) {
	c := newTrio(t, 4)
	for _, h := range c.hosts[:1] {
		want(t, h.Found(1, []NodeID{1}, []byte("first")), nil)
	}
	for _, h := range c.hosts[1:] {
		want(t, h.Found(1, nil, nil), nil)
	}
	lead := c.hosts[0]
	want(t, lead.Campaign(1), nil)
	c.pump()
	for i := range 5 {
		c.propose(1, fmt.Sprint(i))
	}
	c.pump()
	want(t, lead.Cut(1, 4, []byte("four")), nil)
	c.pump()
	members := func() string {
		c.tick(12)
		return fmt.Sprint(lead.Status(1).Members)
	}
	want(t, lead.ChangeMembers(1, Change{Learners: []NodeID{2}}), nil)
	want(t, lead.ChangeMembers(1, Change{Learners: []NodeID{3}}), ErrBusy)
	if m := members(); m != "{[1] [] [2] []}" {
		t.Error(m)
	}
	if in := c.out[1].Installs; len(in) != 1 || in[0].Index != 4 || string(in[0].Data) != "four" || in[0].From != 1 {
		t.Errorf("the one who joined was sent %+v", in)
	}
	if got := text(c.out[1], 1); !strings.HasPrefix(got, "5:2 6:3 7:4 8: ") {
		t.Errorf("the one who joined was handed %q", got)
	}
	want(t, lead.ChangeMembers(1, Change{Voters: []NodeID{2, 3}, Learners: []NodeID{4}}), nil)
	if m := members(); m != "{[1 2 3] [] [4] []}" {
		t.Error(m)
	}
	for _, bad := range []Change{{}, {Voters: []NodeID{0}}, {Voters: []NodeID{4}, Remove: []NodeID{4}}, {Remove: []NodeID{1, 2, 3}}} {
		want(t, lead.ChangeMembers(1, bad), ErrInvalid)
	}
	want(t, lead.ChangeMembers(1, Change{Remove: []NodeID{1, 4}}), nil)
	c.tick(40)
	c.propose(1, "without the first")
	c.pump()
	for i, h := range c.hosts[1:3] {
		if m := fmt.Sprint(h.Status(1).Members); m != "{[2 3] [] [] []}" || !strings.Contains(text(c.out[i+1], 1), "without the first") {
			t.Errorf("node %d: %s, %s", i+2, m, text(c.out[i+1], 1))
		}
	}
}

// TestOneSync counts what a turn costs, and looks when frames leave.
func TestOneSync(t *testing.T) {
	c := newTrio(t, 3)
	const groups = 50
	var events []string
	for i, d := range c.disks {
		want(t, c.hosts[i].Close(), nil)
		c.hosts[i] = open(t, options(NodeID(i+1), fsx.Fault(d, func(call fsx.Call) error {
			if call.Op == "sync" {
				events = append(events, fmt.Sprint("sync ", i+1))
			}
			return nil
		})))
	}
	for g := range GroupID(groups) {
		c.found(g+1, "")
	}
	for g := range GroupID(groups) {
		c.propose(g+1, "x")
	}
	events = nil
	c.watch = func(from, to NodeID, frame []byte) {
		list, err := parseFrame(frame, from, to)
		if err != nil {
			t.Error(err)
		}
		events = append(events, fmt.Sprintf("%d %v %d>%d", len(list), list[0].m.GetType(), from, to))
	}
	c.pump()
	got := strings.Join(events[:min(7, len(events))], ", ")
	if want := "50 MsgApp 1>2, 50 MsgApp 1>3, sync 1, sync 2, 50 MsgAppResp 2>1, sync 3, 50 MsgAppResp 3>1"; got != want {
		t.Errorf("got    %s\nwanted %s", got, want)
	}
	if n := strings.Count(strings.Join(events, ","), "sync"); n != 3 {
		t.Errorf("%d syncs for one write in each of %d groups on 3 nodes: %v", n, groups, events)
	}
}

// TestDead says that nothing leaves a host whose disk failed, but for what promises nothing.
func TestDead(t *testing.T) {
	for _, op := range []string{"write", "sync"} {
		c := newTrio(t, 3)
		armed := false
		want(t, c.hosts[1].Close(), nil)
		c.hosts[1] = open(t, options(2, fsx.Fault(c.disks[1], func(call fsx.Call) error {
			if armed && call.Op == op {
				return fsx.ErrIO
			}
			return nil
		})))
		c.found(1, "")
		c.propose(1, "x")
		var frames [][]byte
		_, err := c.hosts[0].Turn(func(to NodeID, frame []byte) {
			if to == 2 {
				frames = append(frames, frame)
			}
		})
		want(t, err, nil)
		h := c.hosts[1]
		for _, f := range frames {
			want(t, h.Step(1, f), nil)
		}
		armed = true
		_, err = h.Turn(func(NodeID, []byte) { t.Errorf("%s failed, and something was sent", op) })
		want(t, err, fsx.ErrIO)
		want(t, err, ErrDead)
		armed = false
		_, err = h.Turn(nil)
		for _, err := range []error{err, h.Found(2, nil, nil), h.Remove(1), h.Step(1, frames[0]), h.Campaign(1), h.ReadIndex(1, 1), h.Cut(1, 1, nil)} {
			want(t, err, ErrDead)
		}
		if h.Tick(); h.Ready() {
			t.Error("a dead host has something to do")
		}
		want(t, h.Close(), nil)
	}
}

// TestLogStaysSmall writes into one group among quiet ones, and restarts again and again: old files
// are held by the quiet ones, whose entries must move.
func TestLogStaysSmall(t *testing.T) {
	tally.FromCI(t)
	c := newTrio(t, 1)
	const quiet = 40
	for g := range GroupID(quiet + 1) {
		c.found(g+1, "begin")
		c.propose(g+1, fmt.Sprint("of group ", g+1))
	}
	c.pump()
	files := func() int {
		list, err := folder(c.disks[0]).ReadDir(".")
		want(t, err, nil)
		return len(list)
	}
	big := strings.Repeat("x", 9000)
	for i := range 400 {
		index := c.propose(1, big)
		c.pump()
		want(t, c.hosts[0].Cut(1, index-1, nil), nil)
		c.pump()
		if i%5 == 0 {
			want(t, c.hosts[0].Close(), nil)
			c.hosts[0] = open(t, options(1, c.disks[0]))
			c.tick(25)
		}
	}
	if n := files(); n > 3*spareFiles {
		t.Errorf("%d files of %d bytes", n, 1<<16)
	}
	c.out[0] = Output{}
	want(t, c.hosts[0].Close(), nil)
	c.hosts[0] = open(t, options(1, c.disks[0]))
	c.pump()
	for g := GroupID(2); g <= quiet+1; g++ {
		if got := text(c.out[0], g); !strings.HasPrefix(got, fmt.Sprintf("2: 3:of group %d ", g)) {
			t.Errorf("group %d has %q", g, got)
		}
	}
}

// TestDamagedLog refuses a log that lost what it may have promised.
func TestDamagedLog(t *testing.T) {
	c := newTrio(t, 1)
	c.found(1, "")
	for range 20 {
		c.propose(1, strings.Repeat("x", 500))
		c.pump()
	}
	want(t, c.hosts[0].Close(), nil)
	f, err := folder(c.disks[0]).Append("wal-00000000", false)
	want(t, err, nil)
	_, err = f.WriteAt([]byte("rot"), 3000)
	want(t, errors.Join(err, f.Close()), nil)
	_, err = Open(options(1, c.disks[0]))
	want(t, err, wal.ErrDamaged)
}

// TestLostPromise lets a node forget what it acknowledged while too few nodes are there to decide
// anything. It and the leader must not keep each other busy: the pump would not end.
func TestLostPromise(t *testing.T) {
	c := newTrio(t, 5)
	c.found(1, "")
	c.hosts[2], c.hosts[3], c.hosts[4] = nil, nil, nil
	old := c.disks[1].Clone()
	c.propose(1, "acknowledged")
	c.pump()
	c.hosts[1] = nil
	c.propose(1, "sent in vain")
	c.pump()
	c.hosts[1] = open(t, options(2, old))
	c.propose(1, "refused")
	c.pump()
	if peer, has := c.hosts[0].Status(1).Peers[0], c.hosts[1].Status(1).Last; peer.Match <= has {
		t.Errorf("the leader counts on entry %d, and the node has %d: nothing was lost", peer.Match, has)
	}
}
