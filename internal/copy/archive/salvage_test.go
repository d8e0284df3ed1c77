package archive_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

var salvage = backup.RestoreOptions{Salvage: true}

// bucketHas reports whether each chunk of a value is in some object.
func (f *fixture) bucketHas(value []byte) bool {
	for chunk := range slices.Chunk(value, 4000) {
		if len(f.versions(func(v *archivetest.Version) bool { return bytes.Contains(v.Data, chunk) })) == 0 {
			return false
		}
	}
	return true
}

func (f *fixture) putRandom(key string, size int, random *rand.ChaCha8) {
	f.values[key] = make([]byte, size)
	_, _ = random.Read(f.values[key])
	f.changed(f.Put(key, f.values[key], "", ""), nil)
}

// TestSalvageOfEachObject removes, changes or shortens each object in turn. A value must be lost exactly if no object
// has its bytes, and records only if the log was hit, back to the last backup before that object.
func TestSalvageOfEachObject(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	source := rand.NewChaCha8([32]byte{56})
	f, random := newFixtureWith(t, 20), rand.New(source)
	valuesAt, sizeBefore, size := map[uint64]map[string][]byte{}, map[archive.Object]uint64{}, uint64(0)
	for round := range 3 {
		for i, size := range []int{700, 0, 9000, 900, 600} {
			f.putRandom(fmt.Sprint("k", round, i), size, source)
		}
		if round == 1 {
			f.putWide()
		}
		next := f.backup().Size
		for _, v := range f.under("") {
			if _, known := sizeBefore[v.Object]; !known {
				sizeBefore[v.Object] = size
			}
		}
		size, valuesAt[next] = next, maps.Clone(f.values)
	}
	cuts, losses := 0, 0
	for i, victim := range f.under("") {
		for harm := range tally.Cases(2, 3, 60) {
			t.Run(fmt.Sprint(victim.Key, " ", harm), func(t *testing.T) {
				g := f.elsewhere()
				g.T, g.bucket = t, f.bucket.Clone()
				g.bucket.Each(func(v *archivetest.Version) {
					if v.Object != victim.Object {
						return
					}
					at := random.IntN(len(v.Data))
					v.Data = bytes.Clone(v.Data)
					if v.Data[at] ^= 1; harm == 2 {
						v.Data = v.Data[:at]
					}
				})
				if harm == 0 {
					g.Must(g.bucket.Delete(ctx, victim.Object))
				}
				r, lost, err := g.restoreHere(g.bucket, backup.RestoreOptions{Salvage: true, LeaveBlocks: harm == 0 && i%2 == 0, VKey: f.Vault.VKeys()[0]})
				ofLog := strings.Contains(victim.Key, "/log-") || bytes.Contains(victim.Data, []byte(" log 0\n"))
				if g.Must(err); r.Size < size && (!ofLog || r.Size < sizeBefore[victim.Object] || r.Newest != size) || valuesAt[r.Size] == nil {
					t.Fatalf("of size %d, it salvaged %+v", size, r)
				}
				if noted, _ := fsx.NewDir(g.Disk, nil).Exists("vaults/main/meta/host/newest"); noted != (r.Size < size) {
					t.Errorf("size %d of %d, newer checkpoint noted: %v", r.Size, size, noted)
				} else if noted {
					cuts++
				}
				g.values, losses = valuesAt[r.Size], losses+len(lost)
				for key, value := range g.values {
					if lost[key] == g.bucketHas(value) {
						t.Errorf("%.20s is reported as lost: %v", key, lost[key])
					}
				}
				g.openRestored(nil)
				g.expectValues(lost)
			})
		}
	}
	if cuts == 0 || losses == 0 {
		t.Errorf("%d logs were cut, and %d values lost", cuts, losses)
	}
}

func TestSalvageWithoutIndexes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("a", "", 100)
	first := f.backup().Size
	f.fill("b", "")
	size := f.backup().Size
	f.Must(f.bucket.Delete(ctx, f.under("index/")[1].Object))
	if r, _, err := f.elsewhere().restoreHere(f.bucket, backup.RestoreOptions{}); err != nil || r.Size != first || r.Newest != size {
		t.Fatalf("a plain restore without the newest index: %+v, %v", r, err)
	}
	for _, v := range slices.Concat(f.under("index/"), f.under("vaults.txt"), f.under("meta/"), f.under("backup.txt")) {
		f.Must(f.bucket.Delete(ctx, v.Object))
	}
	// An object that is only unavailable must never count as lost.
	for n := 0; ; n++ {
		requests := 0
		f.bucket.Before = func(_, _ string) error {
			if requests++; requests == n+1 {
				return archive.ErrCold
			}
			return nil
		}
		r, lost, err := f.elsewhere().restoreHere(f.bucket, salvage)
		if requests <= n {
			if err != nil || r.Size != size || len(lost) > 0 {
				t.Fatalf("salvaged %+v, %v", r, err)
			}
			return
		}
		if !isOutage(err) {
			t.Fatalf("request %d: %+v, %v", n, r, err)
		}
	}
}

func (f *fixture) folderBackup(disk fsx.Disk) fsx.Disk {
	f.T.Helper()
	f.settle()
	_, err := backup.Run(ctx, f.Store, "main", disk, backup.Options{})
	f.Must(err)
	return disk
}

// TestASalvagedVaultGoesOn loses a sealed block, two chunk blocks and the open block.
func TestASalvagedVaultGoesOn(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill("a", "")
	f.put("again", "", 9000)
	f.put("open1", "", 100)
	f.put("open2", "", 100)
	f.backup()
	intact, folder := f.folderBackup(fsx.NewMem()), fsx.NewMem()
	for _, key := range []string{"a0", "open2", "alarge", "again"} {
		f.Must(f.bucket.Delete(ctx, f.holding(key)[0].Object))
	}
	g := f.elsewhere()
	if _, _, err := g.restoreHere(f.bucket, backup.RestoreOptions{}); !errors.Is(err, base.ErrDamaged) {
		t.Fatalf("a plain restore: %v", err)
	}
	_, lost, err := g.restoreHere(f.bucket, salvage)
	if f.Must(err); !lost["a0"] || !lost["open1"] || !lost["open2"] || !lost["again"] || lost["a7"] {
		t.Fatalf("lost: %v", lost)
	}
	g.openRestored(f)
	roundTrip := func() {
		t.Helper()
		g.expectValues(lost)
		g.expectCheck(len(lost) > 0)
		g.backup()
		o := backup.RestoreOptions{Salvage: len(lost) > 0}
		_, fromBucket, err := g.elsewhere().restoreHere(g.bucket, o)
		f.Must(err)
		_, fromFolder, err := g.elsewhere().restoreFiles(backup.In(g.folderBackup(folder)), o)
		if f.Must(err); !maps.Equal(fromBucket, lost) || !maps.Equal(fromFolder, lost) {
			t.Fatalf("the vault has lost %v, its archive %v, and its backup %v", lost, fromBucket, fromFolder)
		}
	}
	roundTrip()
	for _, key := range []string{"a0", "open2", "again"} {
		g.Put(key, g.values[key], "", "")
		delete(lost, key)
	}
	roundTrip()
	g.fill("b", "") // which seals the block with holes
	roundTrip()

	f.Must(g.Store.Close())
	store, err := store.Open(ctx, g.Host(), base.Options{}, scrub.New)
	f.Must(err)
	if r, err := repair.Run(ctx, store, "main", intact, repair.Options{}); err != nil || r.Failed() {
		t.Fatalf("the repair: %+v, %v", r, err)
	}
	f.Must(store.Close())
	g.openRestored(nil)
	clear(lost)
	roundTrip()
}

func TestSalvageOfAFolder(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("a", "", 100)
	earlier, size := retentiontest.Files(t, f.folderBackup(fsx.NewMem()))["checkpoint"], f.Vault.View().Size()
	f.fill("b", "")
	whole := fsx.NewMem()
	for name, text := range retentiontest.Files(t, f.folderBackup(whole)) {
		if strings.HasPrefix(name, ".") || strings.HasSuffix(name, "00000000.jsonl") {
			continue
		}
		folder := whole.Clone()
		f.Must(folder.Remove(name))
		r, lost, err := f.elsewhere().restoreFiles(backup.In(folder), backup.RestoreOptions{Salvage: true, Checkpoints: [][]byte{earlier}})
		if err != nil || strings.HasPrefix(name, "log/") != (r.Size == size) {
			t.Fatalf("without %s: %+v, %v", name, r, err)
		}
		for key := range f.values {
			if lost[key] != bytes.Contains(text, []byte(marker(key))) {
				t.Errorf("without %s, %s is reported as lost: %v", name, key, lost[key])
			}
		}
	}
}

// The stub of a numbered block follows from the log. That of a chunk block does not, and must not hold up the rest.
func TestSalvageWithoutTheStubsOfDisposals(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("visits", "1h", retention.Compliance, false)
	f.put("kept", "", 10)
	f.Put("small", []byte("small"), "visits", "")
	f.Put("large", make([]byte, 9000), "visits", "")
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "visits", Keep: retention.Period{Seconds: 3600}, Mode: retention.Compliance, Closed: true}, by))
	f.Clock.Pass(day)
	_, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by})
	f.Must(err)
	folder := f.folderBackup(fsx.NewMem())
	for name := range retentiontest.Files(t, fsx.Under(folder, "blocks/disposed")) {
		f.Must(folder.Remove("blocks/disposed/" + name))
	}
	for range 2 {
		g := f.elsewhere()
		if _, lost, err := g.restoreFiles(backup.In(folder), salvage); err != nil || len(lost) != 1 || !lost["large"] {
			t.Fatalf("lost %v, %v", lost, err)
		}
		g.openRestored(f)
		if _, err := retentiontest.Get(g.Vault.View(), "small"); !errors.Is(err, retention.ErrErased) {
			t.Errorf("the disposed value: %v", err)
		}
		g.put("later", "", 10)
		g.expectValues(nil)
		folder = g.folderBackup(fsx.NewMem())
	}
}
