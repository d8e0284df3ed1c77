package archive_test

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

func TestOnlyTheEvictorDestroysOnlyCopies(t *testing.T) {
	f := newFixture(t)
	f.changed(retentionadmin.New(f.Vault).SetClass(ctx, retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}, by))
	f.put("scan", "", 9000)
	f.holdKey("scan")
	f.backup()
	saved := fsx.NewMem()
	err := retentiontest.BackupWithKeys(ctx, f.Store, saved)
	f.Must(err)
	other := &fixture{Fixture: f.Restored(saved), bucket: f.bucket}
	if n, err := f.evictAll(false); n != 1 || err != nil {
		t.Fatalf("%d blocks were evicted: %v", n, err)
	}
	other.Adopt()
	other.changed(retentionadmin.New(other.Vault).ConfirmHolds(ctx, by))
	other.changed(retentionadmin.New(other.Vault).ReleaseHold(ctx, "case", nil, by))
	other.Put("scan", []byte("replaced"), "", "")
	f.Clock.Pass(day)
	_, err = disposal.RetentionOf(other.Vault).Dispose(ctx, retention.DisposeRequest{Change: by})
	f.Must(err)
	notes := fmt.Sprint(other.backup().Notes)
	if _, err := retentiontest.Get(f.Vault.View(), "scan"); err != nil || !f.lockOf("scan").Hold || !strings.Contains(notes, "evicted-by.json") {
		t.Fatalf("after the backup of another copy, the read gives %v, and the notes are %q", err, notes)
	}
	f.Must(f.bucket.Delete(ctx, f.under("evicted-by.json")[0].Object))
	_, err = other.tryBackup(backup.Options{})
	if left := f.holding("scan"); err != nil || len(left) > 0 {
		t.Errorf("the successor's backup gives %v, and leaves %d copies", err, len(left))
	}
}

func TestADeletedOnlyCopyIsMissing(t *testing.T) {
	f, keys := newFixture(t), []string{"a", "b", "c", "d", "kept"}
	for _, key := range keys {
		f.put(key, "", 9000)
	}
	if n, err := f.evictAll(true); n != len(keys) || err != nil {
		t.Fatalf("%d blocks were evicted: %v", n, err)
	}
	for _, key := range keys[:4] {
		f.Must(f.bucket.Delete(ctx, f.holding(key)[0].Object))
	}
	if r, err := check.Run(ctx, f.Store, "main", check.Options{}); err != nil || len(r.Findings) != 4 {
		t.Fatalf("the check gives %+v, %v", r, err)
	}
	for key, want := range map[string]retention.State{"a": retention.Missing, "kept": retention.Evicted} {
		e, err := f.Vault.View().Get([]byte(key))
		f.Must(err)
		if where, err := f.Vault.View().LocateEntry(e); err != nil || where.State != want {
			t.Errorf("%s is %+v, %v", key, where, err)
		}
	}
}
