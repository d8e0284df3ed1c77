package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestServeKilled: a server is killed again and again while clients write through it. What
// they were told is written is there and proven, and what they sent again happened once.
func TestServeKilled(t *testing.T) {
	t.Parallel()
	serveKilled(t, false)
}

// TestSignerKilled: the same, and the process that has the keys is killed while the server writes on.
func TestSignerKilled(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	serveKilled(t, true)
}

func serveKilled(t *testing.T, apart bool) {
	const writers = 8
	rounds := tally.Cases(2, 6, 100)
	store := filepath.Join(t.TempDir(), "store")
	vkey := strings.TrimSpace(mustRun(t, store, "init"))
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("0123456789abcdef"), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{"serve", "--listen", "127.0.0.1:0", "--token-file", token}
	keys, socket := filepath.Join(t.TempDir(), "keys"), filepath.Join(t.TempDir(), "s")
	var signer *proctest.Process
	if apart {
		moveKeys(t, store, keys)
		signer = startSigner(t, keys, socket)
		args = append(args, "--signer-socket", socket)
	}
	var address atomic.Value // of the server that is there now
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address.Load().(string))
	}
	connect := func() *client.Client {
		c, err := client.New(client.Options{
			State: client.NoState,
			URL:   "http://localhost", Vault: "main", VKey: vkey, Token: "0123456789abcdef", Patience: proctest.Limit,
			HTTP: &http.Client{Transport: &http.Transport{DialContext: dial}},
		})
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	type writer struct {
		client  *client.Client
		done    int        // transactions that are acknowledged
		pending *client.Tx // that nobody knows of
	}
	all := make([]*writer, writers)
	for i := range all {
		all[i] = &writer{client: connect()}
	}
	name := func(w, i int) string { return fmt.Sprintf("%d/%d", w, i) }
	random := rand.New(rand.NewPCG(tally.Seed(1), 2))
	for round := range rounds + 1 {
		cmd, s := startServer(t, store, args...)
		var acknowledged atomic.Int64
		address.Store(strings.TrimPrefix(s.URL, "http://"))
		ctx, cancel := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		for i, w := range all {
			writing.Go(func() {
				for ctx.Err() == nil {
					if w.pending == nil {
						w.pending = new(client.Tx).Put([]byte(name(i, w.done)), client.Bytes([]byte(name(i, w.done))), client.PutOptions{})
						w.pending.ID = name(i, w.done)
					}
					if _, err := w.client.Commit(ctx, w.pending); err != nil {
						if errors.Is(err, client.ErrLie) {
							t.Errorf("round %d: %v", round, err)
						}
						return
					}
					w.done, w.pending = w.done+1, nil
					acknowledged.Add(1)
				}
			})
		}
		awaitCount(t, &acknowledged, 2*writers+random.Int64N(100))
		if apart {
			if err := signer.Process.Kill(); err != nil {
				t.Fatal(err)
			}
			_ = signer.Wait() // killed, as was asked for
			signer = startSigner(t, keys, socket)
			awaitCount(t, &acknowledged, 2*writers+random.Int64N(100))
		}
		if round == rounds { // the last one lives
			cancel()
			writing.Wait()
			break
		}
		if err := cmd.Process.Kill(); err != nil {
			t.Fatal(err)
		}
		_ = cmd.Wait() // killed, as was asked for
		cancel()
		writing.Wait()
	}
	tally.Add(t, tally.Kills, rounds)
	sum := 0
	for i, w := range all {
		sum += w.done
		for n := range w.done {
			found, err := w.client.Get(t.Context(), []byte(name(i, n)), record.Moment{})
			if err != nil || string(found.Content) != name(i, n) || found.N != 1 {
				t.Errorf("%s was acknowledged, and is %+v: %v", name(i, n), found, err)
			}
		}
	}
	if sum < rounds*writers {
		t.Errorf("%d transactions in %d rounds: nothing was tried", sum, rounds)
	}
}
