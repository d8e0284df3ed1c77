package archive_test

import (
	"bytes"
	"testing"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/retentiontest"
)

// large returns a value with a block of its own, which [fixture.lockOf] finds by its name.
func (f *fixture) large(name string) vault.Content {
	c, err := f.Vault.StageBytes(ctx, bytes.Repeat([]byte(marker(name)), 500), "")
	f.Must(err)
	return c
}

func (f *fixture) commit(tx *vault.Tx) {
	f.T.Helper()
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
}

func TestRowsAreLockedByTheirOwnClass(t *testing.T) {
	f := newFixture(t)
	f.Class("deals", "6y", retention.Compliance, true)
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte("/view 'deals "), f.large("definition"), vault.PutOptions{})
	tx.Put([]byte("a1 a0 a1 "), vault.Bytes(make([]byte, 3990)).Encrypted("deals", "ann"), vault.PutOptions{})
	tx.In('x')
	tx.Put([]byte("k"), f.large("unknown"), vault.PutOptions{})
	f.commit(tx)
	f.backup()
	want := archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().AddDate(6, 0, 0)}
	rows := f.versions(func(v *archivetest.Version) bool {
		return bytes.HasSuffix([]byte(v.Key), []byte(".blk")) && bytes.Contains(v.Data, []byte("GRVNENC1"))
	})
	f.expectLock("the row", rows[0].Lock, want)
	f.expectLock("a definition", f.lockOf("definition"), want)
	f.expectLock("a value of an unknown kind", f.lockOf("unknown"), want)
}

func TestCompanionsAreHeldWithTheirKey(t *testing.T) {
	f := newFixture(t)
	f.Class("main", "none", retention.Governance, false)
	for _, key := range []string{"held", "free"} {
		tx := &vault.Tx{}
		tx.Put([]byte(key), vault.Bytes(nil), vault.PutOptions{})
		tx.Append(f.large("custody "+key), custody.RecordType([]byte(key)))
		f.commit(tx)
		tx = &vault.Tx{}
		tx.Delete([]byte(key), vault.DeleteOptions{})
		tx.Put([]byte(".graven-lanes/merged/"+key), f.large("receipt "+key), vault.PutOptions{})
		f.commit(tx)
	}
	f.backup()
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "held"}, by))
	f.backup()
	for _, companion := range []string{"custody ", "receipt "} {
		f.expectLock(companion, f.lockOf(companion+"held"), archive.Lock{Hold: true})
		f.expectLock(companion+"of another key", f.lockOf(companion+"free"), archive.Lock{})
	}
}

func TestAReadLedgerIsLockedLikeItsVault(t *testing.T) {
	for _, continuous := range []bool{false, true} {
		f := newFixture(t)
		f.Class("main", "6y", retention.Compliance, false)
		f.put("chart", "", 10)
		reads, err := f.Store.CreateVault(ctx, base.CreateOptions{Vault: "main" + base.ReadsSuffix})
		f.Must(err)
		(&retentiontest.Fixture{T: t, Vault: reads}).Put("key/chart", bytes.Repeat([]byte(marker("read")), 30_000), "", "")
		backup := func() { // as two processes, or two nodes
			f.backup()
			vaults, err := f.archive().Begin(ctx, []string{reads.Name()}, map[string]string{"main": ""})
			f.Must(err)
			_, err = vaults[reads.Name()].Backup(ctx, archive.Source(reads), backup.Options{})
			f.Must(err)
		}
		if continuous {
			w := f.follow(archive.FollowOptions{})
			defer w.Close()
			backup = w.round
		}
		expect := func(held bool) {
			t.Helper()
			backup()
			f.expectLock("the read ledger", f.lockOf("read"), archive.Lock{Mode: retention.Compliance, Until: f.Clock.Now().AddDate(6, 0, 0), Hold: held})
		}
		expect(false)
		f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "chart"}, by))
		expect(true)
		f.changed(retentionadmin.New(f.Vault).ReleaseHold(ctx, "case", nil, by))
		expect(false)
	}
}

// The receipt of a conflict is in an earlier record than the value, and may have another class.
func TestAReceiptIsKeptWithItsResolution(t *testing.T) {
	f := newFixture(t)
	f.Class("deeds", "unlimited", retention.Governance, false)
	f.put(".graven-lanes/merged/a/1", "", 9000)
	f.backup()
	tx := &vault.Tx{Class: "deeds"}
	tx.Put([]byte("deed"), vault.Bytes(nil), vault.PutOptions{})
	tx.Put([]byte(".graven-lanes/resolved/a/1"), vault.Bytes(nil), vault.PutOptions{})
	f.commit(tx)
	f.backup()
	f.changed(retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: retention.OfKey, Value: "deed"}, by))
	f.backup()
	f.expectLock("the receipt", f.lockOf(".graven-lanes/merged/a/1"), archive.Lock{Mode: retention.Governance, Until: f.Clock.Now().AddDate(100, 0, 0), Hold: true})
}
