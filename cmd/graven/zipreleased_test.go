//go:build unix

package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestReadersOfReleasedZips gives the samples to release 0.4.0, the first that reads archives. Each one that it accepts must
// still verify, unless the sample says what harm it does.
func TestReadersOfReleasedZips(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	program, err := proctest.BuildRelease(t.TempDir(), "0.4.0")
	if errors.Is(err, proctest.ErrNoHistory) {
		t.Skip(err)
	}
	cli.Must(err)
	work := t.TempDir()
	released := func(stdin string, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir, cmd.Stdin, cmd.Env = work, strings.NewReader(stdin), []string{"HOME=" + work, "GRAVEN_STORE=store"}
		out, err := cmd.Output()
		return string(out), err
	}
	must := func(stdin string, args ...string) string {
		out, err := released(stdin, args...)
		if err != nil {
			t.Fatalf("release 0.4.0, %q: %v", args, err)
		}
		return out
	}
	must("", "init")
	dir, archive := filepath.Join(work, "Prüfung"), filepath.Join(work, "sample.zip")
	key := exportForZips(must, dir)

	s, plain := newScratchStore(t), entriesOf(filesIn(dir))
	oddities := slices.Concat(harmlessZips(plain), harmfulZips(plain))
	for i, c := range slices.Concat(oddities, honestZips(plain), realZips(t, dir), changedZips(plain), unreadableZips(plain)) {
		cli.Must(os.WriteFile(archive, c.archive, 0o600))
		args := []string{"verify", archive, "--vkey", key, "--memory", "64MiB"}
		verdict, err := released("", args...)
		if err != nil {
			if i < len(oddities) {
				t.Errorf("%s: release 0.4.0 refuses it, so it belongs to other samples: %v", c.name, err)
			}
			continue
		}
		code, out, said := s.run(nil, args...)
		if c.harm == "" && (code != cli.ExitOK || out != verdict) {
			t.Errorf("%s: release 0.4.0 prints\n%sbut this one exits with %d:\n%s%s", c.name, verdict, code, out, said)
		}
		if c.harm != "" && code == cli.ExitOK {
			t.Errorf("%s is accepted, although %s", c.name, c.harm)
		}
	}
}
