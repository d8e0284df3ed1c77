package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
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
