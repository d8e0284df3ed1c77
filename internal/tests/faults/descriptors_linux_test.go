package faults

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"graven/internal/testkit/tally"
)

// TestFewDescriptors allows one open file, then two, until they are enough for a store that
// is there and for one that is made. Before that something fails, each time at another
// place: the error says why, what was acknowledged holds, and nothing stays open.
func TestFewDescriptors(t *testing.T) {
	var normal syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &normal); err != nil {
		t.Fatal(err)
	}
	allow := func(n uint64) {
		if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: n, Max: normal.Max}); err != nil {
			t.Fatal(err)
		}
	}
	defer allow(normal.Cur)

	old := filepath.Join(t.TempDir(), "old")
	receipts := map[string][]receipt{}
	live := func(dir string) error {
		return shortLife(dir, func(r receipt) { receipts[dir] = append(receipts[dir], r) })
	}
	if err := live(old); err != nil {
		t.Fatal(err)
	}
	const enough = 64
	step, failed := tally.Cases(4, 1, 1), 0
	for n, whole := uint64(1), false; !whole; n += uint64(step) {
		if n > enough {
			t.Fatalf("%d open files are not enough", n)
		}
		whole = true
		for _, dir := range []string{old, filepath.Join(t.TempDir(), "new")} {
			before := openFiles(t)
			allow(n)
			err := live(dir)
			allow(normal.Cur)
			if err != nil {
				whole = false
				failed++
			}
			if err != nil && !errors.Is(err, syscall.EMFILE) {
				t.Errorf("%d open files: %v", n, err)
			}
			if after := openFiles(t); after > before {
				t.Errorf("%d open files: %d are left over after %v", n, after-before, err)
			}
			if err := intact(dir, receipts[dir]); err != nil {
				t.Fatalf("%d open files: %v", n, err)
			}
		}
	}
	if failed*step < 20 {
		t.Errorf("%d lives that fail are too few", failed)
	}
	tally.Add(t, tally.FailedCalls, failed)
}

func openFiles(t *testing.T) int {
	t.Helper()
	list, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	return len(list)
}
