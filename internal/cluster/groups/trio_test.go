package groups

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/cryptotest"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/simnet"
)

// trio is a few hosts over a network that does what it should.
type trio struct {
	t     testing.TB
	disks []*fsx.Mem
	hosts []*Host
	out   []Output // of each host since reset, one after the other
	// watch is told of each frame that is sent.
	watch func(from, to NodeID, frame []byte)
}

func options(n NodeID, d fsx.Disk) Options {
	return Options{Node: n, Log: record.VaultID{byte(n)}, Dir: folder(d), Rand: random{simnet.New(uint64(n)).Rand}, FileBytes: 1 << 16}
}

func open(t testing.TB, o Options) *Host {
	t.Helper()
	h, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func newTrio(t testing.TB, n int) *trio {
	if t, ok := t.(*testing.T); ok {
		cryptotest.SetGlobalRandom(t, 1)
	}
	c := &trio{t: t, out: make([]Output, n)}
	for i := range n {
		c.disks = append(c.disks, fsx.NewMem())
		c.hosts = append(c.hosts, open(t, options(NodeID(i+1), c.disks[i])))
	}
	return c
}

// found starts a group on all hosts, and lets the first one lead it.
func (c *trio) found(g GroupID, data string) {
	c.t.Helper()
	var members []NodeID
	for i := range c.hosts {
		members = append(members, NodeID(i+1))
	}
	for _, h := range c.hosts {
		if err := h.Found(g, members, []byte(data)); err != nil {
			c.t.Fatal(err)
		}
	}
	if err := c.hosts[0].Campaign(g); err != nil {
		c.t.Fatal(err)
	}
	c.pump()
	if s := c.hosts[0].Status(g); !s.Leading {
		c.t.Fatalf("group %d: %+v", g, s)
	}
}

// pump lets all turns happen and all frames arrive, until nobody has anything to do.
func (c *trio) pump() {
	c.t.Helper()
	type letter struct {
		from, to NodeID
		frame    []byte
	}
	for {
		var post []letter
		for i, h := range c.hosts {
			if h == nil || !h.Ready() {
				continue
			}
			from := NodeID(i + 1)
			out, err := h.Turn(func(to NodeID, frame []byte) {
				post = append(post, letter{from, to, frame})
				if c.watch != nil {
					c.watch(from, to, frame)
				}
			})
			if err != nil {
				c.t.Fatal(err)
			}
			o := &c.out[i]
			o.Installs = append(o.Installs, out.Installs...)
			o.Committed = append(o.Committed, out.Committed...)
			o.Roles = append(o.Roles, out.Roles...)
			o.Reads = append(o.Reads, out.Reads...)
		}
		if len(post) == 0 && !slices.ContainsFunc(c.hosts, func(h *Host) bool { return h != nil && h.Ready() }) {
			return
		}
		for _, l := range post {
			if int(l.to) <= len(c.hosts) && c.hosts[l.to-1] != nil {
				if err := c.hosts[l.to-1].Step(l.from, l.frame); err != nil {
					c.t.Fatal(err)
				}
			}
		}
	}
}

func (c *trio) tick(n int) {
	for range n {
		for _, h := range c.hosts {
			if h != nil {
				h.Tick()
			}
		}
		c.pump()
	}
}

func (c *trio) propose(g GroupID, data string) uint64 {
	c.t.Helper()
	for _, h := range c.hosts {
		if s := h.Status(g); s.Leading {
			index, err := h.Propose(g, s.Term, []byte(data))
			if err != nil {
				c.t.Fatal(err)
			}
			return index
		}
	}
	c.t.Fatalf("nobody leads group %d", g)
	return 0
}

// text says what a host was handed out of a group.
func text(out Output, g GroupID) (s string) {
	for _, c := range out.Committed {
		for _, e := range c.Entries {
			if c.Group == g {
				s += fmt.Sprintf("%d:%s ", e.Index, e.Data)
			}
		}
	}
	return s
}

func want(t *testing.T, err, target error) {
	t.Helper()
	if !errors.Is(err, target) {
		t.Errorf("got %v, wanted %v", err, target)
	}
}
