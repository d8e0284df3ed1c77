// Package upgrade_test runs released programs together with the current one. They are the oracle for formatgate.Table.
// The files matrix*_test.go give the same scenarios to every program that reads a vault or its evidence.
//
// `make test-upgrade` runs the released programs. It builds the releases from the repository's history, and keeps them in the
// user's cache folder. To use other binaries, set GRAVEN_BINARIES to the absolute path of a folder with files such as
// graven-0.4.0. A release that the folder lacks is built. A file with the version of this tree is tested in place of
// the source.
package upgrade_test

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/proctest"
)

const current = formatgate.Current

// released lists the releases before the current one, oldest first.
var released = []formatgate.Release{formatgate.V010, formatgate.V020, formatgate.V030, formatgate.V040, formatgate.V050}

// previous returns the release before r, or "" for the first.
func previous(r formatgate.Release) (before formatgate.Release) {
	for _, old := range released {
		if old.Before(r) {
			before = old
		}
	}
	return before
}

// builds make each program once for all tests. Only TestMain changes the map.
var builds = map[formatgate.Release]func() (string, error){}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "graven-releases")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for _, r := range append(slices.Clone(released), current) {
		builds[r] = sync.OnceValues(func() (string, error) { return build(dir, r) })
	}
	m.Run()
}

func build(dir string, r formatgate.Release) (string, error) {
	if folder := os.Getenv("GRAVEN_BINARIES"); folder != "" {
		path := filepath.Join(folder, "graven-"+string(r))
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			return path, err
		}
	}
	if r == current {
		return proctest.Build(dir)
	}
	return proctest.BuildRelease(dir, string(r))
}

// program returns the binary of a release, or skips the test if its source is missing.
func program(t *testing.T, r formatgate.Release) string {
	t.Helper()
	path, err := builds[r]()
	if errors.Is(err, proctest.ErrNoHistory) {
		t.Skip(err)
	}
	must(t, err)
	return path
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
