package groups

import "testing"

// TestMarks: an older copy of a log stops at the first frame of a peer that knows better, before it
// answers. A mark that the peer made up stops nobody.
func TestMarks(t *testing.T) {
	c := newTrio(t, 2)
	resume := func(h *Host, saved Marks) {
		if err := h.ResumeMarks(saved, false); err != nil {
			t.Fatal(err)
		}
		h.AnnounceMarks()
	}
	for _, h := range c.hosts {
		resume(h, Marks{})
	}
	c.found(1, "")
	old := c.disks[1].Clone()
	saved, _ := c.hosts[1].Marks()
	c.propose(1, "acknowledged")
	c.pump()
	known, _ := c.hosts[0].Marks()
	echo := func(m Mark) []byte { return appendMark(appendFrameHeader(nil, 2), echoGroup, m) }

	forged := known.Peers[2]
	forged.Lines += 100
	for _, m := range []Mark{known.Peers[2], forged} {
		if err := c.hosts[1].Step(1, echo(m)); err != nil {
			t.Fatalf("%+v: %v", m, err)
		}
	}

	o := options(2, old)
	o.Rand = options(9, old).Rand
	h := open(t, o)
	resume(h, saved)
	want(t, h.Step(1, echo(known.Peers[2])), ErrLostLog)
	_, err := h.Turn(func(NodeID, []byte) { t.Error("it sends a frame") })
	want(t, err, ErrDead)
}
