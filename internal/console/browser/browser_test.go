//go:build browser

// Package browser has Chromium use the console of a real server: make browser. This file makes the
// program and a large store; the stories are in the files *.test.js.
package browser

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/testkit/speed"
	"graven/internal/testkit/tally"
)

func TestBrowser(t *testing.T) { tellStories(t) }

func BenchmarkBrowser(b *testing.B) { speed.Run(b, tellStories) }

func tellStories(t testing.TB) {
	var stories []byte
	files, err := filepath.Glob("*.test.js")
	for _, file := range files {
		more, noMore := os.ReadFile(file)
		stories, err = append(stories, more...), errors.Join(err, noMore)
	}
	count, chosen := 0, regexp.MustCompile(os.Getenv("GRAVEN_STORY"))
	for _, name := range regexp.MustCompile(`(?m)^story\(.(.*)., async`).FindAllSubmatch(stories, -1) {
		if chosen.Match(name[1]) {
			count++
		}
	}
	if err != nil || count == 0 {
		t.Fatalf("%d stories: %v", count, err)
	}
	chromium, err := exec.LookPath(cmp.Or(os.Getenv("GRAVEN_CHROMIUM"), "chromium"))
	if _, noNode := exec.LookPath("npm"); err != nil || noNode != nil {
		tally.Skip(t, tally.Visits, count, "it needs Node.js with npm, and chromium, or GRAVEN_CHROMIUM to name one")
	}
	dir := t.TempDir()
	authority := serveAuthority(t, filepath.Join(dir, "tsa-root.pem"))
	run := func(name string, args ...string) {
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Env = append(os.Environ(), "CHROMIUM="+chromium, "WORK="+dir, "TSA_URL="+authority, fmt.Sprint("MEASURED=", speed.Measured(t)))
		cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
		if err := cmd.Run(); err != nil {
			t.Fatalf("%s %v: %v", name, args, err)
		}
	}
	run("npm", "ci", "--silent", "--no-audit", "--ignore-scripts")
	run("go", "build", "-o", dir, "graven/cmd/graven")
	if err := fill(t.Context(), filepath.Join(dir, "graven-data"), tally.Cases(100_000, 100_000, 1_000_000)); err != nil {
		t.Fatal(err)
	}
	writePackages(t, filepath.Join(dir, "packages"))
	for _, file := range files { // they share dir, so each names its own stores
		run("node", "--test-reporter=spec", file)
	}
	tally.Add(t, tally.Visits, count)
}

// serveAuthority starts a time-stamp authority, writes its root certificate to a file, and returns its URL.
func serveAuthority(t testing.TB, rootFile string) string {
	authority := tsatest.New(time.Now)
	if err := os.WriteFile(rootFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: authority.Root.Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	listening := httptest.NewServer(authority)
	t.Cleanup(listening.Close)
	return listening.URL
}

// fill makes a store with so many orders, and the record of an index segment.
func fill(ctx context.Context, dir string, count int) error {
	const writers = 200
	store, err := local.Create(ctx, dir, base.CreateOptions{Origin: "ledger.example/main"}, base.Options{})
	if err != nil {
		return err
	}
	v, err := store.Vault(ctx, "main")
	if err != nil {
		return errors.Join(err, store.Close())
	}
	var all errgroup.Group
	for writer := range writers {
		all.Go(func() (err error) {
			for i := writer; i < count && err == nil; i += writers {
				tx := &vault.Tx{Actor: fmt.Sprint("desk-", i%7)}
				tx.Put(fmt.Appendf(nil, "orders/%07d", i), vault.Bytes(fmt.Appendf(nil, `{"order":%d}`, i)), vault.PutOptions{Type: "application/json"})
				_, err = v.Commit(ctx, tx)
			}
			return err
		})
	}
	return errors.Join(all.Wait(), awaitSegment(ctx, v), store.Close())
}

// awaitSegment writes until the log tells of a segment. Segments are made behind the writes, and only
// a later group records them (docs/format.md §12.6): a fast writer is done before there is one.
func awaitSegment(ctx context.Context, v *vault.Vault) error {
	for range 600 {
		for _, err := range v.View().OfKind(record.KindSegment) {
			return err
		}
		time.Sleep(100 * time.Millisecond)
		tx := &vault.Tx{}
		tx.Put([]byte("waiting"), vault.Bytes(nil), vault.PutOptions{})
		if _, err := v.Commit(ctx, tx); err != nil {
			return err
		}
	}
	return errors.New("no segment was recorded within a minute")
}
