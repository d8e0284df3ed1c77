package client_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/util/cleartext"
)

// tokens is a source that has one valid token, and can be made to return a wrong one first.
type tokens struct {
	valid atomic.Pointer[string]
	stale atomic.Int32 // how many of the next calls return a wrong token
}

func newTokens(valid string) *tokens {
	s := &tokens{}
	s.valid.Store(&valid)
	return s
}

func (s *tokens) get(context.Context) (string, error) {
	if s.stale.Add(-1) >= 0 {
		return server.NewToken(), nil
	}
	return *s.valid.Load() + "\r\n", nil
}

// grant makes a new token that may do everything until a time, or for ever.
func (s *streamServer) grant(t *testing.T, until time.Time) string {
	t.Helper()
	secret := server.NewToken()
	g := server.Grant{Credential: server.TokenCredential(secret), Actor: "ann", Roles: []string{"append", "read", "prove", "audit"}, Expires: until}
	if _, err := g.Put(t.Context(), s.vault, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
	return secret
}

func TestDeniedRequestGetsOneNewToken(t *testing.T) {
	sessions := inFront{"sessions": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.Header.Get("Authorization") != "Bearer "+token { // this server has no SQL, but refuses a wrong token
			next.ServeHTTP(w, r)
		}
	}}
	s, source, ctx := serveStreams(t, server.Options{}, sessions), newTokens(token), t.Context()
	c := s.dial(t, client.Options{TokenFunc: source.get})
	mustCommit(t, c, put("a", "1"))
	f, err := c.Lookup(ctx, []byte("a"), record.Moment{})
	if err != nil {
		t.Fatal(err)
	}
	large := make([]byte, client.MaxInline+1)
	for what, call := range map[string]func() error{
		"a read":     func() error { return errorOf(c.Get(ctx, []byte("a"), record.Moment{})) },
		"a commit":   func() error { return errorOf(c.Commit(ctx, put("b", "1"))) },
		"an upload":  func() error { return errorOf(c.Stage(ctx, bytes.NewReader(large), int64(len(large)))) },
		"a download": func() error { return errorOf(io.ReadAll(c.Value(ctx, []byte("a"), f.Version))) },
		"a search":   func() error { return errorOf(c.Search(ctx, client.SearchQuery{End: 1})) },
		"SQL": func() error {
			session, err := client.DialSQL(ctx, client.Options{URL: s.url, Vault: "main", State: client.NoState, TokenFunc: source.get})
			if err != nil {
				return err
			}
			return session.Close()
		},
	} {
		source.stale.Store(1)
		if err := call(); err != nil {
			t.Errorf("%s after a stale token: %v", what, err)
		}
		source.stale.Store(2)
		expectKinds(t, what+" after two stale tokens", call(), errvalue.ErrDenied)
	}
}

func TestStreamsOutliveTheirToken(t *testing.T) {
	t.Parallel()
	var streams atomic.Int32
	var afterOpening atomic.Pointer[func()]
	s := serveStreams(t, server.Options{}, inFront{"Follow": func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		streams.Add(1)
		(*afterOpening.Load())()
		next.ServeHTTP(w, r)
	}})
	// The log is quiet while two tokens expire, so no record counts as progress.
	start := time.Now().Truncate(time.Second)
	secrets := []string{s.grant(t, start.Add(3*time.Second)), s.grant(t, start.Add(5*time.Second)), s.grant(t, time.Time{})}
	source := newTokens(secrets[0])
	c, next := s.streaming(t, client.Options{TokenFunc: source.get}), s.vault.View().Size()
	rotate := func() {
		if n := int(streams.Load()); n < len(secrets) {
			source.valid.Store(&secrets[n])
		} else if _, err := c.Commit(t.Context(), put("a", "1")); err != nil {
			t.Errorf("a commit after its stream's token has expired: %v", err)
		}
	}
	afterOpening.Store(&rotate)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for r, err := range c.Follow(ctx, next) {
		if err != nil || r.Seq != next || streams.Load() != 3 {
			t.Errorf("after %d streams: %+v, %v", streams.Load(), r, err)
		}
		break
	}
}

func TestFailureOfTokenFunc(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	away := errors.New("the issuer is away")
	var failing atomic.Bool
	var failures atomic.Int32
	c := s.dial(t, client.Options{TokenFunc: func(context.Context) (string, error) {
		if failing.Load() {
			failures.Add(1)
			return "", fmt.Errorf("%w: %w", away, connect.NewError(connect.CodeNotFound, errvalue.ErrNotFound))
		}
		return token, nil
	}})
	mustCommit(t, c, put("a", "1"))
	failing.Store(true)
	for what, err := range map[string]error{
		"a read":     errorOf(c.Get(t.Context(), []byte("a"), record.Moment{})),
		"a commit":   errorOf(c.Commit(t.Context(), put("a", "2"))),
		"a download": errorOf(c.LogFile(t.Context(), "checkpoint")),
	} {
		if expectKinds(t, what, err); !errors.Is(err, away) || errors.Is(err, client.ErrLie) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if n := failures.Load(); n != 3 {
		t.Errorf("3 calls asked for %d tokens", n)
	}
}

// Raw sends nothing, so no other host is contacted.
func TestOptionsWithTokenFunc(t *testing.T) {
	get := newTokens(token).get
	if _, _, err := client.Raw(client.Options{URL: "http://ledger.example", TokenFunc: get}); !errors.Is(err, cleartext.ErrRefused) {
		t.Errorf("without TLS: %v", err)
	}
	if _, _, err := client.Raw(client.Options{URL: "https://ledger.example", TokenFunc: get}); err != nil {
		t.Errorf("with TLS: %v", err)
	}
	if _, _, err := client.Raw(client.Options{URL: "https://ledger.example", TokenFunc: get, Token: token}); err == nil {
		t.Error("both a token and a function are accepted")
	}
}
