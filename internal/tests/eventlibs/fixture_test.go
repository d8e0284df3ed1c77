package eventlibs

import (
	"bytes"
	"compress/gzip"
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven"
	"graven/eventlog"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	streams "graven/internal/events/eventlog"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/retentiontest"
)

const (
	token      = "a-token-for-the-tests-0123456789"
	repository = "../../.."
)

type calls interface {
	AppendEvents(ctx context.Context, stream string, list []any, o events.AppendOptions) (*events.Appended, error)
	SearchEvents(ctx context.Context, q events.Query, o events.SearchOptions, found func(*events.Match) error) (*events.Result, error)
}

type writer interface {
	Write(ctx context.Context, event any) error
	Handler(o *slog.HandlerOptions) slog.Handler
	Flush(ctx context.Context) error
	Close(ctx context.Context) error
}

func newWriter(t testing.TB, to calls, o events.WriterOptions) (w writer) {
	t.Helper()
	var err error
	if c, remote := to.(*client.Client); remote {
		w, err = c.NewEventWriter("app", o)
	} else {
		w, err = to.(*eventlog.Log).NewEventWriter("app", o)
	}
	must(t, err)
	t.Cleanup(func() { _ = w.Close(t.Context()) }) // that context has ended
	return w
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type intercept func(w http.ResponseWriter, r *http.Request, honest http.Handler)

// site is a vault with a server. A test can set between to change what passes.
type site struct {
	*retentiontest.Fixture
	t       *testing.T
	url     string
	between atomic.Pointer[intercept]
}

func newSite(t *testing.T) *site {
	t.Helper()
	t.Parallel()
	s := &site{Fixture: retentiontest.New(t, base.Options{}), t: t}
	h, err := server.New(s.Store, server.Options{Token: token})
	must(t, err)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if between := s.between.Load(); between != nil {
			(*between)(w, r, h)
			return
		}
		h.ServeHTTP(w, r)
	}))
	t.Cleanup(h.Close)
	t.Cleanup(web.Close)
	s.url = web.URL
	return s
}

// onCommit intercepts the requests that commit.
func (s *site) onCommit(fn intercept) {
	s.between.Store(new(intercept(func(w http.ResponseWriter, r *http.Request, honest http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/Commit") {
			fn(w, r, honest)
		} else {
			honest.ServeHTTP(w, r)
		}
	})))
}

// loseAnswer lets a request happen, and answers like a proxy whose connection broke.
func loseAnswer(w http.ResponseWriter, r *http.Request, honest http.Handler) {
	honest.ServeHTTP(httptest.NewRecorder(), r)
	w.WriteHeader(http.StatusBadGateway)
}

// dial returns a new client, which does not retry by itself.
func (s *site) dial(secret string) *client.Client {
	c, err := client.New(client.Options{URL: s.url, Vault: "main", State: client.NoState, VKey: s.Vault.VKeys()[0], Token: secret, Patience: time.Nanosecond})
	must(s.t, err)
	return c
}

func (s *site) grant(prefix string, roles ...string) (secret string) {
	secret = server.NewToken()
	_, err := server.Grant{Credential: server.TokenCredential(secret), Actor: "shop", Roles: roles, Prefix: prefix}.Put(s.t.Context(), s.Vault, retention.Change{Actor: "a test"})
	must(s.t, err)
	return secret
}

func (s *site) set(change func(*events.Stream)) {
	_, err := streams.Open(s.t.Context(), s.Vault, "app", func(stream *events.Stream, isNew bool) {
		streams.Create(stream, isNew)
		change(stream)
	}, retentiontest.By)
	must(s.t, err)
}

func (s *site) bind(class, prefix string, encrypted, requireSubject bool) {
	s.Class(class, "none", retention.Governance, encrypted)
	b := retention.Binding{Class: class, Scope: retention.Scope{Kind: retention.OfPrefix, Value: prefix}, RequireSubject: requireSubject}
	_, err := retentionadmin.New(s.Vault).Bind(s.t.Context(), b, retentiontest.By)
	must(s.t, err)
}

// both runs a test with each library. start returns it as a newly started program has it.
func both(t *testing.T, test func(t *testing.T, s *site, start func() calls)) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) {
		s := newSite(t)
		test(t, s, func() calls { return &eventlog.Log{Vault: (*graven.Vault)(s.Vault), Actor: "shop"} })
	})
	t.Run("client", func(t *testing.T) {
		s := newSite(t)
		test(t, s, func() calls { return s.dial(token) })
	})
}

// stored returns the lines of the stream "app" by key. It shares no code with a search.
func stored(t testing.TB, v *vault.Vault) (lines []string) {
	t.Helper()
	w := v.View()
	for e, err := range w.List(ledger.Query{Prefix: []byte("events/app/")}) {
		must(t, err)
		if e.Type == events.PointerType {
			continue
		}
		text, err := retentiontest.Get(w, string(e.Key))
		must(t, err)
		if strings.HasSuffix(e.Type, "gzip=1") {
			r, err := gzip.NewReader(bytes.NewReader(text))
			must(t, err)
			text, err = io.ReadAll(r)
			must(t, err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.HasPrefix(e.Type, "application/vnd.graven.events.v4") {
				_, line, _ = strings.Cut(line, "\t")
			}
			lines = append(lines, strings.TrimSuffix(line, "\n"))
		}
	}
	return lines
}

func (s *site) expect(lines ...string) {
	s.t.Helper()
	if got := stored(s.t, s.Vault); !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(lines))) {
		s.t.Fatalf("the stream has %.200q, expected %.200q", got, lines)
	}
}

// reports collects what a writer gives up.
type reports struct {
	sync.Mutex
	lost, unknown []string
	warnings      chan string
}

func (r *reports) options(whenFull events.WhenFull) events.WriterOptions {
	r.warnings = make(chan string, 100)
	return events.WriterOptions{
		WhenFull: whenFull, MaxDelay: time.Hour, OnWarning: func(text string) { r.warnings <- text },
		OnUndelivered: func(u *events.Undelivered) {
			r.Lock()
			defer r.Unlock()
			to := &r.lost
			if u.Unknown {
				to = &r.unknown
			}
			for _, line := range u.Lines {
				*to = append(*to, string(line))
			}
		},
	}
}

func (r *reports) expect(t *testing.T, lost, unknown []string) {
	t.Helper()
	r.Lock()
	defer r.Unlock()
	if !slices.Equal(r.lost, lost) || !slices.Equal(r.unknown, unknown) {
		t.Fatalf("reported as lost %q and as unknown %q, expected %q and %q", r.lost, r.unknown, lost, unknown)
	}
}
