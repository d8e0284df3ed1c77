package archive_test

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/copy/indir"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// folderFollower remembers what a follower has said of the vault main.
type folderFollower struct {
	follower
	f          *fixture
	dir        string
	size, keys uint64
	err        error
	sameDisk   bool
}

func (f *fixture) followFolder(dir string, filled bool) *folderFollower {
	w := &folderFollower{f: f, dir: dir}
	w.store = &gatedStore{Store: f.Store, waiting: make(chan struct{}), begin: make(chan struct{})}
	w.Follower = archive.FollowFolder(archive.NewFolder(dir, "", f.T.TempDir()), w.store, archive.FolderOptions{
		FollowOptions: archive.FollowOptions{
			Every: time.Nanosecond, Logger: slog.New(slog.DiscardHandler),
			BeforeIndex: func(_ context.Context, _ *vault.Vault, size uint64) { w.keys = size },
			Archived:    func(_ context.Context, _ *vault.Vault, size uint64, err error) { w.size, w.err = size, err },
		},
		Filled:   func(*vault.Vault, string) bool { return filled },
		SameDisk: func(same bool) { w.sameDisk = same },
	})
	<-w.store.waiting
	return w
}

// expect runs a round. If that succeeds, the folder must restore to the whole vault.
func (w *folderFollower) expect(want error) {
	f := w.f
	f.T.Helper()
	f.settle()
	w.round()
	if !errors.Is(w.err, want) {
		f.T.Fatalf("the round ended with %v, expected %v", w.err, want)
	}
	if want != nil {
		return
	}
	host := f.Host()
	host.Disk = fsx.NewMem()
	store, err := store.OpenForRestore(ctx, host, base.Options{}, scrub.New)
	f.Must(err)
	defer store.Close()
	r, err := indir.Restore(ctx, store, w.dir, backup.RestoreOptions{VKey: f.Vault.VKeys()[0]})
	f.Must(err)
	if size := f.Vault.View().Size(); r.Size != size || w.size != size || w.keys != size {
		f.T.Fatalf("of %d records, %d were restored, %d reported, and %d announced to the key backup", size, r.Size, w.size, w.keys)
	}
}

func (w *folderFollower) holds(key string) (found bool) {
	w.f.Must(filepath.WalkDir(w.dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.ReadFile(name)
		found = found || bytes.Contains(content, []byte(marker(key)))
		return err
	}))
	return found
}

func TestDisposalReachesTheFolder(t *testing.T) {
	f := newFixture(t)
	f.Class("visits", "1h", retention.Compliance, false)
	f.put("visit", "visits", 9000)
	w := f.followFolder(filepath.Join(t.TempDir(), "ledger"), false)
	defer w.Close()
	w.expect(nil)
	if !w.holds("visit") || !w.sameDisk {
		t.Fatalf("the value is in the folder: %v; the shared disk was noticed: %v", w.holds("visit"), w.sameDisk)
	}
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "visits", Keep: retention.Period{Seconds: 3600}, Mode: retention.Compliance, Closed: true}, by))
	f.Clock.Pass(2 * time.Hour)
	if r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{Change: by}); err != nil || len(r.Disposed) == 0 {
		t.Fatalf("%+v, %v", r, err)
	}
	w.expect(nil)
	if w.holds("visit") {
		t.Error("the folder keeps a disposed value")
	}
}

func TestFolderOnAnUnmountedDisk(t *testing.T) {
	f, dir := newFixture(t), filepath.Join(t.TempDir(), "ledger")
	w := f.followFolder(dir, false)
	w.expect(nil)
	f.Must(os.CopyFS(dir+".old", os.DirFS(dir)))
	f.put("a", "", 10)
	w.expect(nil)

	f.Must(os.RemoveAll(dir))
	w.expect(archive.ErrUnavailable) // although the vault is idle
	w.Close()
	f.Must(os.Mkdir(dir, 0o700))
	w = f.followFolder(dir, true)
	defer w.Close()
	w.expect(archive.ErrUnavailable)
	f.Must(os.Remove(dir)) // it is still empty

	_, err := indir.Backup(ctx, f.Store, "main", dir, backup.Options{}) // as the error advises
	f.Must(err)
	w.expect(nil)

	f.Must(errors.Join(os.RemoveAll(dir), os.Rename(dir+".old", dir))) // disks are swapped between two rounds
	w.expect(nil)
}

func TestIdleFolderGetsLostFilesAgain(t *testing.T) {
	f, dir := newFixture(t), filepath.Join(t.TempDir(), "ledger")
	for _, key := range []string{"a", "b", "c"} {
		f.put(key, "", 9000)
	}
	w := f.followFolder(dir, false)
	defer w.Close()
	w.expect(nil)
	w.keys = 0
	w.round()
	if w.keys != 0 {
		t.Error("an intact folder got another backup")
	}
	shorten := func(name string) error { return os.Truncate(name, 5) }
	for _, c := range []struct {
		pattern string
		harm    func(string) error
	}{{"log", os.RemoveAll}, {"blocks", os.RemoveAll}, {"blocks/sealed/*/*", os.Remove}, {"blocks/sealed/*/*", shorten}, {"log/*", shorten}} {
		names, err := filepath.Glob(filepath.Join(dir, c.pattern))
		f.Must(err)
		f.Must(errors.Join(os.Chmod(names[0], 0o700), c.harm(names[0])))
		w.expect(nil)
	}
}

func TestIdleFolderGetsOtherVaultsAgain(t *testing.T) {
	f, dir := newFixture(t), filepath.Join(t.TempDir(), "ledger")
	_, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "books"})
	f.Must(err)
	w := f.followFolder(dir, false)
	defer w.Close()
	w.round()
	for _, name := range []string{"vaults.txt", "other-vaults/books/log", "other-vaults/books", "other-vaults"} {
		f.Must(os.RemoveAll(filepath.Join(dir, name)))
		w.round()
		_, err := os.Stat(filepath.Join(dir, name))
		f.Must(err)
	}
}

func TestUnfitFolders(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	_, err := indir.Backup(ctx, newFixture(t).Store, "main", filepath.Join(dir, "other"), backup.Options{})
	f.Must(err)
	for name, want := range map[string]error{"other": base.ErrConflict, ".": base.ErrNotEmpty, "no/parent": fs.ErrNotExist} {
		w := f.followFolder(filepath.Join(dir, name), false)
		w.expect(want)
		w.Close()
		if w.size != 0 {
			t.Errorf("%s counts as a backup of size %d", name, w.size)
		}
	}
}

func TestAVanishedVaultFailsTheRounds(t *testing.T) {
	f := newFixture(t)
	dir := filepath.Join(t.TempDir(), "ledger")
	folder, id := archive.NewFolder(dir, "", t.TempDir()), f.Vault.ID().String()
	_, err := folder.Begin(ctx, archive.Round{Names: []string{"main", "gone"}, IDs: map[string]string{"main": id, "gone": ""}})
	f.Must(errors.Join(err, os.WriteFile(filepath.Join(dir, "other-vaults/gone/backup.txt"), nil, 0o600)))
	state, err := folder.Begin(ctx, archive.Round{Names: []string{"main"}, IDs: map[string]string{"main": id}, Removed: map[string]backupset.Removal{"gone": {ID: "1", Seq: 4}}})
	if err != nil || len(state.Lost) > 0 {
		t.Errorf("a removed vault gives %q, %v", state.Lost, err)
	}
	w := f.followFolder(dir, false)
	w.expect(nil) // a restored store has only the folder's note of the removal
	w.Close()
	f.Must(os.Remove(filepath.Join(dir, backupset.RemovalPrefix+"gone")))
	w = f.followFolder(dir, false)
	defer w.Close()
	w.expect(base.ErrDamaged)
	f.Must(os.RemoveAll(filepath.Join(dir, "other-vaults/gone")))
	w.expect(nil)
}
