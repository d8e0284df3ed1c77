package server_test

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// commitStream opens a stream of commits. The Go client does not notice the end of its
// context while it has nothing to send, so a server that does not either gets a late end.
func commitStream(ctx context.Context, t *testing.T, r *running) *connect.BidiStreamForClient[ledgerpb.CommitRequest, ledgerpb.CommitStreamResponse] {
	t.Helper()
	h2 := &http.Transport{Protocols: new(http.Protocols)}
	h2.Protocols.SetUnencryptedHTTP2(true)
	stream := ledgerpbconnect.NewLedgerServiceClient(cmp.Or(r.h2, &http.Client{Transport: h2}), r.URL, connect.WithGRPC()).CommitStream(ctx)
	stream.RequestHeader().Set("Authorization", "Bearer "+token)
	late := time.AfterFunc(20*time.Second, func() { _ = stream.CloseRequest() })
	t.Cleanup(func() { late.Stop() })
	return stream
}

// TestDrainEndsCommitStreams: a client that keeps its stream open and says nothing does not
// keep the server from its end, and has the answers to all that it sent.
func TestDrainEndsCommitStreams(t *testing.T) {
	r := start(t, server.Options{})
	stream := commitStream(t.Context(), t, r)
	commit := func() {
		t.Helper()
		if err := stream.Send(&ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Append{Append: &ledgerpb.Append{Value: &ledgerpb.Append_Text{Text: "v"}}}}}}); err != nil {
			t.Fatal(err)
		}
	}
	for range 100 {
		commit()
	}
	for i := range 100 {
		if a, err := stream.Receive(); err != nil || a.Receipt == nil {
			t.Fatalf("answer %d: %v, %v", i, a, err)
		}
	}
	r.handler.Drain()
	if a, err := stream.Receive(); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("at the end: %v, %v", a, err)
	}
}

// TestCommitStreamDeadline: a stream ends at its deadline, whatever its client does.
func TestCommitStreamDeadline(t *testing.T) { inFakeTime(t, testCommitStreamDeadline) }

func testCommitStreamDeadline(t *testing.T) {
	r := startInMemory(t, server.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	stream := commitStream(ctx, t, r)
	began := time.Now()
	if err := stream.Send(&ledgerpb.CommitRequest{}); err != nil {
		t.Fatal(err)
	}
	if a, err := stream.Receive(); err != nil || a.Code == "" {
		t.Fatalf("%v, %v", a, err)
	}
	if a, err := stream.Receive(); connect.CodeOf(err) != connect.CodeDeadlineExceeded || time.Since(began) > 10*time.Second {
		t.Errorf("after %v: %v, %v", time.Since(began), a, err)
	}
}

// TestCommitStreamsThatEnd: a client may let go of a stream while the server still ends it, and
// takes nobody with him.
func TestCommitStreamsThatEnd(t *testing.T) {
	tally.FromCI(t)
	r := start(t, server.Options{})
	c := r.client(token)
	var all sync.WaitGroup
	for range 64 {
		all.Go(func() {
			for range 30 {
				stream := c.CommitStream(t.Context())
				if err := stream.Send(&ledgerpb.CommitRequest{}); err != nil {
					t.Error(err)
				}
				if _, err := stream.Receive(); err != nil {
					t.Error(err)
				}
				_ = stream.CloseRequest()
				_ = stream.CloseResponse()
			}
		})
	}
	all.Wait()
}

// TestHealthBodies: a stranger whose request does not end keeps nobody, and least of all the end
// of the server.
func TestHealthBodies(t *testing.T) { inFakeTime(t, testHealthBodies) }

func testHealthBodies(t *testing.T) {
	for _, drain := range []bool{false, true} {
		r := startInMemory(t, server.Options{})
		if !drain {
			r.handler.SetPause(600 * time.Millisecond)
		}
		from, to := io.Pipe()
		q, err := http.NewRequestWithContext(t.Context(), "POST", r.URL+"/grpc.health.v1.Health/Check", from)
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Content-Type", "application/json")
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			if a, err := r.h2.Do(q); err == nil {
				_ = a.Body.Close()
			}
		}()
		if _, err := to.Write([]byte("{")); err != nil {
			t.Fatal(err)
		}
		eventually(t, "it has begun", func() bool { return drain == (r.handler.Held() > 0) })
		if drain {
			r.handler.Drain()
		}
		select {
		case <-ended:
		case <-time.After(3 * time.Second):
			t.Errorf("at the end of the server: %v: it is still under way", drain)
		}
		_ = to.Close()
	}
}
