package archive_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

const (
	day  = 24 * time.Hour
	year = 366 * day
)

var (
	ctx   = context.Background()
	by    = retentiontest.By
	place = archive.Place{Bucket: "records", Prefix: "ledger/"}
)

// fixture is a store with small files, and a bucket with the same clock.
type fixture struct {
	*retentiontest.Fixture
	bucket *archivetest.Bucket
	values map[string][]byte
}

func newFixture(t testing.TB) *fixture { return newFixtureWith(t, 30) }

// newFixtureWith gives each log file so many records.
func newFixtureWith(t testing.TB, records uint64) *fixture {
	t.Helper()
	f := &fixture{Fixture: &retentiontest.Fixture{T: t, Disk: fsx.NewMem(), Clock: retentiontest.NewClock()}, values: map[string][]byte{}}
	f.bucket = archivetest.New(f.Clock.Now)
	created, err := vaulttest.Create(ctx, base.Host{Disk: f.Disk, Now: f.Clock.Now, Rand: rand.Reader}, base.CreateOptions{Genesis: func(g *record.Genesis) {
		g.BlockBytes, g.FileRecords, g.ValueLimit, g.ChunkSize = 3000, records, 4000, 4000
	}}, base.Options{})
	f.Must(err)
	f.Must(created.Close())
	host := f.Host()
	host.Archive = func(location string, p []byte, offset int64) error {
		l, err := archive.ParseLocation(location)
		if err != nil {
			return err
		}
		return archive.ReadAt(ctx, f.bucket, l, p, offset)
	}
	f.Store, err = store.Open(ctx, host, base.Options{SnapshotCommits: -1, SnapshotEvery: -1}, scrub.New)
	f.Must(err)
	t.Cleanup(func() { _ = f.Store.Close() })
	f.Vault, err = f.Store.Vault(ctx, "main")
	f.Must(err)
	return f
}

// put writes a value that repeats its key, so that the objects which hold it can be found.
func (f *fixture) put(key, class string, size int) {
	f.T.Helper()
	f.values[key] = bytes.Repeat([]byte(marker(key)), size/len(marker(key))+1)
	f.Put(key, f.values[key], class, "")
	f.settle()
}

// settle waits for the records of full blocks, so that the vault does not grow by itself.
func (f *fixture) settle() {
	f.T.Helper()
	v := f.Vault
	f.Must(v.Publish())
	f.Must(v.SealBlocks(ctx, nil))
}

func marker(key string) string { return "<value of " + key + ">" }

// fill writes enough for sealed blocks of both kinds, and for a complete log file.
func (f *fixture) fill(prefix, class string) {
	f.T.Helper()
	for i := range 14 {
		f.put(fmt.Sprint(prefix, i), class, 400)
	}
	f.put(prefix+"large", class, 9000)
}

func (f *fixture) changed(_ uint64, err error) {
	f.T.Helper()
	f.Must(err)
	f.settle()
}

func (f *fixture) archive() *archive.Archive {
	return archive.New(f.bucket, place, archive.Options{Now: f.Clock.Now})
}

// tryBackup backs up the vault main as a new process would.
func (f *fixture) tryBackup(o backup.Options) (*backup.Report, error) {
	f.settle()
	vaults, err := f.archive().Begin(ctx, []string{"main"}, map[string]string{"main": f.Vault.ID().String()})
	if err != nil {
		return nil, err
	}
	return vaults["main"].Backup(ctx, archive.Source(f.Vault), o)
}

func (f *fixture) backup() *backup.Report {
	f.T.Helper()
	r, err := f.tryBackup(backup.Options{})
	f.Must(err)
	return r
}

// restore restores the vault main into a new store, and compares the values that it has. It returns the size.
func (f *fixture) restore(from archive.Objects, before time.Time) (size uint64, err error) {
	saved, err := archive.Open(ctx, from, place.Prefix, before)
	if err != nil {
		return 0, err
	}
	files, err := saved.Reader(ctx, "main")
	if err != nil {
		return 0, err
	}
	defer files.Close()
	host := f.Host()
	host.Disk = fsx.NewMem()
	store, err := store.OpenForRestore(ctx, host, base.Options{}, scrub.New)
	f.Must(err)
	defer store.Close()
	r, err := backup.Restore(ctx, store, files, backup.RestoreOptions{VKey: f.Vault.VKeys()[0], Inspect: func(w *ledger.View) {
		for key, want := range f.values {
			if got, err := retentiontest.Get(w, key); !bytes.Equal(got, want) && (w.Size() == f.Vault.View().Size() || !errors.Is(err, base.ErrNotFound)) {
				f.T.Errorf("%s was restored as %.40q, %v", key, got, err)
			}
		}
	}})
	if err != nil {
		return 0, files.Explain(ctx, err, f.Clock.Now())
	}
	return r.Size, nil
}

// mustRestore demands that an archive has the whole vault.
func (f *fixture) mustRestore(from archive.Objects) {
	f.T.Helper()
	if size, err := f.restore(from, time.Time{}); err != nil || size != f.Vault.View().Size() {
		f.T.Fatalf("restored size %d of %d: %v", size, f.Vault.View().Size(), err)
	}
}

func (f *fixture) versions(match func(*archivetest.Version) bool) (list []archivetest.Version) {
	f.bucket.Each(func(v *archivetest.Version) {
		if !v.Marker && match(v) {
			list = append(list, *v)
		}
	})
	return list
}

func (f *fixture) under(prefix string) []archivetest.Version {
	return f.versions(func(v *archivetest.Version) bool { return strings.HasPrefix(v.Key, place.Prefix+prefix) })
}

func (f *fixture) holding(key string) []archivetest.Version {
	return f.versions(func(v *archivetest.Version) bool { return bytes.Contains(v.Data, []byte(marker(key))) })
}

// lockOf returns the lock of the newest object that holds a value.
func (f *fixture) lockOf(key string) archive.Lock {
	f.T.Helper()
	list := f.holding(key)
	if len(list) == 0 {
		f.T.Fatalf("no object holds %s", key)
	}
	return list[len(list)-1].Lock
}

// raided returns a copy of the bucket after someone has deleted all that can be deleted, and overwritten and hidden the rest.
func (f *fixture) raided() *archivetest.Bucket {
	b := f.bucket.Clone()
	for i, v := range f.under("") {
		_ = b.Delete(ctx, v.Object)
		_, err := b.Put(ctx, v.Key, bytes.NewReader(make([]byte, len(v.Data))), archive.PutOptions{Size: int64(len(v.Data))})
		if f.Must(err); i%2 == 0 {
			b.Hide(v.Key)
		}
	}
	return b
}
