package server_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/format/record"
	"graven/internal/server"
)

const longAgo, farAhead = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"

func tagOf(value string) string { return `"` + record.IDOf([]byte(value)).String() + `"` }

func TestConditionalRequests(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	tag := tagOf("value")
	for i, c := range []struct {
		method  string
		present bool
		status  int
		headers []string
	}{
		{"GET", true, 304, []string{"If-None-Match", `"x", W/` + tag}},
		{"HEAD", true, 304, []string{"If-Modified-Since", farAhead}},
		{"GET", true, 200, []string{"If-Modified-Since", longAgo}},
		{"GET", true, 412, []string{"If-Unmodified-Since", longAgo}},
		{"GET", true, 200, []string{"Range", "bytes=1-", "If-Range", `"x"`}},
		{"GET", true, 200, []string{"Range", "lines=1-2"}},
		{"GET", true, 206, []string{"Range", "bytes=0-0,3-"}},
		{"HEAD", true, 200, []string{"Range", "bytes=1-"}},
		{"GET", false, 404, []string{"If-Match", "*"}},
		{"PUT", true, 200, []string{"If-Match", `"x", ` + tag}},
		{"PUT", true, 412, []string{"If-Match", "W/" + tag}},
		{"PUT", true, 412, []string{"If-None-Match", "W/" + tag}},
		{"PUT", true, 200, []string{"If-Match", "*", "If-None-Match", `"x"`}},
		{"PUT", true, 412, []string{"If-Unmodified-Since", longAgo}},
		{"PUT", true, 200, []string{"If-Unmodified-Since", farAhead}},
		{"PUT", true, 412, []string{"If-None-Match", "*", "Expect", "100-continue"}},
		{"PUT", false, 200, []string{"If-None-Match", tag}},
		{"PUT", false, 412, []string{"If-Match", `"x", ` + tag}},
		{"DELETE", true, 200, []string{"If-Match", `"x", ` + tag}},
		{"DELETE", true, 412, []string{"If-Unmodified-Since", longAgo}},
		{"DELETE", false, 404, []string{"If-Match", tag}},
		{"DELETE", false, 404, []string{"If-Match", `"x"`}},
	} {
		s := sample{method: c.method, path: fmt.Sprint("/values/main/", i)}
		if c.present {
			r.put(t, fmt.Sprint(i), "value")
		}
		before := r.vault.View().Size()
		w := s.send(t, r, c.headers...)
		if h := w.Header(); w.Code != c.status || w.Code == 304 && (h.Get("ETag") != tag || h.Get("Cache-Control") != "private, no-cache" || h.Get("Vary") == "") {
			t.Errorf("%+v: %d %v %s", c, w.Code, h, w.Body)
		}
		if c.status > 200 && r.vault.View().Size() != before {
			t.Errorf("%+v has written something", c)
		}
	}
	first := sample{method: "GET", path: "/values/main/0"}
	h := first.send(t, r, "Want-Repr-Digest", "sha-256=5").Header()
	if w := first.send(t, r, "Range", "bytes=1-", "If-Range", h.Get("Last-Modified")); w.Body.String() != "alue" || h.Get("Repr-Digest") == "" {
		t.Errorf("If-Range with a date: %q; %v", w.Body, h)
	}
}

func TestListConditionsAreAtomicAndRepeatable(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "old")
	var all sync.WaitGroup
	var winners, winner atomic.Int64
	put := func(i int64) int {
		s := sample{method: "PUT", path: "/values/main/a", body: fmt.Sprint(i)}
		return s.send(t, r, "If-Match", `"x", `+tagOf("old"), "Idempotency-Key", s.body).Code
	}
	for i := range int64(16) {
		all.Go(func() {
			if put(i) == http.StatusOK {
				winners.Add(1)
				winner.Store(i)
			}
		})
	}
	all.Wait()
	size := r.vault.View().Size()
	if again := put(winner.Load()); winners.Load() != 1 || again != http.StatusOK || r.vault.View().Size() != size {
		t.Errorf("%d writes succeeded; the repetition gives %d", winners.Load(), again)
	}
}

func TestVary(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{PublicLogs: true, Origins: []string{"https://app.example"}, Gateway: "Graven-Credential"})
	for _, headers := range [][]string{nil, {"Origin", "https://app.example"}, {"Origin", "https://other.example"}, {"Accept-Encoding", "gzip"}} {
		for path, want := range map[string]string{
			"/log/main/tile/0/000.p/2":       "Origin, Graven-Tenant",
			"/log/main/tile/entries/000.p/2": "Origin, Graven-Tenant, Accept-Encoding",
			"/values/main/none":              "Origin, Graven-Tenant",
		} {
			if got := (sample{method: "GET", path: path}).send(t, r, headers...).Header().Get("Vary"); got != want {
				t.Errorf("%s %q: Vary is %q, expected %q", path, headers, got, want)
			}
		}
	}
	bundle := sample{method: "GET", path: "/log/main/tile/entries/000.p/2"}
	if bundle.send(t, r).Header().Get("ETag") == bundle.send(t, r, "Accept-Encoding", "gzip").Header().Get("ETag") {
		t.Error("two encodings share a strong entity tag")
	}
}

func TestPathsSurviveAProxy(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Console: http.NotFoundHandler()})
	const key = "/a//../b c+;%"
	sample{method: "PUT", path: "/values/main?key=" + url.QueryEscape(key), body: "v"}.send(t, r)
	if w := (sample{method: "GET", path: "/values/main/" + url.PathEscape(key)}).send(t, r); w.Body.String() != "v" {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	sample{method: "GET", path: "/values/main/a?key=b"}.refused(t, r, "more than one key")
	for _, path := range []string{"/", "/console", "/log/main", "/sync/main/files", "/graven.v1.LedgerService", "/grpc.health.v1.Health"} {
		if to := (sample{method: "GET", path: path}).send(t, r).Header().Get("Location"); strings.HasPrefix(to, "/") {
			t.Errorf("%s redirects to %s, without the prefix of a proxy", path, to)
		}
	}
	find := sample{method: "POST", path: ledgerAPI + "Find", body: frame(`{"vault":"main","value":` + tagOf("v") + `}`)}
	if h := find.send(t, r, "Content-Type", "application/connect+json").Header(); h.Get("X-Accel-Buffering") != "no" {
		t.Errorf("a stream may be buffered: %v", h)
	}
}
