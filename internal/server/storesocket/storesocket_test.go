//go:build unix

package storesocket

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestACopyOfAStoreDoesNotReachTheOriginalsServer(t *testing.T) {
	t.Parallel()
	original, copied := t.TempDir(), t.TempDir() // with one owner
	l, err := Listen(original, nil)
	must(t, err)
	defer l.Close()
	must(t, os.CopyFS(copied, os.DirFS(original)))
	c, err := Find(t.Context(), original, "")
	must(t, err)
	c.Close()
	if _, err := Find(t.Context(), copied, ""); !errors.Is(err, errForeignNote) {
		t.Errorf("the copy: %v, expected that its note is refused", err)
	}
}

func TestAwaitPublishedWaitsForEveryAcknowledgedWrite(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{PublishEvery: time.Hour})
	must(t, err)
	defer s.Close()
	v, err := s.Vault(t.Context(), "main")
	must(t, err)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	waits := func(hasWriter bool) bool { return AwaitPublished(ended, dir, func() bool { return hasWriter }) != nil }
	if waits(true) {
		t.Error("it waits for a new store")
	}
	tx := &vault.Tx{}
	tx.Put([]byte("k"), vault.Bytes([]byte("v")), vault.PutOptions{})
	_, err = v.Commit(t.Context(), tx)
	must(t, err)
	if !waits(true) || waits(false) {
		t.Errorf("after a write, it waits with a writer: %v, and without one: %v", waits(true), waits(false))
	}
	if size := writtenSize(os.DirFS(dir), "vaults/main"); size != v.View().Size() {
		t.Errorf("it waits for %d of %d records", size, v.View().Size())
	}
	log, err := os.ReadFile(filepath.Join(dir, "vaults/main/log/log-0000000000000000.jsonl"))
	must(t, err)
	torn := fstest.MapFS{"v/log/log-0.jsonl": {Data: log[:len(log)-1]}, "v/log/log-1.jsonl": {}} // the last group has no commit line yet
	if size := writtenSize(torn, "v"); size != v.View().Size()-2 {
		t.Errorf("it waits for %d of %d records, although the last two are not acknowledged", size, v.View().Size())
	}
	mark := filepath.Join(dir, "vaults/main/meta/host/mirror")
	must(t, os.WriteFile(mark, nil, 0o600))
	if waits(true) {
		t.Error("it waits for a mirror")
	}
	must(t, errors.Join(os.Remove(mark), v.Publish()))
	if waits(true) {
		t.Error("it waits although all is published")
	}
}
