package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/wire/ledgerpb"
)

// streamServer is a server that speaks HTTP/2, and counts the requests that reach it.
type streamServer struct {
	url     string
	handler *server.Server
	vault   *vault.Vault

	singles, streams atomic.Int64
}

// inFront stands between the network and the server for requests to one method.
type inFront map[string]func(w http.ResponseWriter, r *http.Request, next http.Handler)

func serveStreams(t testing.TB, o server.Options, front inFront) *streamServer {
	t.Helper()
	store, err := local.Create(t.Context(), filepath.Join(t.TempDir(), "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	s := &streamServer{}
	if s.vault, err = store.Vault(t.Context(), "main"); err != nil {
		t.Fatal(err)
	}
	o.Token = token
	if s.handler, err = server.New(store, o); err != nil {
		t.Fatal(err)
	}
	h := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		method := path.Base(r.URL.Path)
		switch method {
		case "Commit":
			s.singles.Add(1)
		case "CommitStream":
			s.streams.Add(1)
		}
		if f := front[method]; f != nil {
			f(w, r, s.handler)
		} else {
			s.handler.ServeHTTP(w, r)
		}
	}))
	h.Config.Protocols = new(http.Protocols)
	h.Config.Protocols.SetHTTP1(true)
	h.Config.Protocols.SetUnencryptedHTTP2(true)
	h.Start()
	t.Cleanup(h.Close)
	s.url = h.URL
	return s
}

// dial returns a client whose streams do not end with time.
func (s *streamServer) dial(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	o.Vault, o.VKey = "main", s.vault.VKeys()[0]
	if o.State == "" {
		o.State = client.NoState
	}
	if o.URL == "" {
		o.URL = s.url
	}
	if o.Token == "" && o.TokenFunc == nil {
		o.Token = token
	}
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	c.SetStreamTimes(time.Hour, time.Hour, time.Hour)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// streaming returns a client that sends every commit on a stream.
func (s *streamServer) streaming(t testing.TB, o client.Options) *client.Client {
	t.Helper()
	c := s.dial(t, o)
	if !c.OpenStream() {
		t.Fatal("no stream was opened")
	}
	return c
}

func (s *streamServer) expect(t *testing.T, singles, streams int64) {
	t.Helper()
	if a, b := s.singles.Load(), s.streams.Load(); a != singles || b != streams {
		t.Errorf("got %d single commits and %d streams, expected %d and %d", a, b, singles, streams)
	}
}

// editedWriter passes what a stream sends after its confirmation through edit.
type editedWriter struct {
	http.ResponseWriter
	confirmed bool
	edit      func([]byte) []byte
}

func (w *editedWriter) Write(p []byte) (int, error) {
	out := p
	if w.confirmed {
		out = w.edit(p)
	}
	_, err := w.ResponseWriter.Write(out)
	return len(p), err
}

func (w *editedWriter) Flush() {
	w.confirmed = true
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

func (w *editedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func editAnswers(edit func(w http.ResponseWriter, p []byte) []byte) inFront {
	return inFront{"CommitStream": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		next.ServeHTTP(&editedWriter{ResponseWriter: w, edit: func(p []byte) []byte { return edit(w, p) }}, r)
	}}
}

func TestOnlyConcurrentCommitsOpenAStream(t *testing.T) {
	var hold atomic.Bool
	opened := make(chan struct{})
	s := serveStreams(t, server.Options{}, inFront{
		"Commit": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if hold.Load() {
				<-opened
			}
			next.ServeHTTP(w, r)
		},
		"CommitStream": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			close(opened)
			next.ServeHTTP(w, r)
		},
	})
	c := s.dial(t, client.Options{})
	for range 5 {
		mustCommit(t, c, put("a", "1"))
	}
	s.expect(t, 5, 0)
	hold.Store(true)
	commitTogether(t, c, 4, 1)
	s.expect(t, 9, 1)
}

func commitTogether(t testing.TB, c *client.Client, callers, each int) {
	var all sync.WaitGroup
	value := strings.Repeat("v", 256)
	for g := range callers {
		all.Go(func() {
			for i := range each {
				if _, err := c.Commit(t.Context(), put(fmt.Sprint(g, "/", i), value)); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
}

func TestCommitsShareAStream(t *testing.T) {
	var asked atomic.Bool
	s := serveStreams(t, server.Options{}, inFront{
		"ProveConsistency": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			if asked.Swap(true) { // one request comes before the first commit
				t.Error("the stream's consistency proofs were not sufficient")
			}
			next.ServeHTTP(w, r)
		},
	})
	state := filepath.Join(t.TempDir(), "checkpoint")
	c := s.streaming(t, client.Options{State: state})
	tx := put("a", "1")
	first := mustCommit(t, c, tx)
	if again := mustCommit(t, c, tx); again.Seq != first.Seq || !again.Replayed {
		t.Errorf("the same transaction again: %+v", again)
	}
	commitTogether(t, c, 32, 4)
	s.expect(t, 0, 1)
	_, note := c.Checkpoint()
	if saved, err := os.ReadFile(state); err != nil || !bytes.Equal(saved, note) {
		t.Errorf("the state file has %q (%v), expected %q", saved, err, note)
	}
	metrics := httptest.NewRecorder()
	s.handler.Metrics().ServeHTTP(metrics, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if want := `graven_requests_total{code="ok",method="Commit"} 130`; !strings.Contains(metrics.Body.String(), want) {
		t.Errorf("the metrics lack %s", want)
	}

	mustCommit(t, c, put("large", strings.Repeat("v", 40<<10)))
	s.expect(t, 1, 1)
	if err := c.Close(); err != nil || c.OpenStream() {
		t.Errorf("a closed client has a stream: %v", err)
	}
	c.AwaitStreams()
	mustCommit(t, c, put("b", "1"))
	s.expect(t, 2, 1)
}

// describeError gives everything that a caller can learn from an error.
func describeError(err error) string {
	text := fmt.Sprintf("%T %v", errors.Unwrap(err), err)
	if e, ok := errors.AsType[*connect.Error](err); ok {
		text += fmt.Sprint(e.Code(), connect.IsWireError(e), e.Meta().Get("Retry-After"), errors.Is(err, client.ErrRule))
		for _, d := range e.Details() {
			text += fmt.Sprintf(" %s %x", d.Type(), d.Bytes())
		}
	}
	return text
}

func TestStreamRefusesAsACallDoes(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	shown := server.NewToken()
	grant := server.Grant{Credential: server.TokenCredential(shown), Actor: "shop", Roles: []string{"append", "read"}, Prefix: "a"}
	if _, err := grant.Put(t.Context(), s.vault, retention.Change{Actor: "test"}); err != nil {
		t.Fatal(err)
	}
	single, shared := s.dial(t, client.Options{Token: shown}), s.streaming(t, client.Options{Token: shown})
	used, reused, classed := put("a", "1"), put("a", "2"), put("a", "3")
	used.ID, reused.ID, classed.Class = "one", "one", "missing"
	mustCommit(t, shared, used)
	same := func(tx *client.Tx, code connect.Code) {
		t.Helper()
		_, want := single.Commit(t.Context(), tx)
		_, got := shared.Commit(t.Context(), tx)
		if got == nil || code != 0 && connect.CodeOf(got) != code || describeError(got) != describeError(want) {
			t.Errorf("on a stream: %s\nas a call: %s", describeError(got), describeError(want))
		}
	}
	same((&client.Tx{}).Put([]byte("a"), client.Bytes(nil), client.PutOptions{If: &record.Cond{Kind: record.Absent}}), connect.CodeFailedPrecondition)
	same(reused, connect.CodeFailedPrecondition)
	same(classed, 0)
	same(put("b", "1"), connect.CodePermissionDenied)
	mustCommit(t, shared, put("a", "4"))
	s.expect(t, 4, 1)
	if _, err := server.Revoke(t.Context(), s.vault, retention.Change{Actor: "test"}, grant.Credential); err != nil {
		t.Fatal(err)
	}
	same(put("a", "5"), connect.CodeUnauthenticated)
}

func TestStreamKeepsTheRateLimit(t *testing.T) {
	s := serveStreams(t, server.Options{Rate: 1e-6}, nil) // opening the stream uses the only request
	_, err := s.streaming(t, client.Options{Patience: 1}).Commit(t.Context(), put("a", "1"))
	if e, ok := errors.AsType[*connect.Error](err); !ok || e.Code() != connect.CodeUnavailable || e.Meta().Get("Retry-After") != "1" {
		t.Errorf("a commit above the rate: %v", err)
	}
	s.expect(t, 0, 1)
}

func TestBrokenStream(t *testing.T) {
	s := serveStreams(t, server.Options{}, editAnswers(func(w http.ResponseWriter, _ []byte) []byte {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Unix(1, 0)) // resets the stream
		return nil
	}))
	if r := mustCommit(t, s.streaming(t, client.Options{}), put("a", "1")); !r.Replayed {
		t.Error("a commit whose answer was lost happened again")
	}
	s.expect(t, 1, 1)
	c, tx := s.streaming(t, client.Options{Patience: 1}), put("b", "1")
	if _, err := c.Commit(t.Context(), tx); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("without a retry: %v", err)
	}
	if r := mustCommit(t, c, tx); !r.Replayed {
		t.Error("a commit whose answer was lost happened again")
	}
}

func TestSharedCommitKeepsItsContext(t *testing.T) {
	answering, release := make(chan struct{}), make(chan struct{})
	var first sync.Once
	s := serveStreams(t, server.Options{}, editAnswers(func(_ http.ResponseWriter, p []byte) []byte {
		first.Do(func() {
			close(answering)
			<-release
		})
		return p
	}))
	c := s.streaming(t, client.Options{Patience: 1})
	other := make(chan error, 1)
	go func() {
		_, err := c.Commit(t.Context(), put("other", "1"))
		other <- err
	}()
	<-answering
	size := s.vault.View().Size()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer cancel()
		_, _ = s.vault.Await(ctx, size)
	}()
	if _, err := c.Commit(ctx, put("a", "1")); !errors.Is(err, context.Canceled) || connect.CodeOf(err) != connect.CodeCanceled {
		t.Errorf("the cancelled commit: %v", err)
	}
	mustCommit(t, c, put("b", "1")) // not behind the silent stream
	close(release)
	if err := <-other; err != nil {
		t.Errorf("the other commit: %v", err)
	}
	c.AwaitStreams()
	s.expect(t, 1, 1)
}

func TestSharedReceiptIsVerified(t *testing.T) {
	s := serveStreams(t, server.Options{}, editAnswers(func(_ http.ResponseWriter, p []byte) []byte {
		return bytes.ReplaceAll(p, []byte("\nindex "), []byte("\nindex\t"))
	}))
	if _, err := s.streaming(t, client.Options{}).Commit(t.Context(), put("a", "1")); !errors.Is(err, client.ErrLie) {
		t.Errorf("a receipt with a changed proof: %v", err)
	}
}

func TestCommitsWithoutAStream(t *testing.T) {
	for name, f := range map[string]func(http.ResponseWriter, *http.Request, http.Handler){
		"an older server": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Header.Del("Graven-Stream")
			next.ServeHTTP(w, r)
		},
		"a server that refuses the header": func(w http.ResponseWriter, _ *http.Request, _ http.Handler) {
			w.WriteHeader(http.StatusBadRequest)
		},
		"a proxy that speaks HTTP/1 to the server": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.ProtoMajor = 1
			next.ServeHTTP(w, r)
		},
		"a proxy that buffers the request": func(_ http.ResponseWriter, r *http.Request, _ http.Handler) {
			if n, _ := io.Copy(io.Discard, r.Body); n > 0 {
				t.Error("a commit was sent on a stream that was not confirmed")
			}
		},
	} {
		s := serveStreams(t, server.Options{}, inFront{"CommitStream": f})
		c := s.dial(t, client.Options{Patience: 1})
		c.SetStreamTimes(time.Millisecond, 20*time.Millisecond, time.Hour)
		commitTogether(t, c, 8, 2)
		if c.OpenStream() {
			t.Errorf("%s: a stream was confirmed", name)
		}
		c.AwaitStreams()
		if n := s.singles.Load(); n != 16 {
			t.Errorf("%s: got %d single commits, expected 16", name, n)
		}
	}
}

func TestStreamFollowsTheTransport(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	secure := httptest.NewUnstartedServer(s.handler)
	secure.EnableHTTP2 = true
	secure.StartTLS()
	t.Cleanup(secure.Close)
	commitTogether(t, s.streaming(t, client.Options{URL: secure.URL, HTTP: secure.Client()}), 4, 1)

	old := httptest.NewServer(s.handler)
	t.Cleanup(old.Close)
	only := &http.Transport{Protocols: new(http.Protocols)}
	only.Protocols.SetHTTP1(true)
	defer only.CloseIdleConnections()
	for name, o := range map[string]client.Options{
		"the server":    {URL: old.URL},
		"the transport": {HTTP: &http.Client{Transport: only}},
	} {
		c := s.dial(t, o)
		if c.OpenStream() {
			t.Errorf("a stream is open, although %s speaks only HTTP/1", name)
		}
		commitTogether(t, c, 4, 1)
	}
}

func TestStreamEnds(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	idle := s.dial(t, client.Options{})
	idle.SetStreamTimes(time.Millisecond, time.Hour, time.Hour)
	idle.OpenStream()
	idle.AwaitStreams()
	s.expect(t, 0, 1)

	renewed := s.dial(t, client.Options{Patience: 1})
	renewed.SetStreamTimes(time.Hour, time.Hour, 0)
	renewed.OpenStream()
	commitTogether(t, renewed, 8, 4)
	if renewed.OpenStream(); s.streams.Load() < 3 {
		t.Error("an old stream was not replaced")
	}

	drained := s.streaming(t, client.Options{Patience: 1})
	s.handler.Drain()
	commitTogether(t, drained, 3, 2)
	drained.AwaitStreams()
}

// Only a chain that starts at the client's own checkpoint may advance it.
func TestAdvanceFollowsOneHistory(t *testing.T) {
	dir, copied := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "store")
	create(t, dir)
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(copied, "vaults/main/meta/keys/priv/log.skey"), 0o600); err != nil {
		t.Fatal(err)
	}
	history := func(dir, value string) (c *client.Client, links []string) {
		url, vkey := serve(t, dir)
		c = dial(t, url, vkey, "")
		writer := dial(t, url, vkey, "")
		size := mustCommit(t, c, put("a", value)).Checkpoint.Size
		for range 2 {
			next := mustCommit(t, writer, put("a", value)).Checkpoint.Size
			links, size = append(links, consistencyFrom(t, url, size)), next
		}
		return c, links
	}
	c, own := history(dir, "1")
	_, forked := history(copied, "2")
	before, _ := c.Checkpoint()
	c.Advance(append(forked, own[1], "no proof")...)
	if now, _ := c.Checkpoint(); now != before {
		t.Errorf("proofs outside the chain moved the checkpoint from %v to %v", before, now)
	}
	c.Advance(own...)
	if now, _ := c.Checkpoint(); now.Size != before.Size+4 {
		t.Errorf("the chain led from %d to %d records, expected 4 more", before.Size, now.Size)
	}
}

func consistencyFrom(t *testing.T, url string, size uint64) string {
	t.Helper()
	api, _, err := client.Raw(client.Options{URL: url, Token: token})
	if err != nil {
		t.Fatal(err)
	}
	a, err := api.ProveConsistency(t.Context(), connect.NewRequest(&ledgerpb.ProveConsistencyRequest{Vault: "main", OldSizes: []uint64{size}}))
	if err != nil {
		t.Fatal(err)
	}
	return a.Msg.Proofs[0]
}

// countedConn counts the writes to a connection.
type countedConn struct {
	net.Conn
	writes *atomic.Int64
}

func (c countedConn) Write(p []byte) (int, error) {
	c.writes.Add(1)
	return c.Conn.Write(p)
}

func TestLoneCommitIsOneWrite(t *testing.T) {
	var writes atomic.Int64
	way := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		return countedConn{conn, &writes}, err
	}}
	defer way.CloseIdleConnections()
	c := serveStreams(t, server.Options{}, nil).dial(t, client.Options{HTTP: &http.Client{Transport: way}})
	mustCommit(t, c, put("a", "0")) // the first one also fetches a checkpoint
	writes.Store(0)
	mustCommit(t, c, put("a", "1"))
	if n := writes.Load(); n != 1 {
		t.Errorf("the request took %d writes, expected 1", n)
	}
}

// BenchmarkConcurrentCommits compares 256 callers on a stream with the same callers making single calls.
func BenchmarkConcurrentCommits(b *testing.B) {
	const callers = 256
	for _, name := range []string{"stream", "calls"} {
		b.Run(name, func(b *testing.B) {
			way := &http.Transport{MaxIdleConnsPerHost: callers}
			defer way.CloseIdleConnections()
			c := serveStreams(b, server.Options{}, nil).streaming(b, client.Options{HTTP: &http.Client{Transport: way}})
			if name == "calls" {
				_ = c.Close()
			}
			b.ReportAllocs()
			b.ResetTimer()
			commitTogether(b, c, callers, (b.N+callers-1)/callers)
			b.StopTimer()
		})
	}
}
