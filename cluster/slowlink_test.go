package cluster

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"testing"
	"testing/synctest"
	"time"

	"graven/cluster/groups"
)

// A long value takes many election timeouts to reach the followers. Their leader's heartbeats must not wait behind it.
func TestLongValueOnASlowLinkKeepsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		op := newOperator(t, 1, 3, false)
		l := op.lab
		l.leadAll()
		time.Sleep(5 * time.Second)
		term := func() (term uint64) {
			l.must(l.node(1).loop.ask(func(h *groups.Host) error { term = h.Status(1).Term; return nil }))
			return term
		}
		before, value := term(), make([]byte, 140<<10) // in hexadecimal, it still fits the buffer: a writer that waits would stop the clock
		rand.Read(value)
		op.perByte.Store(int64(25 * time.Microsecond))
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		err := write(ctx, l.node(0), "main", hex.EncodeToString(value))
		if op.perByte.Store(0); err != nil || term() != before {
			t.Errorf("term %d after term %d, and the write says: %v", term(), before, err)
		}
	})
}
