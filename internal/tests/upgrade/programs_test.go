// Package upgrade_test runs released programs together with the current one. They are the oracle for formatgate.Table.
// The files matrix*_test.go give the same scenarios to every program that reads a vault or its evidence.
//
// `make test-upgrade` runs the released programs. It builds the releases from the repository's history, and keeps them in the
// user's cache folder. To use other binaries, set GRAVEN_BINARIES to the absolute path of a folder with files such as
// graven-0.5.0. A release that the folder lacks is built. A file with the version of this tree is tested in place of
// the source.
package upgrade_test

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/proctest"
)

const (
	current = formatgate.Current
	floor   = formatgate.Floor
	// belowFloor is the last release whose nodes are refused.
	belowFloor formatgate.Release = "0.4.0"
)

// builds make each program once for all tests. Only TestMain changes the map.
var builds = map[formatgate.Release]func() (string, error){}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "graven-releases")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for _, r := range []formatgate.Release{belowFloor, floor, current} {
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
