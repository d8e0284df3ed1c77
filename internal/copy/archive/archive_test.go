package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/copy/indir"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

func TestOnlyNewDataIsUploaded(t *testing.T) {
	for _, plain := range []bool{false, true} {
		f := newFixture(t)
		f.bucket.Plain = plain
		f.fill("a", "")
		first := f.backup()
		var requests []string
		f.bucket.Before = func(request, key string) error {
			if request == "Put" || request != "Get" && strings.Contains(key, "blocks/sealed/") { // it reads a sample
				requests = append(requests, request+" "+key)
			}
			return nil
		}
		if r := f.backup(); len(requests) > 0 || r.Written > 0 || r.Before != first.Size {
			t.Errorf("a backup without changes: %+v, with the requests %q", r, requests)
		}
		f.put("small", "", 10)
		if f.backup(); len(f.holding("a0")) != 1 || len(f.holding("a13")) != 1 || len(f.holding("alarge")) != 1 {
			t.Errorf("values were uploaded again: %q", requests)
		}
		f.fill("b", "")
		f.backup()
		if len(f.under("log/")) < 2 || len(f.under("blocks/sealed/")) < 4 {
			t.Errorf("complete files are not objects of their own: %q", requests)
		}
		f.mustRestore(f.bucket)
	}
}

func TestNoSecretIsUploaded(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "1y", retention.Governance, true)
	f.put("ann", "people", 100)
	f.backup()
	secrets := [][]byte{[]byte(marker("ann"))}
	for name, data := range retentiontest.Files(t, f.Disk) {
		if len(data) > 0 && (strings.Contains(name, "meta/keys/priv/") || strings.Contains(name, "meta/keys/data/")) {
			secrets = append(secrets, bytes.TrimSpace(data))
		}
	}
	found := f.versions(func(v *archivetest.Version) bool {
		return slices.ContainsFunc(secrets, func(s []byte) bool { return bytes.Contains(v.Data, s) })
	})
	if len(secrets) < 5 || len(found) > 0 {
		t.Errorf("%d objects hold one of %d secrets", len(found), len(secrets))
	}
}

// TestAFalseSource changes what a server sends.
func TestAFalseSource(t *testing.T) {
	f := newFixture(t)
	f.fill("a", "")
	for old, changed := range map[string]string{
		marker("alarge"): strings.ToUpper(marker("alarge")), marker("a13"): strings.ToUpper(marker("a13")),
		`{"file":"rescue.sh"`: `{"file":"meta/keys/priv/log.skey"`, `{"file":"README.txt"`: `{"file":"../README.txt"`,
	} {
		f.bucket = archivetest.New(f.Clock.Now)
		vaults, err := f.archive().Begin(ctx, []string{"main"}, nil)
		f.Must(err)
		_, err = vaults["main"].Backup(ctx, backup.Source{Ask: func(ctx context.Context, request []byte) (io.ReadCloser, error) {
			body, err := archive.Source(f.Vault).Ask(ctx, request)
			f.Must(err)
			defer body.Close()
			text, err := io.ReadAll(body)
			return io.NopCloser(strings.NewReader(strings.Replace(string(text), old, changed, 1))), err
		}}, backup.Options{})
		stored := f.versions(func(v *archivetest.Version) bool {
			return bytes.Contains(v.Data, []byte(changed)) || strings.Contains(v.Key, "index/") || strings.Contains(v.Key, "priv") || strings.Contains(v.Key, "..")
		})
		if !errors.Is(err, base.ErrDamaged) || len(stored) > 0 {
			t.Errorf("with %s, %d objects were stored: %v", changed, len(stored), err)
		}
	}
}

func TestRestoreAfterARaid(t *testing.T) {
	f := newFixture(t)
	f.Class("trades", "6y", retention.Compliance, false)
	f.fill("a", "trades")
	f.backup()
	f.Clock.Pass(30 * day)
	f.fill("b", "trades")
	f.backup()
	f.Clock.Pass(5 * year)
	f.bucket = f.raided()
	f.mustRestore(f.bucket)

	copied := f.bucket.Clone() // as in another bucket
	copied.Each(func(v *archivetest.Version) { v.Version += "-copy" })
	f.mustRestore(copied)

	f.changed(retentionadmin.New(f.Vault).ConfirmClock(ctx, by))
	f.fill("c", "trades")
	if r := f.backup(); !strings.Contains(fmt.Sprint(r.Notes), "hidden by a delete marker") || len(f.holding("alarge")) != 1 {
		t.Errorf("the next backup has the notes %q", r.Notes)
	}
	f.mustRestore(f.raided())
}

func TestADeleteMarkerDoesNotBlockAKey(t *testing.T) {
	f := newFixture(t)
	f.fill("a", "")
	f.bucket.Hide(place.Prefix + "vaults.txt")
	f.bucket.Hide(place.Prefix + "log/log-0000000000000000.jsonl")
	f.backup()
	if len(f.under("log/log-0000000000000000.jsonl")) != 1 || len(f.holding("alarge")) != 1 {
		t.Error("a file is missing, or was uploaded twice")
	}
	f.mustRestore(f.bucket)
}

func TestDamageInTheBucket(t *testing.T) {
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	for _, prefix := range []string{"blocks/sealed/", "log/", "pieces/log/", "pieces/blocks/", "meta/authority/"} {
		intact := f.bucket.Clone()
		victim := f.under(prefix)[0]
		f.bucket.Each(func(v *archivetest.Version) {
			if v.Object == victim.Object {
				v.Data = slices.Clone(v.Data)
				v.Data[len(v.Data)-2] ^= 1
			}
		})
		if _, err := f.restore(f.bucket, time.Time{}); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a restore with a flipped bit in %s: %v", victim.Key, err)
		}
		_, err := f.tryBackup(backup.Options{Verify: true})
		f.Must(err)
		f.mustRestore(f.bucket)

		f.bucket = intact.Clone()
		f.Must(f.bucket.Delete(ctx, victim.Object))
		if _, err := f.restore(f.bucket, time.Time{}); !errors.Is(err, base.ErrDamaged) {
			t.Errorf("a restore without %s: %v", victim.Key, err)
		}
		f.backup()
		f.mustRestore(f.bucket)
		f.bucket = intact
	}
}

func TestChoosingTheIndex(t *testing.T) {
	f := newFixture(t)
	f.put("a", "", 10)
	first := f.backup()
	f.Clock.Pass(time.Minute)
	f.put("b", "", 10)
	f.backup()
	f.Clock.Pass(time.Minute)
	old := f.under("index/")[0].Data
	_, err := f.bucket.Put(ctx, place.Prefix+"index/00000000000000009999-00000000000000000000.txt", bytes.NewReader(old), archive.PutOptions{Size: int64(len(old))})
	f.Must(err)
	f.mustRestore(f.bucket)
	if size, err := f.restore(f.bucket, f.Clock.Now().Add(-90*time.Second)); size != first.Size {
		t.Errorf("the backup before a time has size %d, expected %d: %v", size, first.Size, err)
	}
	if _, err := f.restore(f.bucket, f.Clock.Now().Add(-time.Hour)); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("before the first backup: %v", err)
	}
	f.bucket.Each(func(v *archivetest.Version) {
		if strings.Contains(v.Key, "index/") {
			v.Data = v.Data[:len(v.Data)-2]
		}
	})
	if _, err := f.restore(f.bucket, time.Time{}); !errors.Is(err, base.ErrDamaged) {
		t.Errorf("a restore without an intact index: %v", err)
	}
	if _, err := f.tryBackup(backup.Options{}); !errors.Is(err, archive.ErrIndex) {
		t.Errorf("a backup without an intact index: %v", err)
	}
}

func TestOtherContentsAreRefused(t *testing.T) {
	f, other := newFixture(t), newFixture(t)
	f.backup()
	other.bucket = f.bucket
	before := len(f.under(""))
	if _, err := other.tryBackup(backup.Options{}); !errors.Is(err, base.ErrConflict) {
		t.Errorf("another store: %v", err)
	}
	above := archive.New(f.bucket, archive.Place{Bucket: place.Bucket}, archive.Options{})
	if _, err := above.Begin(ctx, []string{"main"}, nil); !errors.Is(err, base.ErrNotEmpty) {
		t.Errorf("a prefix with other objects: %v", err)
	}
	if after := len(f.versions(func(*archivetest.Version) bool { return true })); after != before {
		t.Errorf("the bucket has %d versions, and had %d", after, before)
	}
}

func TestPiecesAreMerged(t *testing.T) {
	tally.FromCI(t)
	f := newFixtureWith(t, 1000)
	vaults, err := f.archive().Begin(ctx, []string{"main"}, nil)
	f.Must(err)
	for i := range 66 {
		f.put(fmt.Sprint(i), "", 1)
		_, err := vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{})
		f.Must(err)
	}
	pieces := 0
	f.bucket.Before = func(request, key string) error {
		if request == "Get" && strings.Contains(key, "pieces/log/") {
			pieces++
		}
		return nil
	}
	if f.mustRestore(f.bucket); pieces == 0 || pieces > 5 {
		t.Errorf("the log has %d pieces", pieces)
	}
}

func TestAPlainDownload(t *testing.T) {
	f := newFixture(t)
	for _, prefix := range []string{"a", "b"} {
		f.fill(prefix, "")
		f.backup()
		f.put(prefix, "", 10)
		f.backup()
	}
	f.mustRestore(archive.Download{FS: f.bucket.Download()})

	dir := t.TempDir()
	f.Must(os.CopyFS(dir, f.bucket.Download()))
	dir = filepath.Join(dir, place.Prefix)
	if !(archive.Download{FS: os.DirFS(dir)}).IsArchive() {
		t.Error("the download is not recognised")
	}
	join := exec.Command("sh", "join.sh")
	join.Dir = dir
	if out, err := join.CombinedOutput(); err != nil || len(out) > 0 {
		t.Fatalf("join.sh: %v\n%s", err, out)
	}
	store, err := local.OpenForRestore(ctx, filepath.Join(t.TempDir(), "store"), base.Options{})
	f.Must(err)
	defer store.Close()
	if r, err := indir.Restore(ctx, store, dir, backup.RestoreOptions{}); err != nil || r.Size != f.Vault.View().Size() || len(r.Notes) > 0 {
		t.Errorf("the joined folder, as an ordinary backup: %+v, %v", r, err)
	}
}

func TestLocate(t *testing.T) {
	f := newFixture(t)
	f.Class("trades", "1y", retention.Compliance, false)
	f.put("large", "trades", 9000)
	vaults, err := f.archive().Begin(ctx, []string{"main"}, nil)
	f.Must(err)
	_, err = vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{})
	f.Must(err)
	block := f.holding("large")[0]
	text, until, _, err := vaults["main"].Locate(ctx, record.IDOf(block.Data))
	f.Must(err)
	if l, err := archive.ParseLocation(text); err != nil || l.Object != block.Object || until.IsZero() || until != block.Lock.Until {
		t.Errorf("the block is at %s until %v: %v", text, until, err)
	}
	if _, _, _, err := vaults["main"].Locate(ctx, record.ID{1}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("an unknown block: %v", err)
	}
}
