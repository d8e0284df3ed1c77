package sql

import (
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// newLimitedKit has two versions of a row in t, a row in other and the key "doc", all under one data key.
func newLimitedKit(t *testing.T, fromEvent bool) *secretKit {
	k := newSecretKit(t)
	k.fixture.SetClass(retention.Class{Name: "day", Mode: retention.Governance, Encrypt: true, FromEvent: fromEvent, DeleteAfter: retention.Period{Seconds: 86400}})
	k.must(`CREATE TABLE t (id int PRIMARY KEY, who text, town text) WITH (class = 'day', data_subject = 'who', public_columns = 'town');
		CREATE INDEX ON t (town); CREATE TABLE other (id int PRIMARY KEY, who text) WITH (class = 'day', data_subject = 'who')`)
	k.must(`INSERT INTO t VALUES (1, 'ann', 'Ulm'); INSERT INTO other VALUES (1, 'ann')`)
	k.must(`UPDATE t SET town = 'Rom'`)
	k.fixture.Put("doc", []byte("text"), "day", "ann")
	return k
}

// disposeAfter requires that a dry run and a disposal both warn of overdue rows with these parts, or without parts not at all.
func (k *secretKit) disposeAfter(d time.Duration, parts ...string) {
	k.t.Helper()
	k.fixture.Clock.Pass(d)
	for _, dryRun := range []bool{true, false} {
		r, err := Retention(k.vault).Dispose(k.t.Context(), retention.DisposeRequest{DryRun: dryRun, Change: retentiontest.By})
		k.fixture.Must(err)
		var warning string
		if i := slices.IndexFunc(r.Shred.Warnings, notice.Readable.Is); i >= 0 {
			warning = r.Shred.Warnings[i].Text
		}
		if (warning == "") != (len(parts) == 0) || slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(warning, part) }) {
			k.t.Errorf("the warning is %q, expected %q", warning, parts)
		}
	}
}

func TestDisposalCountsTheRowsThatAHoldKeepsThroughTheirKey(t *testing.T) {
	t.Parallel()
	for held, count := range map[retention.Scope]string{
		{Kind: retention.OfTable, Value: "other"}: "2 versions of rows are past",
		{Kind: retention.OfTable, Value: "t"}:     "1 version of a row is past",
		{Kind: retention.OfKey, Value: "doc"}:     "3 versions of rows are past",
		{Kind: retention.OfClass, Value: "day"}:   "", // the hold covers each row itself
	} {
		k := newLimitedKit(t, false)
		admin := retentionadmin.New(k.vault)
		_, err := admin.PlaceHold(t.Context(), "case", held, retentiontest.By)
		k.fixture.Must(err)
		k.disposeAfter(24*time.Hour - time.Minute)
		if count == "" {
			k.disposeAfter(2 * time.Minute)
			continue
		}
		k.disposeAfter(2*time.Minute, count, `the legal hold "case" covers `+held.String())
		k.disposeAfter(48*time.Hour, count)
		k.wants("1|1", "SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM other)")
		_, err = admin.ReleaseHold(t.Context(), "case", &held, retentiontest.By)
		k.fixture.Must(err)
		k.disposeAfter(0)
		k.wants("0|0", "SELECT (SELECT count(*) FROM t), (SELECT count(*) FROM other)")
	}
}

func TestDisposalCountsTheRowsThatWaitForTheEventOfOthers(t *testing.T) {
	t.Parallel()
	k := newLimitedKit(t, true)
	event := func(of retention.Scope) {
		_, err := retentionadmin.New(k.vault).Event(t.Context(), of, retentiontest.By)
		k.fixture.Must(err)
	}
	event(retention.Scope{Kind: retention.OfTable, Value: "t"})
	k.disposeAfter(24*time.Hour - time.Minute)
	k.disposeAfter(2*time.Minute, "2 versions of rows are past", "event")
	event(retention.Scope{Kind: retention.OfTable, Value: "other"})
	event(retention.Scope{Kind: retention.OfKey, Value: "doc"})
	k.disposeAfter(time.Hour, "2 versions of rows are past", "have not expired")
	k.disposeAfter(24 * time.Hour)
	k.wants("0", "SELECT count(*) FROM t")
}
