package vault_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestOptionsChangeNothing lives one history under a dozen sets of options, each with
// other moments at which the vault settles, ends, is killed, loses what is derived, or
// makes it again. All answers are the same. The logs are not, for they also tell when a
// block was sealed; but who follows one of them gets the same bytes.
func TestOptionsChangeNothing(t *testing.T) {
	tally.FromCI(t)
	seeds := tally.RareCases(1, 2, 6, 100)
	sets := []struct {
		name string
		set  func(*base.Options)
	}{
		{"those of a script", func(*base.Options) {}},
		{"a large WAL", func(o *base.Options) { o.WALBytes = 1 << 20 }},
		{"no cache", func(o *base.Options) { o.CacheBytes = 1 }},
		{"a large state", func(o *base.Options) { o.StateBytes = 32 << 20 }},
		{"no pages at the end", func(o *base.Options) { o.ClosePuts = 1 << 30 }},
		{"neither", func(o *base.Options) { o.StateBytes, o.ClosePuts = 32<<20, 1<<30 }},
		{"a small WAL and no cache", func(o *base.Options) { o.WALBytes, o.CacheBytes = 2048, 1 }},
		{"a queue of one", func(o *base.Options) { o.Queue = 1 }},
		{"small groups", func(o *base.Options) { o.BatchOps, o.BatchBytes = 1, 1 }},
		{"the defaults, with goroutines", func(o *base.Options) { *o = base.Options{} }},
		{"goroutines in haste", func(o *base.Options) {
			*o = base.Options{PublishEvery: time.Millisecond, WALBytes: 4096, StateBytes: 4096, ClosePuts: 1, CacheBytes: 1}
		}},
		{"goroutines and no scrubbing", func(o *base.Options) { *o = base.Options{ScrubPeriod: -1, ClosePuts: 1, BatchOps: 1} }},
	}
	for seed := range tally.Seeds(seeds) {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			t.Parallel()
			var want []string
			for i, set := range sets {
				o := vaulttest.ScriptOptions()
				set.set(&o)
				mem, got := lifeUnder(t, o, uint64(seed), uint64(i))
				if i == 0 {
					want = got
				}
				if len(got) < 50 || !slices.Equal(got, want) {
					t.Errorf("%s: other answers:\n%v\nwanted\n%v", set.name, got, want)
				}
				mirror := fsx.NewMem()
				vaulttest.MustSync(t, mem, mirror)
				there := truth(t, mirror)
				for name, content := range truth(t, mem) {
					if there[name] != content {
						t.Errorf("%s: %s of a mirror: %s", set.name, name, vaulttest.FirstDifference(there[name], content))
					}
				}
			}
			tally.Add(t, tally.Histories, len(sets))
		})
	}
}

// lifeUnder lives a history and returns the disk, closed, and all answers.
func lifeUnder(t *testing.T, o base.Options, seed, turn uint64) (*fsx.Mem, []string) {
	t.Helper()
	ctx := context.Background()
	mem := fsx.NewMem()
	host := vaulttest.LiveHost(mem, 1)
	s := &vaulttest.Script{T: t, Host: host}
	var err error
	if s.Store, err = vaulttest.Create(ctx, host, base.CreateOptions{Genesis: vaulttest.Small}, o); err != nil {
		t.Fatal(err)
	}
	s.Vault = s.Main()
	end := func() {
		if err := s.Store.Close(); err != nil {
			t.Fatal(err)
		}
	}
	again := func() {
		if s.Store, err = vaulttest.Open(ctx, host, o); err != nil {
			t.Fatal(err)
		}
		s.Vault = s.Main()
	}
	mishaps := rand.New(rand.NewPCG(seed, turn))
	for _, make := range vaulttest.History(60 + int(seed)*7) {
		tx := make(s)
		if o.Scripted {
			s.Group(tx)
		} else if _, err := s.Vault.Commit(ctx, tx); err != nil {
			t.Fatal(err)
		}
		switch mishaps.IntN(16) {
		case 0, 1:
			if err := s.Vault.Publish(); err != nil {
				t.Fatal(err)
			}
		case 2:
			end()
			again()
		case 3:
			if o.Scripted { // goroutines would go on
				mem.Kill()
				again()
			}
		case 4:
			end()
			folder := []string{"index", "state", "tile"}[mishaps.IntN(3)]
			for _, f := range vaulttest.FilesBelow(t, mem, "vaults/main/"+folder) {
				if err := mem.Remove(f); err != nil {
					t.Fatal(err)
				}
			}
			again()
		case 5:
			if r, err := check.Run(ctx, s.Store, "main", check.Options{Rebuild: true}); err != nil || r.Damaged() {
				t.Fatalf("%v, %v", err, r)
			}
		}
	}
	said := answers(t, s.Vault.View())
	end()
	return mem, said
}
