package cluster

import (
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// TestGather lets writers wait for each answer, and begin again a moment later, as over a network.
// They share their groups; otherwise each would wait for the group of the others too.
func TestGather(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 7, "", "", "")
		l.start()
		l.found("main", "")
		n := l.leader().now().node.Load()
		v, err := n.Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		const writers, writes = 4, 50
		before := v.View().Size()
		var all sync.WaitGroup
		for w := range writers {
			all.Go(func() {
				for i := range writes {
					time.Sleep(50 * time.Microsecond)
					l.put(n, "main", fmt.Sprint(w, "/", i), "v")
				}
			})
		}
		all.Wait()
		// Each group ends with a record of its own.
		if groups := v.View().Size() - before - writers*writes; groups > writes*5/4 {
			t.Errorf("%d writers wrote %d times each, in %d groups", writers, writes, groups)
		}
		l.stop(l.machines...)
	})
}
