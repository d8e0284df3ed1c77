package client_test

import (
	"bytes"
	"errors"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

func TestNewOrigin(t *testing.T) {
	t.Parallel()
	newOriginScenario(t, dialGo)
}

// newOriginScenario has one client whose checkpoint is recovered, and one whose checkpoint is lost.
func newOriginScenario(t *testing.T, open dialer) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	store, err := local.Create(t.Context(), first, base.CreateOptions{}, base.Options{})
	check(err)
	check(errors.Join(store.Close(), os.CopyFS(second, os.DirFS(first)), os.Chmod(filepath.Join(second, "vaults/main/meta/keys/priv/log.skey"), 0o600)))
	var behind atomic.Pointer[url.URL]
	start := func(dir string) string {
		address, vkey := serve(t, dir)
		to, err := url.Parse(address)
		check(err)
		behind.Store(to)
		return vkey
	}
	oldKey := start(first)
	front := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(behind.Load()) }})
	t.Cleanup(front.Close)

	states := []string{filepath.Join(dir, "recovered"), filepath.Join(dir, "lost")}
	running := []verifying{open(t, front.URL, oldKey, states[0]), open(t, front.URL, oldKey, states[1])}
	check(running[0].Update(t.Context()))
	mustWrite(t, running[1], put("a", "lost"))
	mustWrite(t, running[1], put("b", "lost"))
	_, newest := running[1].Checkpoint()

	store, err = local.Open(t.Context(), second, base.Options{})
	check(err)
	r, err := store.AdoptNewOrigin(t.Context(), "main", vault.NewOriginOptions{Reason: "a fire", Newest: [][]byte{newest}})
	check(errors.Join(err, store.Close()))
	newKey := start(second)

	for i, state := range states {
		for _, c := range []verifying{running[i], open(t, front.URL, oldKey, state)} {
			_, writing := c.Commit(t.Context(), put("a", "refused"))
			for _, err := range []error{writing, refusal(t, c)} {
				if err == nil || !strings.Contains(err.Error(), "a fire") || !strings.Contains(err.Error(), "To follow it") {
					t.Errorf("%s, with the old key: %v", state, err)
				}
			}
		}
	}
	fresh := open(t, front.URL, newKey, "")
	check(fresh.Update(t.Context()))
	if head, _ := fresh.Checkpoint(); head != r.Head {
		t.Errorf("a client with the old key has written: the log has %d records", head.Size)
	}
	for _, state := range states {
		old, err := os.ReadFile(state)
		check(err)
		mustWrite(t, open(t, front.URL, newKey, state), put("a", state))
		expectValue(t, open(t, front.URL, newKey, state), "a", state)
		names, _ := filepath.Glob(state + ".before-*")
		if kept, err := os.ReadFile(strings.Join(names, "")); err != nil || !bytes.Equal(kept, old) {
			t.Errorf("the evidence is %q: %v", names, err)
		}
	}
}
