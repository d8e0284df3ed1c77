package delta_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestSyncBetweenTheStepsOfASnapshot syncs when a snapshot has ended blocks of the
// source and the log does not tell yet.
func TestSyncBetweenTheStepsOfASnapshot(t *testing.T) {
	for at := range 4 {
		source, mirror := fsx.NewMem(), fsx.NewMem()
		s := vaulttest.NewScript(t, source, vaulttest.Small)
		s.Group(vaulttest.Put("a", "first"), vaulttest.Put("b", strings.Repeat("v", 50)))
		s.Settle()
		vaulttest.MustSync(t, source, mirror)
		m := &vault.Making{V: s.Vault, Demand: true}
		for i, step := range []func(context.Context) error{m.Border, m.Cover, m.Keep, m.Publish} {
			if err := step(context.Background()); err != nil {
				t.Fatal(err)
			}
			s.Group(vaulttest.Put(fmt.Sprint("between", i), strings.Repeat("n", 40+i)))
			if i == at {
				s.Settle() // as a second later, by itself
				vaulttest.MustSync(t, source, mirror)
			}
		}
		if _, err := m.Record(); err != nil {
			t.Fatal(err)
		}
		for i := range 10 {
			s.Group(vaulttest.Put(fmt.Sprint("later", i), strings.Repeat("l", 40+i)))
		}
		s.Close()
		vaulttest.MustSync(t, source, mirror)
		vaulttest.SameBlocks(t, source, mirror)
		mirrorStands(t, mirror)
	}
}

// TestSyncOfASourceThatWasKilledBehindABorder syncs a source whose process ended when
// a snapshot had ended blocks and others had written on.
func TestSyncOfASourceThatWasKilledBehindABorder(t *testing.T) {
	live, mirror := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, live, vaulttest.Small)
	s.Group(vaulttest.Put("a", "first"), vaulttest.Put("b", strings.Repeat("v", 50)))
	s.Settle()
	vaulttest.MustSync(t, live, mirror)
	reachBorder(s)
	s.Group(vaulttest.Put("c", "behind"))
	source := live.Clone()
	s.Close()
	vaulttest.MustSync(t, source, mirror)
	s = &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(source, 2)}
	s.Reopen()
	for i := range 3 {
		s.Group(vaulttest.Put(fmt.Sprint("d", i), strings.Repeat("d", 40+i)))
		s.Settle()
		vaulttest.MustSync(t, source, mirror)
	}
	s.Close()
	vaulttest.MustSync(t, source, mirror)
	vaulttest.SameBlocks(t, source, mirror)
	mirrorStands(t, mirror)
}

// reachBorder ends the blocks as a snapshot does, and goes no further.
func reachBorder(s *vaulttest.Script) {
	s.T.Helper()
	if _, err := s.Vault.Committer().Ask(context.Background(), &vault.Errand{Border: true}); err != nil {
		s.T.Fatal(err)
	}
}

// TestSyncOfAMirrorThatFilledOn goes on with a mirror whose blocks go on where the source
// had ended them. The mirror got there by the same log with its blocks otherwise.
func TestSyncOfAMirrorThatFilledOn(t *testing.T) {
	for _, more := range []int{2, 12} {
		plain, mirror := fsx.NewMem(), fsx.NewMem()
		s := vaulttest.NewScript(t, plain, vaulttest.Small)
		s.Group(vaulttest.Put("a", "first"), vaulttest.Put("b", strings.Repeat("v", 50)))
		s.Close()
		source := plain.Clone()
		write := func(d fsx.Disk, border bool) *vaulttest.Script {
			s := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(d, 3)}
			s.Reopen()
			if border {
				reachBorder(s)
			}
			for i := range more {
				s.Group(vaulttest.Put(fmt.Sprint("c", i), strings.Repeat("c", 40+i)))
			}
			return s
		}
		write(plain, false).Close()
		vaulttest.MustSync(t, plain, mirror)
		s = write(source, true)
		for i := range 2 {
			s.Settle()
			s.Group(vaulttest.Put(fmt.Sprint("e", i), "e"))
			s.Snap()
		}
		s.Close()
		if more > 10 { // another block took the place of the next
			if _, err := vaulttest.SyncDisks(source, mirror, delta.Options{}); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "sync into a new one") {
				t.Error(err)
			}
			continue
		}
		vaulttest.MustSync(t, source, mirror)
		vaulttest.SameBlocks(t, source, mirror)
		mirrorStands(t, mirror)
		if r := vaulttest.CheckAll(t, mirror, false); len(r.Findings) > 0 {
			t.Error(r.Findings)
		}
	}
}

// TestSyncBesideSnapshotsByPolicy syncs from a living vault that makes snapshots by
// its policy.
func TestSyncBesideSnapshotsByPolicy(t *testing.T) {
	tally.FromCI(t)
	source, mirror := fsx.NewMem(), fsx.NewMem()
	store, v := vaulttest.LiveVault(t, source, base.Options{PublishEvery: time.Millisecond, SnapshotCommits: 15, SnapshotKeep: 2})
	ctx, stop := context.WithCancel(context.Background())
	gone := make(chan error)
	go func() {
		for i := 0; ; i++ {
			if _, err := v.Commit(ctx, vaulttest.Put(fmt.Sprint("k", i%9), strings.Repeat("v", 30)+fmt.Sprint(i))); err != nil {
				gone <- err
				return
			}
		}
	}()
	for range 15 {
		vaulttest.MustSync(t, source, mirror)
	}
	stop()
	if err := <-gone; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if err := store.Close(); err != nil {
		t.Error(err)
	}
	// The end may have come when a snapshot had sealed a block: its record comes with the
	// next commits, and the mirror's block with the record.
	last := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(source, 2)}
	last.Reopen()
	for range 2 {
		last.Group(vaulttest.Put("last", "word"))
		last.Settle()
	}
	last.Close()
	vaulttest.MustSync(t, source, mirror)
	vaulttest.SameBlocks(t, source, mirror)
}
