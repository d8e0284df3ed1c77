package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// streamed uploads most files as large ones, which cannot be repeated from memory.
func streamed(a *archive.Archive) *archive.Archive { return a.SetLimits(100, 500) }

// picky is a bucket with a policy for uploads and locks.
type picky struct {
	archive.Bucket
	refuse func(key string, l archive.Lock) error
}

func (b picky) Put(ctx context.Context, key string, body io.Reader, o archive.PutOptions) (archive.Object, error) {
	if err := b.refuse(key, o.Lock); err != nil {
		_, _ = io.CopyN(io.Discard, body, o.Size/2)
		return archive.Object{}, err
	}
	return b.Bucket.Put(ctx, key, body, o)
}

func (b picky) Retain(ctx context.Context, o archive.Object, l archive.Lock, override bool) error {
	if err := b.refuse(o.Key, l); err != nil {
		return err
	}
	return b.Bucket.Retain(ctx, o, l, override)
}

func (b picky) Hold(ctx context.Context, o archive.Object, on bool) error {
	if err := b.refuse(o.Key, archive.Lock{Hold: on}); err != nil {
		return err
	}
	return b.Bucket.Hold(ctx, o, on)
}

func when(condition bool, err error) error {
	if condition {
		return err
	}
	return nil
}

// expectProgress demands that two backups archive a later record, and fail as expected.
func (f *fixture) expectProgress(backup func() error, text string, kinds ...error) {
	f.T.Helper()
	for range 2 {
		key := fmt.Sprint("later", len(f.values))
		f.put(key, "", 10)
		err := backup()
		for _, kind := range kinds {
			if !errors.Is(err, kind) || !strings.Contains(err.Error(), text) || errors.Is(err, archive.ErrIncomplete) != errors.Is(kinds[0], archive.ErrIncomplete) {
				f.T.Fatalf("expected %v with %q, got: %v", kind, text, err)
			}
		}
		if len(f.holding(key)) == 0 || len(f.under(fmt.Sprintf("index/%020d", f.Vault.View().Size()))) == 0 {
			f.T.Fatalf("%s is not archived: %v", key, err)
		}
	}
}

func TestRefusalsKeepNoRecordOut(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	now, denied := retentiontest.NewClock().Now(), base.ErrDenied
	keyed := func(part string, err error) func(string, archive.Lock) error {
		return func(key string, _ archive.Lock) error { return when(strings.HasPrefix(key, place.Prefix+part), err) }
	}
	for name, c := range map[string]struct {
		refuse func(string, archive.Lock) error
		want   error
		locked time.Duration
	}{
		"any date":     {func(_ string, l archive.Lock) error { return when(l.Mode != "", denied) }, archive.ErrNotLocked, 0},
		"a far date":   {func(_ string, l archive.Lock) error { return when(l.Until.After(now.Add(2*year)), denied) }, archive.ErrNotLocked, 360 * day},
		"holds":        {func(_ string, l archive.Lock) error { return when(l.Hold, base.ErrUnsupported) }, archive.ErrNotLocked, 5 * year},
		"a block":      {keyed("blocks/sealed/", denied), archive.ErrIncomplete, 0},
		"server error": {keyed("blocks/sealed/", archive.ErrUnavailable), archive.ErrIncomplete, 0},
		"a log file":   {keyed("log/", denied), archive.ErrRefused, 5 * year},
		"the manifest": {keyed("backup.txt", archive.ErrUnavailable), archive.ErrRefused, 5 * year},
	} {
		for _, limits := range []func(*archive.Archive) *archive.Archive{layered, streamed} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				f := newFixtureWith(t, 8)
				f.Class("main", "6y", retention.Compliance, false)
				f.put("scan", "", 9000)
				f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "scan"}, by))
				f.expectProgress(func() error { return f.backupTo(picky{f.bucket, c.refuse}, limits, backup.Options{}) }, "", c.want)
				if _, err := f.restore(f.bucket, time.Time{}); (err != nil) != errors.Is(c.want, archive.ErrIncomplete) {
					t.Errorf("the restore: %v", err)
				}
				if c.locked > 0 && f.lockOf("scan").Until.Before(now.Add(c.locked)) {
					t.Errorf("the block has the lock %+v", f.lockOf("scan"))
				}
				f.backup()
				want := archive.Lock{Mode: retention.Compliance, Until: now.AddDate(6, 0, 0), Hold: true}
				f.expectLock("the block", f.lockOf("scan"), want)
				f.expectShared(want)
				f.mustRestore(f.raided())
			})
		}
	}
}

func TestTheLastDate(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("deed", "", 10)
	last := time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
	f.changed(retentionadmin.New(f.Vault).Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "deed"}, last.Add(time.Second/2), by))
	f.backup()
	f.bucket.After = func(request, key string) error { return fmt.Errorf("a needless %s of %s", request, key) }
	f.backup()
	f.expectLock("the value", f.lockOf("deed"), archive.Lock{Mode: retention.Compliance, Until: last})
}

func TestADateThatHasPassedForTheBucket(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("main", "1h", retention.Compliance, false)
	f.bucket.Now = func() time.Time { return f.Clock.Now().Add(day) }
	f.expectProgress(func() error { return f.backupTo(f.bucket, layered, backup.Options{}) }, "cannot be set", archive.ErrNotLocked)
	f.mustRestore(f.bucket)
}

func TestAnUploadBeginsAgain(t *testing.T) {
	t.Parallel()
	f, conflicts := newFixture(t), 3
	f.put("scan", "", 9000)
	f.bucket.Before = func(request, key string) error {
		if request != "Put" || !strings.Contains(key, "sealed") {
			return nil
		}
		conflicts--
		return when(conflicts >= 0, archive.ErrUploadAgain)
	}
	f.Must(f.backupTo(f.bucket, streamed, backup.Options{}))
	f.mustRestore(f.bucket)
}

func TestUploadsRunInParallel(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for i := range 8 {
		f.put(fmt.Sprint(i), "", 5000)
	}
	var waiting atomic.Int32
	all := make(chan struct{})
	f.Must(f.backupTo(picky{f.bucket, func(key string, _ archive.Lock) error {
		if strings.Contains(key, "sealed") {
			if waiting.Add(1) == 8 {
				close(all)
			}
			<-all
		}
		return nil
	}}, layered, backup.Options{}))
	f.mustRestore(f.bucket)
}

// rot flips a bit of a value in the vault.
func (f *fixture) rot(key string) (name string, repair func()) {
	for name, data := range retentiontest.Files(f.T, f.Disk) {
		if at := bytes.Index(data, []byte(marker(key))); at >= 0 && (strings.Contains(name, "blocks/sealed/") || strings.Contains(name, "blocks/open/")) {
			flip := func() {
				data[at] ^= 1
				if strings.Contains(name, "sealed") {
					vaulttest.RewriteFile(f.T.(*testing.T), f.Disk.(*fsx.Mem), name, data)
					return
				}
				file, err := f.Disk.Open(name, fsx.ReadWrite)
				f.Must(err)
				_, err = file.WriteAt(data[at:at+1], int64(at))
				f.Must(errors.Join(err, file.Close()))
			}
			flip()
			return strings.TrimPrefix(name, "vaults/main/"), flip
		}
	}
	f.T.Fatalf("no block holds %s", key)
	return "", nil
}

func TestADamagedSealedBlock(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("early", "", 10)
	complete := f.backup()
	f.Clock.Pass(day)
	then := f.Clock.Now()
	f.fill("a", "")
	name, repair := f.rot("early")
	backup := func() error { f.Clock.Pass(20 * day); return f.backupTo(f.bucket, streamed, backup.Options{}) }
	f.expectProgress(backup, name, archive.ErrIncomplete, base.ErrDamaged)
	if size, err := f.restore(f.bucket, then); size != complete.Size || len(f.holding("a0")) == 0 {
		t.Errorf("the last complete backup, or an intact value of the block, is not there: %v", err)
	}
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "early"}, by))
	if err := backup(); !f.lockOf("early").Hold {
		t.Errorf("the only intact copy has no hold: %v", err)
	}
	repair()
	f.backup()
	f.mustRestore(f.bucket)
}

func TestADamagedOpenBlock(t *testing.T) {
	t.Parallel()
	for archived, want := range map[string]error{"early": archive.ErrRefused, "late": archive.ErrIncomplete} {
		f := newFixture(t)
		f.put("early", "", 10)
		f.backup()
		f.put("late", "", 10)
		name, repair := f.rot(archived)
		f.expectProgress(func() error { return f.backupTo(f.bucket, layered, backup.Options{Verify: archived == "early"}) }, name, want, base.ErrDamaged)
		if archived == "early" {
			f.mustRestore(f.bucket)
		}
		repair()
		f.backup()
		f.mustRestore(f.bucket)
	}
}

func TestABlockThatNobodyHasIsNotLocated(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.backup()
	block := f.holding("scan")[0]
	f.lose(block.Object)
	name, _ := f.rot("scan")
	vaults, err := f.archive().Begin(ctx, []string{"main"}, map[string]string{"main": ""})
	f.Must(err)
	f.expectProgress(func() error {
		_, err := vaults["main"].Backup(ctx, archive.Source(f.Vault), backup.Options{})
		return err
	}, name, archive.ErrIncomplete, base.ErrDamaged)
	if _, _, _, err := vaults["main"].Locate(ctx, record.IDOf(block.Data)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("locating the block: %v", err)
	}
	_, err = f.bucket.Put(ctx, block.Key, bytes.NewReader(block.Data), archive.PutOptions{Size: int64(len(block.Data))}) // from a replica
	f.Must(err)
	f.backup()
	f.mustRestore(f.bucket)
}

func TestColdAndForeignObjects(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("scan", "", 9000)
	f.backup()
	garbage := "graven-archive 9 " + strings.Repeat("0", 64) + "\n"
	index := fmt.Sprintf("index/%020d-%020d.txt", 999, 0)
	for _, key := range []string{index, "other-vaults/x/" + index, "vaults.txt", "notes.doc", "layers/x", "blocks/sealed/00/" + strings.Repeat("0", 64) + ".blk"} {
		_, err := f.bucket.Put(ctx, place.Prefix+key, strings.NewReader(garbage), archive.PutOptions{Size: int64(len(garbage))})
		f.Must(err)
	}
	for cold, want := range map[string]error{"sealed": archive.ErrRefused, index: archive.ErrIncomplete} {
		f.bucket.Before = func(request, key string) error {
			return when(request == "Get" && (strings.Contains(key, cold) || strings.HasSuffix(key, "vaults.txt")), archive.ErrCold)
		}
		f.expectProgress(func() error { return f.backupTo(f.bucket, layered, backup.Options{Verify: true}) }, "cold", want)
	}
	f.bucket.Before = nil
	if f.mustRestore(f.bucket); len(f.holding("scan")) != 1 {
		t.Error("a cold block was uploaded again")
	}
}

func TestAFolderWithoutABlock(t *testing.T) {
	t.Parallel()
	for _, remote := range []bool{false, true} {
		f, complete, other := newFixture(t), fsx.NewMem(), fsx.NewMem()
		backup := func(to *fsx.Mem) (*backup.Report, error) {
			if remote {
				return backup.Receive(ctx, archive.Source(f.Vault), to, backup.Options{})
			}
			return backup.Run(ctx, f.Store, "main", to, backup.Options{})
		}
		_, err := backup(complete)
		f.Must(err)
		f.put("scan", "", 9000)
		_, repair := f.rot("scan")
		if _, err := backup(complete); archive.Archived(err) || !errors.Is(err, base.ErrDamaged) {
			t.Errorf("over a complete backup: %v", err)
		}
		vaulttest.MustRestore(t, complete)
		for _, key := range []string{"later", "last"} {
			f.put(key, "", 10)
			r, err := backup(other)
			if !errors.Is(err, archive.ErrIncomplete) || !errors.Is(err, base.ErrDamaged) || !bytes.Contains(vaulttest.ReadAll(other, "backup.txt"), []byte(r.Root.String())) {
				t.Errorf("in another folder: %v", err)
			}
		}
		repair()
		_, err = backup(other)
		f.Must(err)
		vaulttest.MustRestore(t, other)
	}
}
