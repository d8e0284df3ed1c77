package client_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/client"
	"graven/internal/wire/ledgerpb"
)

func TestKnowledge(t *testing.T) {
	t.Parallel()
	knowledgeScenarios(t, dialGo)
}

// knowledgeScenarios are for the clients of every language.
func knowledgeScenarios(t *testing.T, dial dialer) {
	t.Run("mistaken restore", func(t *testing.T) { mistakenRestore(t, dial) })
	t.Run("own problems", func(t *testing.T) { ownProblems(t, dial) })
	t.Run("erasures under a prefix", func(t *testing.T) { prefixErasures(t, dial) })
	t.Run("false erasures", func(t *testing.T) { falseErasures(t, dial) })
	t.Run("disposals that move values", func(t *testing.T) { movingDisposals(t, dial) })
	t.Run("a newer disposal", func(t *testing.T) { newerDisposal(t, dial) })
}

// mistakenRestore replaces a server by an older copy while its clients run.
func mistakenRestore(t *testing.T, open dialer) {
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	makeTwins(t, one, two)
	address, vkey := serve(t, one)
	older, twin := hosted(t, two)
	var backend atomic.Value
	front := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		to, _ := url.Parse(backend.Load().(string))
		r.SetURL(to)
	}})
	defer front.Close()
	backend.Store(address)
	state := filepath.Join(t.TempDir(), "checkpoint")
	reader, writer := open(t, front.URL, vkey, state), open(t, front.URL, vkey, state)
	if err := reader.Update(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, writer, put("a", "1"))

	backend.Store(twin)
	if err := refusal(t, reader); !errors.Is(err, client.ErrLie) {
		t.Errorf("a rollback that only the shared state shows: %v", err)
	}
	for _, history := range []string{"shorter", "equally long", "longer"} {
		size := older.View().Size()
		_, err := writer.Commit(t.Context(), put("a", "2"))
		if fork := errors.As(err, new(*client.ForkError)); !errors.Is(err, client.ErrLie) || fork == (history == "shorter") {
			t.Errorf("a history that is %s: %v", history, err)
		}
		_, _ = client.Call(t.Context(), client.Options{URL: twin, Vault: "main", Token: token, State: state}, http.MethodPut, "/values/main/a", nil)
		if older.View().Size() != size {
			t.Errorf("a history that is %s has taken a write", history)
		}
		mustCommit(t, dial(t, twin, vkey, ""), put("a", "of a client that knows nothing"))
	}
}

func ownProblems(t *testing.T, open dialer) {
	dir := filepath.Join(t.TempDir(), "store")
	create(t, dir)
	v, address := hosted(t, dir)
	_, otherKey := serve(t, filepath.Join(t.TempDir(), "other"))
	s, folder := &scene{t: t, url: address, real: api(address)}, t.TempDir()
	front := s.open()
	unsaved := open(t, front, v.VKeys()[0], filepath.Join(folder, "checkpoint"))
	mustWrite(t, unsaved, put("a", "1"))
	// Through a dangling link, the state is missing and cannot be created, even by root.
	if err := errors.Join(os.RemoveAll(folder), os.Symlink(folder+".missing", folder)); err != nil {
		t.Fatal(err)
	}
	for what, c := range map[string]verifying{"an unwritable state": unsaved, "a wrong key": open(t, front, otherKey, "")} {
		size := v.View().Size()
		if _, err := c.Commit(t.Context(), put("a", "2")); err == nil || v.View().Size() != size {
			t.Errorf("with %s, the log grew from %d to %d: %v", what, size, v.View().Size(), err)
		}
	}

	s.now.Store(&lie{alone: func(w http.ResponseWriter, r *http.Request) bool {
		lost := strings.HasSuffix(r.URL.Path, "/Commit")
		if lost {
			w.Header().Set("Retry-After", "10") // beyond the client's patience
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		return lost
	}})
	c, tx := open(t, front, v.VKeys()[0], ""), put("a", "3")
	_, err := c.Commit(t.Context(), tx)
	if lost, is := errors.AsType[*client.UnconfirmedError](err); !is || lost.ID != tx.ID {
		t.Errorf("a lost answer: %v, expected the id %s", err, tx.ID)
	}
	s.now.Store(&lie{after: on(func(_ *ledgerpb.CommitRequest, a *ledgerpb.CommitResponse) { a.Replayed = false })})
	if replayed, err := twice(t.Context(), c); replayed != "true" {
		t.Errorf("an old receipt passes as new: %v", err)
	}
}
