//go:build unix

package proctest

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
)

// fakeRelease counts its builds.
type fakeRelease struct {
	t      *testing.T
	cache  string
	builds atomic.Int32
}

func newFakeRelease(t *testing.T) *fakeRelease {
	r := &fakeRelease{t: t, cache: t.TempDir()}
	t.Setenv("XDG_CACHE_HOME", r.cache)
	return r
}

func (r *fakeRelease) build() (string, error) {
	r.builds.Add(1)
	path := filepath.Join(r.t.TempDir(), "program")
	return path, os.WriteFile(path, []byte("program"), 0o755)
}

func (r *fakeRelease) get() {
	path, err := cachedRelease("fake", r.build)
	text, readErr := os.ReadFile(path)
	if err = errors.Join(err, readErr); err != nil || string(text) != "program" {
		r.t.Errorf("the program is %q: %v", text, err)
	}
}

func (r *fakeRelease) requireOneBuild() {
	r.t.Helper()
	if n := r.builds.Load(); n != 1 {
		r.t.Errorf("the release was built %d times, expected once", n)
	}
}

func TestConcurrentCallersBuildAReleaseOnce(t *testing.T) {
	r := newFakeRelease(t)
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(r.get)
	}
	callers.Wait()
	r.requireOneBuild()
}

func TestFailedReleaseIsNotCached(t *testing.T) {
	r := newFakeRelease(t)
	half := filepath.Join(t.TempDir(), "half")
	must(t, os.WriteFile(half, []byte("prog"), 0o755))
	killed := errors.New("killed")
	if _, err := cachedRelease("fake", func() (string, error) { return half, killed }); !errors.Is(err, killed) {
		t.Errorf("got %v, expected the error of the build", err)
	}
	r.get()
}

func TestInterruptedCopyOfAReleaseIsReplaced(t *testing.T) {
	r := newFakeRelease(t)
	path, lock, err := lockCacheEntry("fake")
	must(t, err)
	must(t, os.WriteFile(path+".partial", []byte("the start of a longer program"), 0o755))
	must(t, lock.Close())
	r.get()
	r.get()
	r.requireOneBuild()
}

func TestReleaseIsBuiltWithoutACache(t *testing.T) {
	r := newFakeRelease(t)
	must(t, os.WriteFile(filepath.Join(r.cache, "graven"), nil, 0o600)) // in place of the folder
	r.get()
}
