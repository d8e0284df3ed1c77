package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
)

// archiveUploads compares the bytes that the archive uploads for one change in vaults of N/50 and N/500 large objects.
func archiveUploads(ctx context.Context, t task) (metrics []metric, err error) {
	few := max(1, int(t.N/500))
	rounds := min(128, few)
	var uploaded [2][2]float64
	for i, objects := range []int{few, 10 * few} {
		if uploaded[i], err = uploadsAt(ctx, objects, rounds); err != nil {
			return nil, err
		}
	}
	for i, change := range []string{"a small value", "a large object"} {
		metrics = append(metrics,
			less(change+" at "+counted(few, "object"), "KB", uploaded[0][i]/1000),
			less(change+" at "+counted(10*few, "object"), "KB", uploaded[1][i]/1000),
			less(change+", ratio", "", uploaded[1][i]/uploaded[0][i]))
	}
	return metrics, nil
}

// archiveValueLimit is low, because a large object costs the index the same whatever its size.
const archiveValueLimit = 1000

// uploadsAt returns the mean bytes of a backup after a small value, and after a large object. Vault and bucket are in memory.
func uploadsAt(ctx context.Context, objects, rounds int) (mean [2]float64, err error) {
	var hours atomic.Int64
	disk, start := fsx.NewMem(), time.Now()
	now := func() time.Time { return start.Add(time.Duration(hours.Load()) * time.Hour) }
	small := base.CreateOptions{Genesis: func(g *record.Genesis) { g.ValueLimit = archiveValueLimit }}
	created, err := store.Create(ctx, base.Host{Disk: disk, Now: now, Rand: rand.Reader}, small, base.Options{}, scrub.New)
	if err == nil {
		err = created.Close()
	}
	if err != nil {
		return mean, err
	}
	s, err := store.Open(ctx, base.Host{Disk: disk, Now: now, Rand: rand.Reader}, base.Options{}, scrub.New)
	if err != nil {
		return mean, err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	run := &archiveRun{bucket: archivetest.New(now)}
	if err := run.prepare(ctx, s, objects); err != nil {
		return mean, err
	}
	round := func(size int) error {
		hours.Add(1)
		return errors.Join(run.put(ctx, 1, size), run.backup(ctx))
	}
	// The load has left a block open. It is sealed within these rounds and uploaded once more, which is a cost of the load.
	if err := errors.Join(round(100), round(100), round(100)); err != nil {
		return mean, err
	}
	for i, size := range []int{100, archiveValueLimit + 1} {
		before := run.stored()
		for range rounds {
			if err := round(size); err != nil {
				return mean, err
			}
		}
		mean[i] = float64(run.stored()-before) / float64(rounds)
	}
	return mean, nil
}

type archiveRun struct {
	vault    *vault.Vault
	bucket   *archivetest.Bucket
	archived *archive.Vault
	keys     int
}

func (r *archiveRun) prepare(ctx context.Context, s *store.Store, objects int) (err error) {
	if r.vault, err = s.Vault(ctx, "main"); err != nil {
		return err
	}
	_, err = retentionadmin.New(r.vault).SetClass(ctx, retention.Class{Name: "main", Keep: retention.Period{Months: 72}, Mode: retention.Compliance}, retention.Change{})
	for r.keys < objects && err == nil {
		err = r.put(ctx, min(100, objects-r.keys), archiveValueLimit+1)
	}
	if err != nil {
		return err
	}
	vaults, err := archive.New(r.bucket, archive.Place{Bucket: "records"}, archive.Options{Now: r.bucket.Now}).Begin(ctx, []string{"main"}, nil)
	if err != nil {
		return err
	}
	r.archived = vaults["main"]
	return r.backup(ctx)
}

func (r *archiveRun) put(ctx context.Context, values, size int) error {
	tx := &vault.Tx{}
	for range values {
		r.keys++
		content, err := r.vault.StageBytes(ctx, fmt.Appendf(nil, "%*d", size, r.keys), "")
		if err != nil {
			return err
		}
		tx.Put(fmt.Appendf(nil, "objects/%08d", r.keys), content, vault.PutOptions{})
	}
	_, err := r.vault.Commit(ctx, tx)
	return err
}

func (r *archiveRun) backup(ctx context.Context) error {
	_, err := r.archived.Backup(ctx, archive.Source(r.vault), backup.Options{})
	return err
}

// stored returns the bytes of all uploads, because the run ends before anything is old enough to be deleted.
func (r *archiveRun) stored() (bytes int) {
	r.bucket.Each(func(v *archivetest.Version) { bytes += len(v.Data) })
	return bytes
}
