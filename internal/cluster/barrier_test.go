package cluster

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/testkit/simnet"
)

// A read at a follower must wait for acknowledged writes that the follower has not received yet.
// Without jitter, the leader's answer to the read arrives before the missing entries are sent again.
func TestBarrierWaitsForALaggingFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 34, nil, "", "", "")
		at, _ := l.node(0).directory.place("main")
		l.give(at.Shard, 1)
		l.net.be(simnet.Link{Delay: time.Millisecond})
		for round := range 5 { // a periodic heartbeat may let the follower catch up early in one of them
			want := fmt.Sprint("value ", round)
			l.net.cut(1, 3)
			l.put(l.node(0), "main", "k", want)
			l.net.heal()
			if got, err := get(t.Context(), l.node(2), "main", "k"); err != nil || got != want {
				t.Errorf("the follower read %q, %v; expected the acknowledged %q", got, err, want)
			}
		}
		l.stop()
	})
}
