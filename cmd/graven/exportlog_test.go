package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"filippo.io/torchwood"
	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/testkit/tally"
)

// TestExportedLog: a log behind a plain web server, read by clients that others wrote, who
// verify every record; and again when it has grown.
func TestExportedLog(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	records := 70_000
	if testing.Short() {
		records = 3000
	}
	store, dir := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "log")
	appendRecords(t, store, records/2)
	mustRun(t, store, "export", dir, "--tlog")
	server := httptest.NewServer(http.FileServer(http.Dir(dir)))
	defer server.Close()
	old := readLog(t, server.URL, store, 0, records/2)

	appendRecords(t, store, records-records/2)
	mustRun(t, store, "export", dir, "--tlog")
	now := readLog(t, server.URL, store, old.N, records)
	fetcher, err := torchwood.NewTileFetcher(server.URL)
	if err != nil {
		t.Fatal(err)
	}
	hashes := torchwood.TileHashReaderWithContext(t.Context(), now, fetcher)
	p, err := tlog.ProveTree(now.N, old.N, hashes)
	if err == nil {
		err = tlog.CheckTree(p, now.N, now.Hash, old.N, old.Hash)
	}
	if err != nil {
		t.Errorf("the log has not only grown: %v", err)
	}

	other := filepath.Join(t.TempDir(), "other")
	appendRecords(t, other, 10)
	cmd := command(t, other, "export", dir, "--tlog")
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != cli.ExitConflict {
		t.Errorf("another log over this one: %v: %s", err, out)
	}
}

// appendRecords appends so many records, one a transaction, to a store that it makes if need be.
func appendRecords(t *testing.T, dir string, n int) {
	t.Helper()
	open := local.Open
	if _, err := os.Stat(dir); err != nil {
		open = func(ctx context.Context, dir string, o base.Options) (*store.Store, error) {
			return local.Create(ctx, dir, base.CreateOptions{}, o)
		}
	}
	s, err := open(t.Context(), dir, base.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	v, err := s.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	var next atomic.Int64
	var writers sync.WaitGroup
	for range 256 {
		writers.Go(func() {
			for i := next.Add(1); i <= int64(n); i = next.Add(1) {
				tx := &vault.Tx{}
				tx.Append(vault.Bytes(fmt.Append(nil, "event ", i)), "")
				if _, err := v.Commit(context.Background(), tx); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
}

// readLog verifies the log behind a server from a record on, and returns its tree.
func readLog(t *testing.T, url, store string, from int64, appended int) tlog.Tree {
	t.Helper()
	verifier, err := note.NewVerifier(strings.SplitN(mustRun(t, store, "key"), "\n", 2)[0])
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.Get(url + "/checkpoint")
	if err != nil {
		t.Fatal(err)
	}
	signed, err := io.ReadAll(answer.Body)
	if err != nil {
		t.Fatal(err)
	}
	if err := answer.Body.Close(); err != nil {
		t.Fatal(err)
	}
	head, _, err := torchwood.VerifyCheckpoint(signed, torchwood.ThresholdPolicy(2, torchwood.OriginPolicy(verifier.Name()), torchwood.SingleVerifierPolicy(verifier)))
	if err != nil {
		t.Fatalf("%v in:\n%s", err, signed)
	}
	fetcher, err := torchwood.NewTileFetcher(url)
	if err != nil {
		t.Fatal(err)
	}
	client, err := torchwood.NewClient(fetcher)
	if err != nil {
		t.Fatal(err)
	}
	n, events := from, 0
	for i, entry := range client.AllEntries(t.Context(), head.Tree, from) {
		if i != n || !bytes.HasPrefix(entry, []byte(`{"v":1,"kind":"`)) {
			t.Fatalf("record %d, wanted %d: %q", i, n, entry)
		}
		if bytes.HasPrefix(entry, []byte(`{"v":1,"kind":"tx"`)) {
			events++
		}
		n++
	}
	if client.Err() != nil || n != head.N || from == 0 && events != appended {
		t.Fatalf("%d of %d records, %d transactions, wanted %d: %v", n, head.N, events, appended, client.Err())
	}
	entry, p, err := client.Entry(t.Context(), head.Tree, head.N/2)
	if err == nil {
		err = tlog.CheckRecord(p, head.N, head.Hash, head.N/2, tlog.RecordHash(entry))
	}
	if err != nil {
		t.Errorf("a record in the middle: %v", err)
	}
	return head.Tree
}
