package graven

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

	"graven/internal/fsx"
	"graven/internal/tally"
)

// TestRottenFrameOfJoinedGroups: what one frame of the WAL has lost, a recovery takes from the log.
func TestRottenFrameOfJoinedGroups(t *testing.T) {
	from, delta := longStory(t, 1, 45)
	to, o := fsx.NewMem(), scriptOptions()
	o.walBytes = 1 << 20
	store, err := OpenForSync(t.Context(), scriptHost(to, 6), o)
	if err != nil {
		t.Fatal(err)
	}
	store.Mirror("main", SyncOptions{}).take(t, delta)
	to.Kill()
	const name = "vaults/main/wal/wal-00000000"
	frames := regexp.MustCompile(`graven-wal 2 .*\n`).FindAllIndex(readAll(to, name), -1)
	if len(frames) < 4 {
		t.Fatalf("%d frames", len(frames))
	}
	for i, frame := range frames {
		disk, rotten := to.Clone(), readAll(to, name)
		rotten[frame[1]+9] ^= 1
		setFile(t, disk, name, rotten)
		if err := syncGoesOn(from.Clone(), ledgerOf(t, from), disk, 0, 0); err != nil {
			t.Errorf("frame %d: %v", i, err)
		}
	}
}

// TestOpenMirrorOutlastsAFullDisk: when there is room again it goes on, without being opened anew, and
// its readers see that.
func TestOpenMirrorOutlastsAFullDisk(t *testing.T) {
	from, to, _ := syncStory(t, false)
	_, source := openMain(t, from.Clone(), readingOptions())
	for full := 1; !t.Failed(); full += tally.Cases(41, 9, 1) {
		mem, calls := to.Clone(), math.MinInt
		m := mirrorOn(t, fsx.Fault(mem, func(c fsx.Call) error {
			if slices.Contains([]string{"reserve", "write", "create", "mkdir", "link"}, c.Op) {
				if calls++; calls >= full {
					return fsx.ErrNoSpace
				}
			}
			return nil
		}))
		m.reader(t)
		calls = 0
		if _, _ = Sync(t.Context(), source, m); calls < full {
			break
		}
		calls = math.MinInt
		if _, err := Sync(t.Context(), source, m); err != nil {
			t.Fatalf("full at call %d: %v", full, err)
		}
		readsAll(t, m.reader(t).View(), source.View().Size())
		m.end(t)
		if err := syncGoesOn(from.Clone(), ledgerOf(t, from), mem, 0, 0); err != nil {
			t.Fatalf("full at call %d: %v", full, err)
		}
	}
}

// TestOpenMirrorWithRottenPages: a mirror that stays open is not held up for good by what is derived.
func TestOpenMirrorWithRottenPages(t *testing.T) {
	from, to := fsx.NewMem(), fsx.NewMem()
	s := newScript(t, from, small)
	s.group(wide("w", 900))
	s.group(put("a", "b"))
	s.settle()
	mustSync(t, from, to)
	for _, name := range filesBelow(t, to, "vaults/main/state") {
		rotten := readAll(to, name)
		rotten[len(rotten)/3] ^= 1
		setFile(t, to, name, rotten)
	}
	s.group(wide("w", 900))
	m := mirrorOn(t, to)
	if _, err := Sync(t.Context(), s.vault, m); !errors.Is(err, ErrDerived) {
		t.Fatalf("the first sync: %v", err)
	}
	if _, err := Sync(t.Context(), s.vault, m); err != nil {
		t.Fatalf("the second: %v", err)
	}
}

// TestReaderWhoCameDuringASync goes on reading when that ends, and sees the mirror grow.
func TestReaderWhoCameDuringASync(t *testing.T) {
	from, to, old := syncStory(t, false)
	_, source := openMain(t, from, readingOptions())
	m := mirrorOn(t, to)
	m.takeHalf(t, deltaFor(t, source, m))
	v := m.reader(t)
	before := v.View()
	m.take(t, deltaFor(t, source, m))
	readsAll(t, before, old)
	readsAll(t, v.View(), source.View().Size())
	third := fsx.NewMem()
	second := mirrorOn(t, third)
	second.take(t, deltaFor(t, v, second))
	second.end(t)
	m.end(t)
	sameLedger(t, from, third)
}

// TestCheckBehindHalfASync leaves alone what belongs to the records behind the checkpoint.
func TestCheckBehindHalfASync(t *testing.T) {
	from, to, _ := syncStory(t, false)
	_, source := openMain(t, from, readingOptions())
	m := mirrorOn(t, to)
	m.reader(t)
	m.takeHalf(t, deltaFor(t, source, m))
	if r, err := m.s.Check(t.Context(), m.name, CheckOptions{}); err != nil || len(r.Findings) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
	m.take(t, deltaFor(t, source, m))
	m.end(t)
	sameLedger(t, from, to)
}

// TestSyncGoesOnUnderANewerKey: the goal of a sync that broke off may be older than the key that is wanted.
func TestSyncGoesOnUnderANewerKey(t *testing.T) {
	from, to, _ := syncStory(t, false)
	s, m := &script{t: t, host: scriptHost(from, 2)}, mirrorOn(t, to)
	s.reopen()
	m.takeHalf(t, deltaFor(t, s.vault, m))
	s.rotate()
	m.opts.VKey = s.vault.VKeys()[0]
	m.take(t, deltaFor(t, s.vault, m))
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
func (m *Mirror) reader(t testing.TB) *Vault {
	t.Helper()
	v, err := m.s.Vault(t.Context(), m.name)
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// takeHalf applies a delta that breaks off, when more than half of it has come.
func (m *Mirror) takeHalf(t testing.TB, delta []byte) {
	t.Helper()
	if r, err := m.ReadDelta(t.Context(), bytes.NewReader(delta[:len(delta)*3/4])); !errors.Is(err, ErrInterrupted) || r.Records == 0 {
		t.Fatalf("%+v, %v", r, err)
	}
}
