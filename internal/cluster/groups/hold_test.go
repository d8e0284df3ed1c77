package groups

import "testing"

// TestHoldCommits counts frames: with steady proposals each costs one to and one from every other
// node, and the others learn of the last one by Tell, or at once if one of them reads.
func TestHoldCommits(t *testing.T) {
	c := newTrio(t, 3)
	for i, h := range c.hosts {
		if err := h.Close(); err != nil {
			t.Fatal(err)
		}
		o := options(NodeID(i+1), c.disks[i])
		o.HoldCommits = true
		c.hosts[i] = open(t, o)
	}
	c.found(1, "")
	c.tick(hurryTicks)
	frames := 0
	c.watch = func(NodeID, NodeID, []byte) { frames++ }
	last := ""
	for _, data := range []string{"a", "b", "c"} {
		c.out = make([]Output, 3)
		c.propose(1, data)
		c.pump()
		if got := text(c.out[1], 1); got != last {
			t.Errorf("with %s the second node was handed %q, wanted %q", data, got, last)
		}
		last = text(c.out[0], 1)
	}
	if frames != 3*4 {
		t.Errorf("%d frames for three entries, wanted 4 for each", frames)
	}
	leader := c.hosts[0]
	send := func(to NodeID, frame []byte) {
		if err := c.hosts[to-1].Step(1, frame); err != nil {
			t.Fatal(err)
		}
	}
	c.out = make([]Output, 3)
	for range 2 {
		if !leader.Holds() {
			t.Fatal("nothing is held back")
		}
		leader.Tell(send)
	}
	c.pump()
	if got := text(c.out[1], 1); got != last || leader.Holds() {
		t.Errorf("Tell brings %q, wanted %q; more is held back: %v", got, last, leader.Holds())
	}

	c.propose(1, "d")
	c.pump()
	c.out = make([]Output, 3)
	if err := c.hosts[1].ReadIndex(1, 7); err != nil {
		t.Fatal(err)
	}
	c.pump()
	if got := text(c.out[1], 1); got == "" || len(c.out[1].Reads) != 1 {
		t.Errorf("who reads was handed %q, and the answers %+v", got, c.out[1].Reads)
	}
	c.propose(1, "e")
	c.pump()
	if leader.Holds() {
		t.Error("something is held back from a node that reads")
	}
}
