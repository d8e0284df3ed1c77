package client_test

import (
	"errors"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/wire/errkind"
)

// sharedErrors are the client's errors by those of an embedded vault.
var sharedErrors = map[error]error{
	base.ErrNotFound: errvalue.ErrNotFound, retention.ErrErased: retention.ErrErased, base.ErrFuture: errvalue.ErrFuture,
	base.ErrInvalid: errvalue.ErrInvalid, base.ErrLimit: errvalue.ErrLimit, base.ErrConflict: errvalue.ErrConflict,
	base.ErrDenied: errvalue.ErrDenied, base.ErrReadOnly: errvalue.ErrReadOnly, base.ErrFull: errvalue.ErrFull,
	base.ErrBusy: errvalue.ErrBusy, base.ErrUnknown: errvalue.ErrUnknown,
}

// expectKinds requires an error that matches the given shared errors and no others.
func expectKinds(t *testing.T, what string, err error, kinds ...error) {
	t.Helper()
	if err == nil {
		t.Errorf("%s: no error", what)
	}
	for embedded, remote := range sharedErrors {
		if want := slices.Contains(kinds, embedded); errors.Is(err, embedded) != want || errors.Is(err, remote) != want {
			t.Errorf("%s: expected a match with %q to be %t: %v", what, embedded, want, err)
		}
	}
}

func errorOf[T any](_ T, err error) error { return err }

func TestRefusalsMatchThoseOfAnEmbeddedVault(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	ctx, c, stranger := t.Context(), s.dial(t, client.Options{}), s.dial(t, client.Options{Token: server.NewToken()})
	mustCommit(t, c, put("a", "1"))
	expectKinds(t, "an absent key", errorOf(c.Get(ctx, []byte("b"), record.Moment{})), base.ErrNotFound)
	expectKinds(t, "a later position", errorOf(c.Get(ctx, []byte("a"), record.Moment{At: 99})), base.ErrFuture)
	expectKinds(t, "no ops", errorOf(c.Commit(ctx, &client.Tx{})), base.ErrInvalid)
	expectKinds(t, "a long key", errorOf(c.Commit(ctx, put(strings.Repeat("k", record.MaxKey+1), "1"))), base.ErrLimit)
	expectKinds(t, "a long inline value", errorOf(c.Commit(ctx, put("a", strings.Repeat("v", client.MaxInline+1)))), base.ErrLimit)
	expectKinds(t, "a stranger's call", stranger.Update(ctx), base.ErrDenied)
	expectKinds(t, "a stranger's download", errorOf(stranger.LogFile(ctx, "checkpoint")), base.ErrDenied)
	for _, err := range stranger.Follow(ctx, 0) {
		expectKinds(t, "a stranger's stream", err, base.ErrDenied)
	}
}

func TestConflictIsThatOfAnEmbeddedVault(t *testing.T) {
	s := serveStreams(t, server.Options{}, nil)
	absent := &record.Cond{Kind: record.Absent}
	mustCommit(t, s.dial(t, client.Options{}), put("a", "1"))
	embedded := &vault.Tx{}
	embedded.Put([]byte("a"), vault.Bytes(nil), vault.PutOptions{If: absent})
	want, is := errors.AsType[*errvalue.ConflictError](errorOf(s.vault.Commit(t.Context(), embedded)))
	if !is || want.Key != `"a"` {
		t.Fatalf("the embedded vault's conflict: %+v", want)
	}
	for way, c := range map[string]*client.Client{"a call": s.dial(t, client.Options{}), "a stream": s.streaming(t, client.Options{})} {
		_, err := c.Commit(t.Context(), (&client.Tx{}).Put([]byte("a"), client.Bytes(nil), client.PutOptions{If: absent}))
		expectKinds(t, way, err, base.ErrConflict)
		if got, is := errors.AsType[*base.ConflictError](err); !is || errvalue.ConflictError(*got) != *want {
			t.Errorf("%s: got %+v, expected %+v", way, got, want)
		}
	}
}

// The refusals are made with the server's own table, so that the client's names cannot drift from it.
func TestKindsOfRefusals(t *testing.T) {
	var cause atomic.Pointer[error]
	refuse := func(w http.ResponseWriter, r *http.Request, _ http.Handler) {
		code, name := errkind.Of(*cause.Load())
		said := connect.NewError(code, *cause.Load())
		said.Meta().Set(errkind.Header, name)
		if err := connect.NewErrorWriter().Write(w, r, said); err != nil {
			t.Error(err)
		}
	}
	c := serveStreams(t, server.Options{}, inFront{"Commit": refuse, "Get": refuse}).dial(t, client.Options{Patience: time.Nanosecond})
	for refusal, kinds := range map[error][]error{
		base.ErrReadOnly:    {base.ErrReadOnly},
		base.ErrFull:        {base.ErrFull},
		base.ErrConflict:    {base.ErrConflict},
		base.ErrUnknown:     {base.ErrUnknown},
		base.ErrPoisoned:    {base.ErrUnknown},
		base.ErrBusy:        {base.ErrUnknown, base.ErrBusy},
		base.ErrNotLeader:   {base.ErrUnknown, base.ErrBusy},
		base.ErrClosed:      {base.ErrUnknown, base.ErrBusy},
		base.ErrNotFound:    nil,
		retention.ErrErased: nil,
	} {
		cause.Store(&refusal)
		expectKinds(t, refusal.Error(), errorOf(c.Commit(t.Context(), put("a", "1"))), kinds...)
	}
	for _, claim := range []error{base.ErrNotFound, base.ErrFuture} {
		cause.Store(&claim)
		_, err := c.Get(t.Context(), []byte("a"), record.Moment{At: 1})
		if expectKinds(t, "a refuted claim", err); !errors.Is(err, client.ErrLie) {
			t.Errorf("the claim %q is no lie: %v", claim, err)
		}
	}
}

func TestUnprovenAbsenceIsNotErrNotFound(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	for what, o := range map[string]client.Options{
		"no such vault": {URL: url, Vault: "other"},
		"a proxy's 404": {URL: serveStreams(t, server.Options{}, inFront{"Get": pageNotFound, "checkpoint": pageNotFound}).url, Vault: "main"},
	} {
		o.VKey, o.Token, o.State = vkey, token, client.NoState
		c, err := client.New(o)
		if err != nil {
			t.Fatal(err)
		}
		expectKinds(t, what, errorOf(c.Get(t.Context(), []byte("a"), record.Moment{})))
		expectKinds(t, what, errorOf(c.LogFile(t.Context(), "checkpoint")))
	}
}

func pageNotFound(w http.ResponseWriter, r *http.Request, _ http.Handler) { http.NotFound(w, r) }
