package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// nothingDueSizes returns the transactions of the two vaults. A tenth of them come from [expiredVault], which also names them.
func nothingDueSizes(n uint64) [2]uint64 { return [2]uint64{max(20, n/10), max(200, n)} }

func nothingDueVault(size uint64) string { return fmt.Sprint("of-", size/10) }

func nothingDueParts() []part {
	return []part{{measure: loadNothingDue}, {measure: nothingDueWhileOpen}}
}

// sixYears returns a class whose period has not ended.
func sixYears(name string) retention.Class {
	return retention.Class{Name: name, Encrypt: name == "secret", Mode: retention.Governance, Keep: retention.Period{Months: 72}}
}

// loadNothingDue writes vaults in which some values have expired or were shredded, and have been disposed of.
func loadNothingDue(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) ([]metric, error) {
		for _, size := range nothingDueSizes(t.N) {
			v, err := expiredVault(ctx, p.store, size/10)
			if err != nil {
				return nil, err
			}
			if err := errors.Join(disposeAll(ctx, v, size/10), fillKept(ctx, v, size-size/10)); err != nil {
				return nil, err
			}
		}
		return nil, nil
	})
}

// fillKept writes transactions of one entry each, whose periods have not ended.
func fillKept(ctx context.Context, v *vault.Vault, records uint64) error {
	for _, name := range []string{"kept", "secret"} {
		if _, err := retentionadmin.New(v).SetClass(ctx, sixYears(name), retention.Change{}); err != nil {
			return err
		}
	}
	return eachPiece(manyWriters, records, 1, func(n, _ uint64) error {
		tx, e := &vault.Tx{Class: "kept"}, entryOf(burstKeys, n)
		if n%expiringEvery == 0 {
			tx.Class = "secret"
		}
		tx.Put(e.Key, vault.Bytes(e.Value), vault.PutOptions{})
		_, err := v.Commit(ctx, tx)
		return err
	})
}

// compareSizes runs a disposal in both vaults by turns, and returns the medians.
func compareSizes(name string, n uint64, dispose func(vault string) (time.Duration, error)) ([]metric, error) {
	const turns = 5
	var ms [2][]float64
	sizes := nothingDueSizes(n)
	for i := range 2 * turns {
		took, err := dispose(nothingDueVault(sizes[i%2]))
		if err != nil {
			return nil, err
		}
		ms[i%2] = append(ms[i%2], milliseconds(took))
	}
	return []metric{
		less(name+", large / small", "", median(ms[1])/median(ms[0])),
		less(name+", "+counted(int(sizes[0]), "record"), "ms", median(ms[0])),
		less(name+", "+counted(int(sizes[1]), "record"), "ms", median(ms[1])),
	}, nil
}

// measureNothingDue compares a disposal that finds nothing in two vaults, of which one is ten times as large.
func measureNothingDue(ctx context.Context, d *driver) error {
	s, err := newShell(d.dir)
	if err != nil {
		return err
	}
	kept, err := filepath.Abs(d.run.work)
	if err != nil {
		return err
	}
	if s.graven, err = buildGraven(ctx, kept); err != nil {
		return err
	}
	load, open := d.task(0, "loading", d.run.Entries), d.task(1, "", d.run.Entries)
	open.Dir = filepath.Join(kept, d.peer+"-nothing-due") // for all rounds
	if _, err := os.Stat(open.Dir); err != nil {
		if _, err := runChild(ctx, load); err != nil {
			return err
		}
		if err := os.Rename(load.Dir, open.Dir); err != nil {
			return err
		}
	}
	fresh, err := compareSizes("the command", d.run.Entries, func(vault string) (time.Duration, error) {
		_, used, err := s.run(ctx, invocation{store: open.Dir, args: []string{"--vault", vault, "dispose"}})
		return used.wall, err
	})
	if err != nil {
		return err
	}
	scheduled, err := runChild(ctx, open)
	d.add(slices.Concat(fresh, scheduled)...)
	return err
}

// nothingDueWhileOpen measures open vaults, also with a rule of pruning that is old enough to apply to all keys.
func nothingDueWhileOpen(ctx context.Context, t task) ([]metric, error) {
	return withPeer(ctx, t, func(p *gravenPeer) ([]metric, error) {
		dispose := func(vault string) (time.Duration, error) { return disposeAsScheduled(ctx, p.store, vault) }
		plain, err := compareSizes("an open vault", t.N, dispose)
		if err = errors.Join(err, setPruning(ctx, p.store, t.N, retention.Period{Seconds: 1})); err != nil {
			return nil, err
		}
		pruning, err := compareSizes("an open vault that prunes", t.N, dispose)
		return slices.Concat(plain, pruning), errors.Join(err, setPruning(ctx, p.store, t.N, retention.Period{}))
	})
}

func setPruning(ctx context.Context, store *store.Store, n uint64, after retention.Period) error {
	c := sixYears("kept")
	c.PruneAfter = after
	for _, size := range nothingDueSizes(n) {
		v, err := store.Vault(ctx, nothingDueVault(size))
		if err == nil {
			_, err = retentionadmin.New(v).SetClass(ctx, c, retention.Change{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// disposeAsScheduled makes the calls of a server's scheduled disposal, and fails if anything is due.
func disposeAsScheduled(ctx context.Context, store *store.Store, vault string) (time.Duration, error) {
	v, err := store.Vault(ctx, vault)
	if err != nil {
		return 0, err
	}
	began := time.Now()
	if _, err := retentionadmin.New(v).Overview(ctx); err != nil {
		return 0, err
	}
	r, err := disposal.RetentionOf(v).Dispose(ctx, retention.DisposeRequest{})
	if err == nil && len(r.Disposed)+len(r.Kept) > 0 {
		err = fmt.Errorf("vault %s has %d blocks with values that are due", vault, len(r.Disposed)+len(r.Kept))
	}
	return time.Since(began), err
}
