package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestInterruptedCommandsSayWhatIsLeft(t *testing.T) {
	s, saved, fresh := newScratchStore(t), t.TempDir(), filepath.Join(t.TempDir(), "new")
	s.ok("", "backup", "--ledger-only", saved)
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(cli.SignalError{Signal: syscall.SIGINT})
	for want, words := range map[string][]string{
		"there is no verdict":    {"check", "--store", s.dir},
		"No package was written": {"export", fresh, "--audit-package", "--store", s.dir},
		"Nothing was restored":   {"restore", "--ledger-only", saved, "--store", fresh},
	} {
		var out, said strings.Builder
		code := runFor(ctx, t, words, strings.NewReader(""), &out, &said)
		left, _ := os.ReadDir(fresh) // it need not exist
		if code != 130 || out.Len() > 0 || !strings.Contains(said.String(), want) || len(left) > 0 {
			t.Errorf("graven %v: exit code %d, left %v:\n%s%s", words, code, left, &out, &said)
		}
	}
}
