package mesh_test

import (
	"context"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/cluster/mesh"
)

// TestUnreadBodiesStopNoFrames leaves several requests unread, as uploads that wait for a disk are.
func TestUnreadBodiesStopNoFrames(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	a := start(t, 1, ca.identity(t, "a"), nil)
	b := start(t, 2, ca.identity(t, "b"), func(o *mesh.Options) {
		o.Handler = http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	})
	introduce(a, b)
	eventually(t, "connected", func() bool { return a.status(t, b).Connected })
	var work sync.WaitGroup
	defer work.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const requests = 8
	var sent atomic.Int32
	for range requests {
		body, to := io.Pipe()
		defer to.Close()
		work.Go(func() {
			r, _ := http.NewRequestWithContext(ctx, http.MethodPut, "https://peer/upload", body)
			if answer, err := a.Client(2).Do(r); err == nil {
				answer.Body.Close()
			}
		})
		work.Go(func() {
			if _, err := to.Write(make([]byte, 1<<20)); err == nil {
				sent.Add(1)
			}
		})
	}
	eventually(t, "the bodies are sent", func() bool { return sent.Load() == requests })
	b.hears(t, a, "a vote")
}
