package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
)

// says runs a command, and checks its exit code and that its output or its messages have a text.
func says(s scratchStore, code int, text string, words ...string) {
	s.t.Helper()
	if got, stdout, stderr := s.run(strings.NewReader("value"), words...); got != code || !strings.Contains(stdout+stderr, text) {
		s.t.Errorf("%q: exit code %d, expected %d and %q in:\n%s%s", words, got, code, text, stdout, stderr)
	}
}

func TestWriterIsWarnedOfRecordsFromTheFuture(t *testing.T) {
	t.Parallel()
	s := scratchStore{t, filepath.Join(t.TempDir(), "store")}
	host, err := local.Host(s.dir)
	cli.Must(err)
	host.Now = func() time.Time { return time.Now().AddDate(50, 0, 0) }
	store, err := store.Create(t.Context(), host, base.CreateOptions{}, base.Options{}, scrub.New)
	cli.Must(err)
	cli.Must(store.Close())
	says(s, cli.ExitOK, "warning: the newest record is dated", "put", "a")
	says(s, cli.ExitOK, `"warnings":["the newest record is dated`, "status", "-o", "json")
}

// TestRetentionWithAuthorityElsewhere follows the advice of the error.
func TestRetentionWithAuthorityElsewhere(t *testing.T) {
	t.Parallel()
	s, dir := newScratchStore(t), t.TempDir()
	skey, vkey, proposal := filepath.Join(dir, "safe.skey"), filepath.Join(dir, "safe.vkey"), filepath.Join(dir, "proposal")
	cli.Must(os.WriteFile(vkey, []byte(s.ok("", "keygen", "safe", "--out", skey)), 0o600))
	enact := func(words ...string) {
		s.ok("", words...)
		s.ok("", "authority", "sign", proposal, "--sign", skey)
		s.ok("", "authority", "apply", proposal)
		cli.Must(os.Remove(proposal))
	}
	enact("authority", "propose", "--add", "@"+vkey, "--remove", "log", "--out", proposal)
	says(s, cli.ExitDenied, "graven policy set --retention --propose FILE", "retention", "set", "trades", "--encrypt")
	enact("policy", "set", "--retention", "--class", "trades", "--propose", proposal)
	says(s, cli.ExitOK, "feature retention/1", "policy", "show")
	s.ok("", "retention", "set", "trades", "--encrypt")
	s.ok("a trade", "put", "t/1", "--class", "trades", "--data-subject", "c-4711")
	says(s, cli.ExitOK, "1 value erased", "shred", "--data-subject", "c-4711")
}
