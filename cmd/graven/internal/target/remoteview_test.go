package target

import (
	"context"
	"fmt"
	"io"
	"iter"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
)

// TestPositions: at each record, also between two commits, a server's vault lists what the
// store's does.
func TestPositions(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_STATE_HOME", filepath.Join(dir, "state"))
	store, err := local.Create(t.Context(), filepath.Join(dir, "store"), base.CreateOptions{}, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	write := func(change func(*vault.Tx)) {
		tx := &vault.Tx{}
		change(tx)
		if _, err := v.Commit(context.Background(), tx); err != nil {
			t.Error(err)
		}
	}
	for round := range 4 { // of transactions that share their commits
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				key := fmt.Appendf(nil, "k/%d", i)
				if round%2 == 1 && i%2 == 1 {
					write(func(tx *vault.Tx) { tx.Delete(key, vault.DeleteOptions{}) })
					return
				}
				write(func(tx *vault.Tx) { tx.Put(key, vault.Bytes(fmt.Append(nil, round)), vault.PutOptions{}) })
			})
		}
		all.Wait()
	}
	token := server.NewToken()
	t.Setenv("GRAVEN_TOKEN", token)
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(h)
	defer s.Close()
	a := &cli.App{Out: io.Discard, Err: io.Discard, Conf: cli.Config{Server: s.URL, Vault: "main", LogKey: v.VKeys()[0]}}
	r, err := Dial(t.Context(), a)
	if err != nil {
		t.Fatal(err)
	}
	text := func(list iter.Seq2[ledger.Entry, error]) (out string) {
		for e, err := range list {
			out += fmt.Sprintln(string(e.Key), e.Seq, e.N, e.Live, e.Value, e.Size, err)
		}
		return out
	}
	between := 0
	for seq := range v.View().Size() {
		there, err1 := Stored{Vault: v, App: a}.View().At(seq)
		here, err2 := r.View().At(seq)
		if err1 != nil || err2 != nil {
			t.Fatal(err1, err2)
		}
		for _, q := range []ledger.Query{{}, {Reverse: true}, {Limit: 2}, {Limit: 3, Reverse: true}, {Prefix: []byte("k/"), From: []byte("k/3"), To: []byte("k/6")}} {
			if want, got := text(there.List(q)), text(here.List(q)); got != want {
				t.Errorf("at record %d, %+v:\n%s\nwanted:\n%s", seq, q, got, want)
			}
		}
		if line, err := v.View().Record(seq + 1); err == nil && strings.Contains(string(line), `"kind":"tx"`) {
			between++ // its commit is still to come
		}
	}
	if between == 0 {
		t.Error("no two transactions had one commit: nothing was tried")
	}
}
