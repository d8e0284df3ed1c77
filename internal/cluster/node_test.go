package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// TestTrio lets three nodes found a cluster and a vault, write, lose their leader, and agree.
func TestTrio(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, "", "", "")
		l.start()
		l.found("main", "")
		for i := range 50 {
			l.put(l.node(i%3), "main", fmt.Sprint("k", i), "v")
		}
		lead, err := l.node(0).Leader("main")
		if err != nil || lead.ID == 0 {
			t.Fatal(lead, err)
		}
		old := l.machines[lead.ID-1]
		l.stop(old)
		for i := range 50 {
			l.put(l.node(int(lead.ID)%3), "main", fmt.Sprint("l", i), "v")
		}
		l.start(old)
		var sizes []uint64
		for i := range 3 {
			l.until("reading", func(ctx context.Context) error {
				v, err := l.node(i).Barrier(ctx, "main")
				if err == nil {
					sizes = append(sizes, v.View().Size())
				}
				return err
			})
		}
		if len(sizes) != 3 || sizes[0] != sizes[1] || sizes[1] != sizes[2] || sizes[0] < 200 {
			t.Errorf("the replicas have %v records", sizes)
		}
		l.stop()
	})
}

// Leader says which node takes the writes of a vault now; an ID of 0: nobody.
func (n *Node) Leader(name string) (Member, error) {
	p, ok := n.directory.place(name)
	if !ok {
		return Member{}, fmt.Errorf("vault %q: %w", name, base.ErrNoVault)
	}
	now, err := n.watchdog.groups()
	if err != nil {
		return Member{}, err
	}
	var s groups.Status
	for _, g := range now.groups {
		if g.Group == p.Shard {
			s = g
		}
	}
	plan, _, _ := n.directory.snapshot()
	for _, m := range plan.Nodes {
		if m.ID == s.Leader || !s.Known && m.Region == p.Region {
			return m, nil
		}
	}
	return Member{}, nil
}
