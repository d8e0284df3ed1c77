package timestamps

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// on opens a disk with the fixture's clock, authority and values.
func (f *fixture) on(disk fsx.Disk) (_ *fixture, err error) {
	next := &fixture{Fixture: &retentiontest.Fixture{T: f.T, Disk: disk, Clock: f.Clock}, authority: f.authority, hosts: f.hosts, values: f.values}
	if next.Store, err = store.Open(ctx, next.Host(), base.Options{}, scrub.New); err != nil {
		return nil, err
	}
	if next.Vault, err = next.Store.Vault(ctx, "main"); err != nil {
		return nil, errors.Join(err, next.Store.Close())
	}
	return next, nil
}

// story stamps, renews the stamps, renews the hash, and renews again. After each, it tells how many stamps every value has.
func (f *fixture) story(disk fsx.Disk, mark func(any)) (err error) {
	if f, err = f.on(disk); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Store.Close()) }()
	if _, err := f.stamper().Stamp(ctx); err != nil {
		return err
	}
	mark(1)
	for i, hash := range []string{"", stamping.SHA512, ""} {
		if _, err := f.stamper().Renew(ctx, stamping.RenewRequest{Hash: hash}, nil); err != nil {
			return err
		}
		mark(2 + i)
	}
	return nil
}

// examine opens what a failure has left. Every acknowledged stamp must be there, and a hash renewal must complete.
func (f *fixture) examine(disk fsx.Disk, events []any) (err error) {
	if f, err = f.on(disk); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Store.Close()) }()
	stamps := make([]int, len(f.values))
	r, v := NewReader(f.Vault.View()), f.verifier()
	for i, w := range f.values {
		result, err := f.verify(r, v, w)
		if err == nil {
			stamps[i] = result.Stamps
		} else if !errors.Is(err, stamping.ErrNotStamped) {
			return err
		}
		if stamps[i] < len(events) {
			return fmt.Errorf("value %d has %d stamps, but %d were acknowledged", i, stamps[i], len(events))
		}
	}
	if _, err := f.stamper().Renew(ctx, stamping.RenewRequest{Hash: stamping.SHA512}, nil); err != nil {
		return err
	}
	r = NewReader(f.Vault.View())
	for i, w := range f.values {
		if result, err := f.verify(r, v, w); err != nil || result.Hash != "SHA-512" || result.Stamps != max(1, stamps[i])+1 {
			return fmt.Errorf("value %d had %d stamps, and after a renewal: %+v, %v", i, stamps[i], result, err)
		}
	}
	return nil
}

func closedWithValues(t *testing.T) (*fixture, *fsx.Mem) {
	f := newFixture(t)
	for range 3 {
		f.write(2)
	}
	f.Must(f.Store.Close())
	return f, f.Disk.(*fsx.Mem)
}

// TestCrashesWhileStamping cuts the power after every disk operation of a stamp and of both kinds of renewal.
func TestCrashesWhileStamping(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f, mem := closedWithValues(t)
	mem.Record()
	f.Must(f.story(mem, mem.Mark))
	states := mem.CrashStates(fsx.CrashOptions{MaxPerPrefix: tally.Cases(1, 4, 100), Seed: tally.Seed(1)})
	if n := vaulttest.EachCut(t, states, func(s *fsx.CrashState, _ int) error { return f.examine(s.Disk, s.Events) }); n < 40 {
		t.Errorf("%d crash states are too few", n)
	}
}

// TestFailedCallsWhileStamping lets one call on the disk fail. The story may stop, but what it has acknowledged holds.
func TestFailedCallsWhileStamping(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	f, start := closedWithValues(t)
	failed := 0
	step := tally.Cases(23, 5, 1)
	for n := int64(tally.Offset(step)); ; n += int64(step) {
		mem, calls := start.Clone(), new(atomic.Int64)
		var events []any
		_ = f.story(fsx.Fault(mem, func(fsx.Call) error {
			if calls.Add(1) == n+1 {
				return fsx.ErrIO
			}
			return nil
		}), func(e any) { events = append(events, e) })
		if calls.Load() <= n {
			break
		}
		if err := f.examine(mem, events); err != nil {
			t.Fatalf("after call %d failed: %v", n, err)
		}
		failed++
	}
	if failed < 10 {
		t.Errorf("only %d calls failed", failed)
	}
	tally.Add(t, tally.FailedCalls, failed)
}
