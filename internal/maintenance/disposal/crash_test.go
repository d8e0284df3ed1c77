package disposal_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

// due returns a closed vault in which a numbered block and a chunk block can be disposed of.
func due(t *testing.T) *fixture {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.put("gone/p", text("gone/p", 100), "plain", "")
	f.put("gone/pl", text("gone/pl", 1100), "plain", "")
	f.put("kept", text("kept", 100), "", "")
	f.close("plain")
	f.Clock.Pass(2 * day)
	f.Must(f.Store.Close())
	return f
}

// eachCrash examines what a power cut may leave of a recorded disk; under -short, a sample of it.
func eachCrash(t *testing.T, f *fixture, short int, examine func(g *fixture, acknowledged bool) error) {
	mem, options := f.Disk.(*fsx.Mem), fsx.CrashOptions{MaxPerPrefix: tally.Cases(4, 12, 128), Seed: tally.Seed(0)}
	every := max(1, mem.CountCrashStates(options).States/tally.RareCases(short, 600, 1500, 1<<30))
	n, tried := 0, 0
	for state := range mem.CrashStates(options) {
		if n++; !tally.Chosen(n, every) {
			continue
		}
		g := f.on(state.Disk)
		if err := examine(g, len(state.Events) > 0); err != nil {
			t.Fatalf("after %d operations, %s: %v", state.Prefix, state.Desc, err)
		}
		f.Must(g.Store.Close())
		tried++
	}
	if tally.Add(t, tally.CrashStates, tried); tried < short/2 {
		t.Fatalf("only %d states were tried", tried)
	}
}

func (f *fixture) unsound() error {
	if found := f.findings(); len(found) > 0 {
		return fmt.Errorf("the check finds %v", found)
	}
	return errors.Join(f.mismatch(), f.leftovers())
}

// After a crash, either the record is there and the startup has finished the disposal, or every value is intact.
func TestCrashDuringDisposal(t *testing.T) {
	tally.FromCI(t)
	f := due(t)
	f.Disk.(*fsx.Mem).Record()
	f.open().dispose(false)
	f.Disk.(*fsx.Mem).Mark("disposed")
	f.Must(f.Store.Close())
	eachCrash(t, f, 100, func(g *fixture, acknowledged bool) error {
		if fact, err := g.open().Vault.View().Facts().Fact("retention/disposal"); err != nil || fact.Live || acknowledged {
			return errors.Join(err, g.unsound())
		}
		for key, want := range g.values {
			if got, err := retentiontest.Get(g.Vault.View(), key); err != nil || !bytes.Equal(got, want) {
				return fmt.Errorf("without a record, %s gives %d bytes and %v", key, len(got), err)
			}
		}
		g.dispose(false)
		return g.unsound()
	})
}

// A new mirror takes placeholders and stubs long before their record. After a crash the next sync completes it.
func TestCrashWhileFollowingDisposal(t *testing.T) {
	f := due(t)
	f.open().dispose(false)
	m := f.on(fsx.NewMem())
	m.mirror()
	m.Disk.(*fsx.Mem).Record()
	f.Must(f.syncTo(m))
	eachCrash(t, m, 25, func(g *fixture, _ bool) error {
		if err := f.syncTo(g); err != nil {
			return err
		}
		return g.unsound()
	})
}

// A reader in another process may be at a checkpoint before the record.
func TestReaderBesideDisposal(t *testing.T) {
	f := due(t).open()
	f.Must(f.Vault.SealBlocks(ctx, []string{"plain"}))
	reader := f.on(f.Disk)
	reader.Options = base.Options{ReadOnly: true}
	reader.open()
	seq := f.dispose(false).Disposed[0].Seq
	if _, err := retentiontest.Get(reader.Vault.View(), "gone/pl"); !errors.Is(err, retention.ErrErased) || !strings.Contains(err.Error(), fmt.Sprint("record ", seq)) {
		t.Errorf("the reader gets %v, expected that record %d has erased the value", err, seq)
	}
	if found := reader.findings(); len(found) > 0 {
		t.Errorf("the reader's check finds %v", found)
	}
}
