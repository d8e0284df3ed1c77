package archive_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/archivetest"
)

// layered gives even a small archive layers.
func layered(a *archive.Archive) *archive.Archive { return a.SetLimits(0, 1<<20) }

// backupTo backs up through another bucket or with other limits, as a new process would.
func (f *fixture) backupTo(b archive.Bucket, limits func(*archive.Archive) *archive.Archive, o backup.Options) error {
	f.settle()
	vaults, err := limits(archive.New(b, place, archive.Options{Now: f.Clock.Now})).Begin(ctx, []string{"main"}, map[string]string{"main": ""})
	if err == nil {
		_, err = vaults["main"].Backup(ctx, archive.Source(f.Vault), o)
	}
	return err
}

// lose removes a version, whatever its lock.
func (f *fixture) lose(o archive.Object) {
	f.bucket.Each(func(v *archivetest.Version) {
		if v.Object == o {
			v.Lock = archive.Lock{}
		}
	})
	f.Must(f.bucket.Delete(ctx, o))
}

func TestASmallChangeUploadsLittle(t *testing.T) {
	t.Parallel()
	uploaded := func(objects int) (bytes int) {
		f := newFixtureWith(t, 100_000)
		f.Class("main", "6y", retention.Compliance, false)
		for i := range objects {
			f.Put(fmt.Sprint(i), fmt.Appendf(nil, "%4001d", i), "", "")
		}
		f.Must(f.backupTo(f.bucket, layered, backup.Options{}))
		before := len(f.under(""))
		for i := range 4 {
			f.Clock.Pass(2 * day) // the locks are extended
			f.put(fmt.Sprint("small", i), "", 10)
			f.backup()
		}
		for _, v := range f.under("")[before:] {
			bytes += len(v.Data)
		}
		return bytes
	}
	if few, many := uploaded(20), uploaded(200); many > few*5/4 {
		t.Errorf("%d bytes at 20 large objects, and %d at 200", few, many)
	}
}

func TestLayersAreLockedHeldAndPruned(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("main", "6y", retention.Compliance, false)
	f.fill("a", "")
	f.backup() // without layers
	f.Must(f.backupTo(f.bucket, layered, backup.Options{}))
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "a0"}, by))
	w := f.follow(archive.FollowOptions{})
	for i := range 10 {
		f.Clock.Pass(6 * day)
		f.put(fmt.Sprint(i), "", 10)
		w.round()
	}
	if layers := f.under("layers/"); len(layers) > 9 || !layers[len(layers)-1].Lock.Hold {
		t.Errorf("%d of 11 layers are left, or the newest has no hold", len(layers))
	}
	f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, by))
	if w.Close(); len(f.held()) > 0 {
		t.Errorf("%s is still held", f.held()[0].Key)
	}
	before := len(f.under(""))
	if f.backup(); len(f.under("")) > before {
		t.Error("a backup without changes has uploaded something")
	}
	f.mustRestore(archive.Download{FS: f.bucket.Download()})
	dir := t.TempDir()
	f.Must(os.CopyFS(dir, f.bucket.Download()))
	join := exec.Command("sh", "-ec", "sh join.sh; sh join.sh; sha256sum -c backup.txt")
	join.Dir = filepath.Join(dir, place.Prefix)
	if out, err := join.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	f.Clock.Pass(5 * year)
	copied := f.raided()
	f.mustRestore(copied)
	copied.Each(func(v *archivetest.Version) { v.Version += "-copy" })
	f.mustRestore(copied)
}

func TestALostLayerIsWrittenAgain(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("main", "6y", retention.Compliance, false)
	f.fill("a", "")
	f.Must(f.backupTo(f.bucket, layered, backup.Options{}))
	w := f.follow(archive.FollowOptions{})
	defer w.Close()
	w.round()
	for _, backup := range []func(){w.round, func() { f.backup() }} {
		for _, v := range f.under("layers/") {
			f.lose(v.Object)
		}
		if _, err := f.restore(f.bucket, time.Time{}); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a restore without layers: %v", err)
		}
		f.Clock.Pass(day)
		if backup(); len(f.holding("alarge")) != 1 {
			t.Error("a block was uploaded again")
		}
		f.mustRestore(f.raided())
	}
}

func TestColdBlocksStayInARebuiltIndex(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.Must(f.backupTo(f.bucket, layered, backup.Options{}))
	f.bucket.Before = func(request, key string) error {
		return when(request == "Get" && !strings.Contains(key, "index/"), archive.ErrCold)
	}
	f.put("later", "", 10)
	if f.backup(); len(f.holding("scan")) != 1 {
		t.Error("the block was uploaded again")
	}
	f.bucket.Before = nil
	f.mustRestore(f.bucket)
}
