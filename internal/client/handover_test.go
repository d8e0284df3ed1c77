package client_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// hosted is a vault behind a server, and itself.
func hosted(t *testing.T, dir string) (*vault.Vault, string) {
	t.Helper()
	store, err := local.Open(t.Context(), dir, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return v, s.URL
}

// TestRotationUnderLoad changes the log's keys three times while clients that know it by the
// first one write and read. None of them loses a request or gets an answer that it has to refuse.
func TestRotationUnderLoad(t *testing.T) {
	tally.FromCI(t)
	dir := filepath.Join(t.TempDir(), "store")
	create(t, dir)
	v, url := hosted(t, dir)
	first := v.VKeys()[0]
	state := filepath.Join(t.TempDir(), "checkpoint")
	var clients sync.WaitGroup
	var done atomic.Bool
	var written, read atomic.Int64
	for i := range 4 {
		file := state // two share one
		if i > 1 {
			file = fmt.Sprintf("%s-%d", state, i)
		}
		c := dial(t, url, first, file)
		clients.Go(func() {
			for n := 0; !done.Load() && n < 100000; n++ {
				key, value := fmt.Sprintf("%d/%d", i, n), fmt.Sprint(n)
				if _, err := c.Commit(t.Context(), put(key, value)); err != nil {
					t.Errorf("client %d, write %d: %v", i, n, err)
					return
				}
				written.Add(1)
				if got, err := c.Get(t.Context(), []byte(key), record.Moment{}); err != nil || got.Seq == 0 {
					t.Errorf("client %d, read %d: %v", i, n, err)
					return
				}
				read.Add(1)
			}
		})
	}
	for range 3 {
		for start := read.Load(); read.Load() < start+40 && !t.Failed(); {
			if _, err := v.Await(t.Context(), v.View().Size()); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := v.Rotate(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	for start := read.Load(); read.Load() < start+40 && !t.Failed(); {
		if _, err := v.Await(t.Context(), v.View().Size()); err != nil {
			t.Fatal(err)
		}
	}
	done.Store(true)
	clients.Wait()
	again := dial(t, url, first, state)
	if again.VKey() != v.VKeys()[0] {
		t.Errorf("a client of the next life knows %s, the log has %s", again.VKey(), v.VKeys()[0])
	}
	t.Logf("%d writes, %d reads", written.Load(), read.Load())
}

// TestStolenOldKey has a thief go on with a copy of the store, which has the old signing key. Who
// knows of the handover takes nothing that he signs.
func TestStolenOldKey(t *testing.T) {
	dir, stolen := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "store")
	state := filepath.Join(t.TempDir(), "checkpoint")
	create(t, dir)
	if err := os.CopyFS(stolen, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(filepath.Join(stolen, "vaults/main/meta/keys/priv/log.skey"), 0o600); err != nil {
		t.Fatal(err)
	}
	thief, first := serve(t, stolen)
	mustCommit(t, dial(t, thief, first, ""), put("a", "of the thief"))

	v, url := hosted(t, dir)
	c := dial(t, url, first, state)
	if _, err := v.Rotate(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustCommit(t, c, put("a", "1"))
	if c.VKey() == first || !c.KnownBy(first) || c.KnownBy("x") {
		t.Errorf("the client knows %s", c.VKey())
	}
	verifier, err := proof.NewVerifier(first)
	if err != nil {
		t.Fatal(err)
	}
	_, note := c.Checkpoint()
	if _, err := verifier.OpenCheckpoint(note); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("the old key has signed what came behind it: %v", err)
	}
	for name, d := range map[string]*client.Client{
		"by the key that it was given": dial(t, thief, first, state),
		"by the new one":               dial(t, thief, v.VKeys()[0], ""),
	} {
		for range 2 {
			if _, err := d.Get(t.Context(), []byte("a"), record.Moment{}); !errors.Is(err, client.ErrLie) {
				t.Errorf("%s: the thief's answer gives %v", name, err)
			}
		}
	}
	if again := dial(t, url, first, state); again.Update(t.Context()) != nil {
		t.Error("the log itself is not taken any more")
	}
}
