package server_test

import (
	"bytes"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/server"
)

// stalled is a client that reads nothing until it is resumed, or until the server ends its response.
type stalled struct {
	*httptest.ResponseRecorder
	began, resumed, cut, done chan struct{}
	begin, end                func()
}

func (s *stalled) Write(p []byte) (int, error) {
	s.begin()
	select {
	case <-s.resumed:
		return s.ResponseRecorder.Write(p)
	case <-s.cut:
		return 0, os.ErrDeadlineExceeded
	}
}

func (s *stalled) SetWriteDeadline(time.Time) error { s.end(); return nil }

// stall sends a request and returns when its response has begun.
func (r *running) stall(t *testing.T, as, method, path, body string) *stalled {
	s := &stalled{ResponseRecorder: httptest.NewRecorder(), began: make(chan struct{}), resumed: make(chan struct{}), cut: make(chan struct{}), done: make(chan struct{})}
	s.begin, s.end = sync.OnceFunc(func() { close(s.began) }), sync.OnceFunc(func() { close(s.cut) })
	q := httptest.NewRequestWithContext(t.Context(), method, path, strings.NewReader(body))
	q.Header.Set("Authorization", "Bearer "+as)
	q.Header.Set("Content-Type", "application/json")
	go func() {
		defer close(s.done)
		r.handler.ServeHTTP(s, q)
	}()
	t.Cleanup(func() { s.end(); <-s.done })
	<-s.began
	return s
}

func TestStalledDownloadsGiveUpTheirChunks(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 16 << 20}) // 1 MiB of responses for each caller
	r.handler.SetDownloadWait(time.Minute)
	r.handler.SetPause(time.Hour)
	value := make([]byte, 512<<10)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // never fails
	r.do(t, "PUT", "/values/main/a", bytes.NewReader(value))
	var clients []*stalled
	for range 6 {
		clients = append(clients, r.stall(t, token, "GET", "/values/main/a", ""))
		if held := r.handler.Held(); held == 0 || held > 1<<20 {
			t.Errorf("%d downloads hold %d bytes", len(clients), held)
		}
	}
	for i, c := range clients {
		close(c.resumed)
		if <-c.done; !bytes.Equal(c.Body.Bytes(), value) {
			t.Errorf("download %d: status %d, %d bytes", i, c.Code, c.Body.Len())
		}
	}
	if held := r.handler.Held(); held != 0 {
		t.Errorf("%d bytes are still held", held)
	}
}

func TestEveryLargeResponseCountsAgainstTheShare(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 16 << 20})
	r.handler.SetDownloadWait(time.Millisecond)
	r.handler.SetPause(time.Hour)
	r.put(t, "a", strings.Repeat("x", 200<<10), "small", "v")
	const get = `{"vault":"main","key":"a"}`
	for range 2 {
		r.stall(t, token, "POST", ledgerAPI+"Get", get)
	}
	for _, c := range [][3]string{
		{"POST", ledgerAPI + "Get", get},
		{"POST", ledgerAPI + "List", `{"vault":"main"}`},
		{"POST", ledgerAPI + "ListVersions", get},
		{"POST", ledgerAPI + "ListRecords", `{"vault":"main"}`},
		{"POST", ledgerAPI + "Diff", `{"vault":"main","from":{"seq":1}}`},
		{"POST", ledgerAPI + "Prove", `{"vault":"main","subject":"a"}`},
		{"GET", "/values/main/a"},
		{"GET", "/records/main/2/0"},
		{"GET", "/log/main/tile/entries/000.p/2"},
		{"GET", "/sync/main/delta"},
	} {
		if w := (sample{method: c[0], path: c[1], body: c[2]}).send(t, r, "Content-Type", "application/json"); w.Code != 503 || w.Header().Get("Retry-After") == "" {
			t.Errorf("%s: %d, expected 503 with Retry-After", c[1], w.Code)
		}
	}
	other := r.grant(t, server.Grant{Actor: "other", Roles: []string{"read"}})
	for _, c := range [][3]string{{"GET", "a", other}, {"GET", "small", token}, {"PUT", "b", token}} {
		if a, _ := r.do(t, c[0], "/values/main/"+c[1], nil, "Authorization", "Bearer "+c[2]); a.StatusCode != http.StatusOK {
			t.Errorf("%s %s is held up: %s", c[0], c[1], a.Status)
		}
	}
}

func TestSlowReadersDoNotStarveOthers(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 1 << 20}) // one response below fills the budget
	r.handler.SetDownloadWait(time.Minute)
	r.handler.SetPause(1500 * time.Millisecond) // a response is revoked after a third of that
	r.put(t, "a", strings.Repeat("x", 200<<10))
	slow := r.stall(t, r.grant(t, server.Grant{Actor: "slow", Roles: []string{"read"}}), "POST", ledgerAPI+"Get", `{"vault":"main","key":"a"}`)
	if a, _ := r.do(t, "GET", "/values/main/a", nil); a.StatusCode != http.StatusOK {
		t.Errorf("another caller: %s", a.Status)
	}
	select {
	case <-slow.cut:
	default:
		t.Error("both responses were in memory at once")
	}
}
