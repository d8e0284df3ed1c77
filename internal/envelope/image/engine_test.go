//go:build linux || darwin || freebsd

package image

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/simdevice"
	"graven/internal/testkit/tally"
)

var options = base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1, CacheBytes: 1 << 20}

// lockedRandom is seeded randomness that is safe for concurrent use.
type lockedRandom struct {
	mu     sync.Mutex
	source *rand.ChaCha8
}

func (r *lockedRandom) Read(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.source.Read(p)
}

func host(d fsx.Disk, seed byte) base.Host {
	now := func() time.Time { return time.Unix(1_800_000_000, 0) }
	return base.Host{Disk: d, Now: now, Rand: &lockedRandom{source: rand.NewChaCha8([32]byte{seed})}}
}

func createStore(t *testing.T, d fsx.Disk) (*store.Store, *vault.Vault) {
	s, err := store.Create(t.Context(), host(d, 0), base.CreateOptions{}, options, scrub.New)
	must(t, err)
	v, err := s.Vault(t.Context(), "main")
	must(t, err)
	return s, v
}

func openStore(t *testing.T, d fsx.Disk, seed byte) (*store.Store, *vault.Vault) {
	s, err := store.Open(t.Context(), host(d, seed), options, scrub.New)
	must(t, err)
	v, err := s.Vault(t.Context(), "main")
	must(t, err)
	return s, v
}

func key(i int) []byte { return fmt.Appendf(nil, "key/%d", i) }

func value(i int) []byte {
	v := make([]byte, []int{10, 700, 5000, 70000}[i%4])
	_, _ = rand.NewChaCha8([32]byte{byte(i), byte(i >> 8)}).Read(v)
	return v
}

func put(t *testing.T, v *vault.Vault, i int) error {
	tx := &vault.Tx{Actor: "test"}
	tx.Put(key(i), vault.Bytes(value(i)), vault.PutOptions{})
	_, err := v.Commit(t.Context(), tx)
	return err
}

// verify checks that a store is intact and has the first n values, and closes it.
func verify(t *testing.T, s *store.Store, n int) {
	t.Helper()
	v, err := s.Vault(t.Context(), "main")
	must(t, err)
	for i := range n {
		e, err := v.View().Get(key(i))
		must(t, err)
		stored, err := v.View().Value(e)
		must(t, err)
		if got, err := stored.Bytes(); err != nil || !bytes.Equal(got, value(i)) {
			t.Fatalf("value %d of %d is wrong: %v", i, n, err)
		}
	}
	report, err := check.Run(t.Context(), s, "main", check.Options{})
	must(t, err)
	if len(report.Findings) > 0 {
		t.Fatalf("check found %v", report.Findings)
	}
	must(t, s.Close())
}

func TestEnginePowerCuts(t *testing.T) {
	tally.FromCI(t)
	type cut struct {
		dev   *simdevice.Device
		acked int // -1 until the store exists
	}
	var mu sync.Mutex
	var cuts []cut
	var acked atomic.Int64
	acked.Store(-1)
	d, dev := fresh(t, 8<<20)
	stride, variants, ops := tally.Cases(5, 1, 1), tally.Cases(1, 1, 8), 0
	dev.Watch(func(simdevice.Op) error {
		mu.Lock()
		defer mu.Unlock()
		for ops++; len(cuts) < ops/stride*variants; {
			cuts = append(cuts, cut{dev.Cut(uint64(len(cuts))), int(acked.Load())})
		}
		return nil
	})
	s, v := createStore(t, d)
	acked.Store(0)
	for i := range tally.Cases(6, 12, 40) {
		must(t, put(t, v, i))
		acked.Add(1)
		mu.Lock()
		cuts = append(cuts, cut{dev.Cut(simdevice.LoseAll), i + 1})
		mu.Unlock()
		switch i % 8 {
		case 2:
			_, err := v.Snapshot(t.Context())
			must(t, err)
		case 4:
			must(t, errors.Join(s.Close(), d.Close()))
			d = open(t, dev)
			s, v = openStore(t, d, byte(i))
		}
	}
	must(t, errors.Join(s.Close(), d.Close()))
	for _, c := range cuts {
		d := open(t, c.dev)
		if _, err := d.Stat("vaults/main"); err != nil && c.acked < 0 {
			s, v = createStore(t, d)
		} else {
			s, v = openStore(t, d, 255)
		}
		must(t, put(t, v, 1000))
		verify(t, s, max(c.acked, 0))
	}
	tally.Add(t, tally.CrashStates, len(cuts))
}

// fill commits from value n on until the image is full, and returns the number of values.
func fill(t *testing.T, v *vault.Vault, n int) int {
	for start := n; n < 2000; n++ {
		if err := put(t, v, n); err != nil {
			wantError(t, err, base.ErrFull)
			if n == start {
				t.Fatalf("no commit succeeded: %v", err)
			}
			return n
		}
	}
	t.Fatal("the image never became full")
	return 0
}

func TestEngineOnFullImage(t *testing.T) {
	name := filepath.Join(t.TempDir(), "ledger.img")
	must(t, FormatFile(name, 4<<20, false))
	d, err := OpenFile(name, Options{})
	must(t, err)
	ballast := create(t, d, "ballast")
	must(t, ballast.Reserve(0, 1<<20))
	must(t, d.Remove("ballast"))
	s, v := createStore(t, d)
	n := fill(t, v, 0)
	must(t, ballast.Close())
	n = fill(t, v, n) // the same process resumes when space is freed
	if err := s.Close(); err != nil {
		wantError(t, err, fsx.ErrNoSpace)
	}
	must(t, d.Close())

	d, err = OpenFile(name, Options{})
	must(t, err)
	s, _ = openStore(t, d, 2)
	verify(t, s, n) // a full image stays readable
	must(t, d.Close())

	must(t, os.Truncate(name, 12<<20))
	d, err = OpenFile(name, Options{})
	must(t, err)
	s, v = openStore(t, d, 1)
	must(t, put(t, v, n))
	verify(t, s, n+1)
	must(t, d.Close())
}

func TestExportEqualsFolder(t *testing.T) {
	native, exported := t.TempDir(), filepath.Join(t.TempDir(), "new", "store")
	folder, err := osfs.Open(native)
	must(t, err)
	defer folder.Close()
	d, dev := fresh(t, 256<<20)
	n := tally.Cases(12, 300, 3000)
	var crashed *simdevice.Device
	for _, disk := range []fsx.Disk{folder, d} {
		s, v := createStore(t, disk)
		before := dev.Syncs()
		for i := range n {
			must(t, put(t, v, i))
		}
		if disk == fsx.Disk(d) {
			t.Logf("%d commits took %d device syncs", n, dev.Syncs()-before)
			wantError(t, Export(d, exported), fsx.ErrLocked)
			crashed = dev.Cut(simdevice.LoseAll)
		}
		must(t, s.Close())
	}
	must(t, Export(d, exported))
	wantError(t, Export(d, exported), fsx.ErrNotEmpty)
	copied, err := osfs.Open(exported)
	must(t, err)
	defer copied.Close()
	got, want := contents(t, copied), contents(t, folder)
	for _, name := range append(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))...) {
		if got[name] != want[name] {
			t.Errorf("%s: exported %q, native %q", name, got[name], want[name])
		}
	}

	// An image that was never closed exports too, and the folder recovers.
	d, err = Open(crashed, Options{ReadOnly: true})
	must(t, err)
	recovered := t.TempDir()
	must(t, Export(d, recovered))
	for _, dir := range []string{exported, recovered} {
		s, err := local.Open(t.Context(), dir, options)
		must(t, err)
		verify(t, s, n)
	}
}
