package tenants

import (
	"context"
	"io"
	"sync/atomic"
	"testing"
)

func TestRelayIsBoundedAndEndsWithItsWorker(t *testing.T) {
	t.Parallel()
	var ended atomic.Int32
	s := &Supervisor{Provide: func(context.Context, string, map[Setting]string) (Provision, error) {
		return Provision{Relay: func(ctx context.Context, conn io.ReadWriteCloser) {
			defer conn.Close()
			<-ctx.Done()
			ended.Add(1)
		}}, nil
	}}
	stopping, stop := context.WithCancel(t.Context())
	run, err := s.provide(stopping, "acme")
	if stop(); err != nil || run.ctx.Err() != nil {
		t.Fatalf("a worker that is asked to stop has no relay: %v", err)
	}
	for range maxRelayed {
		conn, err := run.relay(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if _, err := run.relay(stopping); err == nil {
		t.Error("a connection beyond the limit was made")
	}
	if run.end(); ended.Load() != maxRelayed {
		t.Errorf("only %d requests have ended", ended.Load())
	}
}
