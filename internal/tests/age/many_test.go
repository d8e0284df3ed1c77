package age

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/aging"
)

func newMetered(t *testing.T) (*aging.Store, *aging.Meter) {
	meter := &aging.Meter{Disk: fsx.NewMem()}
	s, err := aging.Create(t.Context(), meter, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC))
	must(t, err)
	t.Cleanup(func() { must(t, s.Close()) })
	return s, meter
}

func TestIdleDisposalAfterMoves(t *testing.T) {
	// idle returns the work of a startup and of a disposal with nothing due, after some values were moved.
	idle := func(moved int) aging.Work {
		ctx := t.Context()
		s, meter := newMetered(t)
		class := retention.Class{Name: "c", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}
		must(t, errorOf(retentionadmin.New(s.Main).SetClass(ctx, class, aging.By)))
		puts, deletes := &vault.Tx{Class: class.Name}, &vault.Tx{}
		for i := range 12 {
			key := fmt.Append(nil, "scans/", i)
			puts.Put(key, vault.Bytes(fmt.Append(nil, i, strings.Repeat("x", 200_000))), vault.PutOptions{})
			deletes.Delete(key, vault.DeleteOptions{})
		}
		for i := range moved {
			puts.Put(fmt.Append(nil, "notes/", i), vault.Bytes(fmt.Append(nil, "pallet ", i)), vault.PutOptions{})
		}
		must(t, errors.Join(errorOf(s.Main.Commit(ctx, puts)), errorOf(s.Main.Commit(ctx, deletes))))
		dispose := func() []retention.BlockReport {
			s.Pass(time.Minute)
			report, err := disposal.RetentionOf(s.Main).Dispose(ctx, retention.DisposeRequest{Change: aging.By})
			must(t, errors.Join(err, s.Settle()))
			return report.Disposed
		}
		if blocks := dispose(); len(blocks) != 1 || blocks[0].Moved != uint64(moved) {
			t.Fatalf("expected one block with %d moved values, got %+v", moved, blocks)
		}
		must(t, s.Close())
		meter.Take()
		var err error
		s.Store, err = store.Open(ctx, s.Host(meter), base.Options{}, scrub.New)
		must(t, err)
		s.Main, err = s.Vault(ctx, "main")
		must(t, err)
		if blocks := dispose(); len(blocks) > 0 {
			t.Fatalf("nothing is due, but these blocks went: %+v", blocks)
		}
		work := meter.Take()
		for i := range moved {
			must(t, get(s.Main.View(), fmt.Sprint("notes/", i)))
		}
		return work
	}
	few, many := idle(64), idle(400)
	if many.Opened > few.Opened+20 || many.Calls > few.Calls+100 {
		t.Errorf("the work is %+v after 64 moves, and %+v after 400", few, many)
	}
}

func TestNewClassReadsNoRecords(t *testing.T) {
	s, meter := newMetered(t)
	create := func(from, to int) (read int64) {
		for i := from; i < to; i++ {
			class := retention.Class{Name: fmt.Sprint("c", i), Mode: retention.Governance, Keep: retention.Period{Months: 12}}
			must(t, s.Settle())
			meter.Take()
			must(t, errorOf(retentionadmin.New(s.Main).SetClass(t.Context(), class, aging.By)))
			read = max(read, meter.Take().Read)
		}
		return read
	}
	if first, later := create(0, 10), create(10, 100); grew(first, later, 16<<10) {
		t.Errorf("one of the first 10 classes has read %d bytes, and one of the first 100 %d", first, later)
	}
}

func TestFirstRulesOfAUsedClassAreJudged(t *testing.T) {
	s, _ := newMetered(t)
	tx := &vault.Tx{}
	tx.Put([]byte("k"), vault.Bytes([]byte("old")), vault.PutOptions{})
	must(t, errorOf(s.Main.Commit(t.Context(), tx)))
	s.Pass(time.Minute)
	class := retention.Class{Name: "main", Mode: retention.Governance, Keep: retention.Period{Seconds: 1}}
	_, err := retentionadmin.New(s.Main).SetClass(t.Context(), class, aging.By)
	if !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "due for destruction at once") {
		t.Errorf("rules that make a stored value due give the error %v", err)
	}
}
