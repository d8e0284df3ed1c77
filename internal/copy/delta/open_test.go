package delta_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// TestRottenFrameOfJoinedGroups: what one frame of the WAL has lost, a recovery takes from the log.
func TestRottenFrameOfJoinedGroups(t *testing.T) {
	from, sent := longStory(t, 1, 45)
	to, o := fsx.NewMem(), vaulttest.ScriptOptions()
	o.WALBytes = 1 << 20
	store, err := vaulttest.OpenForSync(t.Context(), vaulttest.ScriptHost(to, 6), o)
	if err != nil {
		t.Fatal(err)
	}
	take(delta.NewMirror(store, "main", delta.Options{}), t, sent)
	to.Kill()
	const name = "vaults/main/wal/wal-00000000"
	frames := regexp.MustCompile(`graven-wal 2 .*\n`).FindAllIndex(vaulttest.ReadAll(to, name), -1)
	if len(frames) < 4 {
		t.Fatalf("%d frames", len(frames))
	}
	for i, frame := range frames {
		disk, rotten := to.Clone(), vaulttest.ReadAll(to, name)
		rotten[frame[1]+9] ^= 1
		vaulttest.SetFile(t, disk, name, rotten)
		if err := vaulttest.SyncGoesOn(from.Clone(), vaulttest.LedgerOf(t, from), disk, 0, 0); err != nil {
			t.Errorf("frame %d: %v", i, err)
		}
	}
}

// TestOpenMirrorOutlastsAFullDisk: when there is room again it goes on, without being opened anew, and
// its readers see that.
func TestOpenMirrorOutlastsAFullDisk(t *testing.T) {
	from, to, _ := syncStory(t, false)
	_, source := vaulttest.OpenMain(t, from.Clone(), vaulttest.ReadingOptions())
	step := tally.Cases(41, 9, 1)
	for full := 1 + tally.Offset(step); !t.Failed(); full += step {
		mem, calls := to.Clone(), math.MinInt
		m := mirrorOn(t, fsx.Fault(mem, func(c fsx.Call) error {
			if slices.Contains([]string{"reserve", "write", "create", "mkdir", "link"}, c.Op) {
				if calls++; calls >= full {
					return fsx.ErrNoSpace
				}
			}
			return nil
		}))
		reader(m, t)
		calls = 0
		if _, _ = delta.Sync(t.Context(), delta.SourceOf(source), m); calls < full {
			break
		}
		calls = math.MinInt
		if _, err := delta.Sync(t.Context(), delta.SourceOf(source), m); err != nil {
			t.Fatalf("full at call %d: %v", full, err)
		}
		readsAll(t, reader(m, t).View(), source.View().Size())
		end(m, t)
		if err := vaulttest.SyncGoesOn(from.Clone(), vaulttest.LedgerOf(t, from), mem, 0, 0); err != nil {
			t.Fatalf("full at call %d: %v", full, err)
		}
	}
}

// TestOpenMirrorWithRottenPages: a mirror that stays open is not held up for good by what is derived.
func TestOpenMirrorWithRottenPages(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	s := vaulttest.NewScript(t, from, vaulttest.Small)
	s.Group(vaulttest.Wide("w", 900))
	s.Group(vaulttest.Put("a", "b"))
	s.Settle()
	vaulttest.MustSync(t, from, to)
	for _, name := range vaulttest.FilesBelow(t, to, "vaults/main/state") {
		rotten := vaulttest.ReadAll(to, name)
		rotten[len(rotten)/3] ^= 1
		vaulttest.SetFile(t, to, name, rotten)
	}
	s.Group(vaulttest.Wide("w", 900))
	m := mirrorOn(t, to)
	if _, err := delta.Sync(t.Context(), delta.SourceOf(s.Vault), m); !errors.Is(err, base.ErrDerived) {
		t.Fatalf("the first sync: %v", err)
	}
	if _, err := delta.Sync(t.Context(), delta.SourceOf(s.Vault), m); err != nil {
		t.Fatalf("the second: %v", err)
	}
}

// TestReaderWhoCameDuringASync goes on reading when that ends, and sees the mirror grow.
func TestReaderWhoCameDuringASync(t *testing.T) {
	from, to, old := syncStory(t, false)
	_, source := vaulttest.OpenMain(t, from, vaulttest.ReadingOptions())
	m := mirrorOn(t, to)
	takeHalf(m, t, deltaFor(t, source, m))
	v := reader(m, t)
	before := v.View()
	take(m, t, deltaFor(t, source, m))
	readsAll(t, before, old)
	readsAll(t, v.View(), source.View().Size())
	third := fsx.NewMem()
	second := mirrorOn(t, third)
	take(second, t, deltaFor(t, v, second))
	end(second, t)
	end(m, t)
	vaulttest.SameLedger(t, from, third)
}

// TestCheckBehindHalfASync leaves alone what belongs to the records behind the checkpoint.
func TestCheckBehindHalfASync(t *testing.T) {
	from, to, _ := syncStory(t, false)
	_, source := vaulttest.OpenMain(t, from, vaulttest.ReadingOptions())
	m := mirrorOn(t, to)
	reader(m, t)
	takeHalf(m, t, deltaFor(t, source, m))
	if r, err := check.Run(t.Context(), m.S(), *m.Name(), check.Options{}); err != nil || len(r.Findings) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	take(m, t, deltaFor(t, source, m))
	end(m, t)
	vaulttest.SameLedger(t, from, to)
}

// TestSyncGoesOnUnderANewerKey: the goal of a sync that broke off may be older than the key that is wanted.
func TestSyncGoesOnUnderANewerKey(t *testing.T) {
	from, to, _ := syncStory(t, false)
	s, m := &vaulttest.Script{T: t, Host: vaulttest.ScriptHost(from, 2)}, mirrorOn(t, to)
	s.Reopen()
	takeHalf(m, t, deltaFor(t, s.Vault, m))
	s.Rotate()
	m.Opts().VKey = s.Vault.VKeys()[0]
	take(m, t, deltaFor(t, s.Vault, m))
}

// TestBehindADeltaThatStalls: who waits for his turn can give up.
func TestBehindADeltaThatStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := mirrorOn(t, fsx.NewMem())
		r, w := io.Pipe()
		defer w.Close()
		go func() { _, _ = m.ReadDelta(t.Context(), r) }()
		synctest.Wait()
		defer time.AfterFunc(time.Hour, func() { w.Close() }).Stop()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		if _, err := m.Position(ctx); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > time.Second {
			t.Errorf("%v after %v", err, time.Since(began))
		}
	})
}

// reader is what those get who read the mirror.
func reader(m *delta.Mirror, t testing.TB) *vault.Vault {
	t.Helper()
	v, err := m.S().Vault(t.Context(), *m.Name())
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// takeHalf applies a delta that breaks off, when more than half of it has come.
func takeHalf(m *delta.Mirror, t testing.TB, delta []byte) {
	t.Helper()
	if r, err := m.ReadDelta(t.Context(), bytes.NewReader(delta[:len(delta)*3/4])); !errors.Is(err, base.ErrInterrupted) || r.Records == 0 {
		t.Fatalf("%+v, %v", r, err)
	}
}
