package cluster

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// writeSlowly writes a long value at node 1, which leads, while some nodes receive 40 kB a second. The value fits the
// network's buffer, because a writer that waits for it would stop the clock.
func writeSlowly(op *operator, slow ...groups.NodeID) (value string, err error) {
	random := make([]byte, 140<<10)
	rand.Read(random)
	for _, id := range slow {
		op.perByte.Store(id, 25*time.Microsecond)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value = hex.EncodeToString(random)
	return value, write(ctx, op.lab.node(0), "main", value)
}

// A long value takes many election timeouts to reach the followers. Their leader's heartbeats must not wait behind it.
func TestLongValueOnASlowLinkKeepsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		op := newOperator(t, 1, 3, false)
		l := op.lab
		l.leadAll()
		time.Sleep(5 * time.Second) // all connections are made
		written := make(chan error, 1)
		go func() {
			_, err := writeSlowly(op, 2, 3)
			written <- err
		}()
		for len(written) == 0 && !t.Failed() {
			time.Sleep(50 * time.Millisecond)
			l.must(l.node(0).loop.ask(func(h *groups.Host) error {
				if !h.Status(1).Leading {
					t.Error("node 1 has lost the leadership")
				}
				return nil
			}))
		}
		op.perByte.Clear()
		if err := <-written; err != nil {
			t.Error(err)
		}
	})
}

// fetchCounter counts the blocks that a node asks its peers for.
type fetchCounter struct {
	*Mesh
	fetches *atomic.Int64
}

func (c fetchCounter) Client(to groups.NodeID) *http.Client {
	return &http.Client{Transport: roundTrip(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/blocks/") {
			c.fetches.Add(1)
		}
		return c.Mesh.Client(to).Transport.RoundTrip(r)
	})}
}

// Node 3 hears that a group is decided while its block is still on the way.
func TestLongValueReachesASlowFollowerOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		op := newOperator(t, 1, 3, false)
		l, tune := op.lab, op.lab.tune
		var fetches atomic.Int64
		l.tune = func(o *Options, v *base.Options) {
			tune(o, v)
			o.Network = fetchCounter{o.Network.(*Mesh), &fetches}
		}
		slow := l.machines[2]
		slow.crash(false)
		l.start(slow)
		l.leadAll()
		time.Sleep(5 * time.Second) // all connections are made
		value, err := writeSlowly(op, slow.member.ID)
		l.must(err)
		if l.shows(slow, value[:1], value); fetches.Load() > 0 {
			t.Error("node 3 has fetched the block that the leader was bringing")
		}
	})
}
